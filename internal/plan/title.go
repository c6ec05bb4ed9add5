package plan

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Title names an operation: "scale-up to 5", or "roll". Only a scaling has a count as its goal.
func Title(op *v1alpha1.Operation) string {
	if op.Type == ScaleUp || op.Type == ScaleDown {
		return fmt.Sprintf("%s to %d", op.Type, op.Validators)
	}
	return op.Type
}

// RetryArgs returns the arguments of kubectl rollcall that continue a failed operation, such as
// "rotate validator-2". It is empty when the recorded plan does not show what was requested: a
// guess could restart or remove other validators.
func RetryArgs(op *v1alpha1.Operation, order workload.Order) string {
	p, err := Recorded(op)
	var args []string
	switch {
	case op.Type == ScaleUp, op.Type == ScaleDown:
		return "scale " + strconv.Itoa(int(op.Validators))
	case err != nil, op.Plan == "":
		return ""
	case op.Type == Roll:
		args = p.rollArgs(order)
	case op.Type == Upgrade:
		return strings.TrimSpace(Upgrade + " " + p.image())
	case op.Type == Handover && p.Moving != nil:
		args = p.Moving.args(order)
	case op.Type == Rotate, op.Type == Remove, op.Type == Replace:
		for _, c := range p.Changes {
			if op.Type == Rotate || c.Transaction == "unstake" {
				args = append(args, order.Name(c.Ordinal))
			}
		}
	}
	if args == nil {
		return ""
	}
	return strings.Join(append([]string{op.Type}, args...), " ")
}

// rollArgs is empty for a roll of all validators, and nil when the plan has no roll.
func (p *Plan) rollArgs(order workload.Order) []string {
	args := []string{}
	switch {
	case p.Asked != nil:
		args = append(args, p.Asked.Names...)
	case p.Rolling == nil:
		return nil
	case len(p.Rolling.Ordinals) < p.Wanted:
		for _, o := range p.Rolling.Ordinals {
			args = append(args, order.Name(o))
		}
	}
	if p.Asked != nil && p.Asked.NoRollback || p.Rolling != nil && p.Rolling.NoRollback {
		args = append(args, "--no-rollback")
	}
	return args
}

func (p *Plan) image() string {
	switch {
	case p.Rolling != nil && p.Rolling.Upgrade != nil:
		return p.Rolling.Upgrade.Image
	case p.Asked != nil:
		return p.Asked.Image
	}
	return ""
}

// args leaves out --old-is-stopped: only a user can confirm that.
func (m *Moving) args(order workload.Order) []string {
	args := []string{order.Name(m.Ordinal)}
	if m.Side != "" {
		args = append(args, "--"+m.Side)
	}
	if m.Side == In && m.Floor > 0 {
		args = append(args, "--floor", strconv.FormatInt(m.Floor, 10))
	}
	return args
}
