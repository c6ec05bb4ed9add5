package plan

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file describes an operation that is recorded in the network's status, and rebuilds the command that repeats it.

// Title names a recorded operation, such as "scale-up to 5" or "roll".
func Title(op *v1alpha1.Operation) string { return operation.Of(op.Type).Headline(int(op.Validators)) }

// DescribeRun identifies the run of an operation, such as "Workflow scale-up-x, token 7". The token is a number that
// rises with each acquisition of the network's lock. A run outside a cluster has only a token.
func DescribeRun(op *v1alpha1.Operation) string {
	if op.Run.Kind == "" && op.Run.Name == "" {
		return fmt.Sprintf("token %d", op.Token)
	}
	return fmt.Sprintf("%s, token %d", strings.TrimSpace(op.Run.Kind+" "+op.Run.Name), op.Token)
}

// RetryCommand returns the command that continues a failed operation. It is empty if the recorded plan does not show
// what was requested, because a guess could restart or remove other validators.
func Retry(op *v1alpha1.Operation, order roster.Order) remedy.Command {
	definition := operation.Of(op.Type)
	values := retryValues(definition.Retry, op, order)
	if values == nil {
		return remedy.Command{}
	}
	return remedy.Run(op.Type, values)
}

// IsUnfinishedNoRollbackRoll reports whether an operation, which may be nil, is an unfinished rolling restart with the
// parameter noRollback.
func WithoutRollback(op *v1alpha1.Operation) bool {
	if op == nil || op.Phase == v1alpha1.OperationSucceeded {
		return false
	}
	p, err := Recorded(op)
	return err == nil && p.noRollback()
}

func (p *Plan) noRollback() bool {
	return p.Asked != nil && p.Asked.NoRollback ||
		p.Rolling != nil && p.Rolling.NoRollback
}

// retryValues recovers a run's parameters from its record; nil if the record lacks them.
func retryValues(source operation.RetrySource, op *v1alpha1.Operation, order roster.Order) operation.Values {
	if source == operation.RetryCount {
		return operation.Values{operation.ParamValidators: strconv.Itoa(int(op.Validators))}
	}
	p, err := Recorded(op)
	if err != nil || op.Plan == "" {
		return nil
	}
	switch source {
	case operation.RetryRestarted:
		return p.rollValues(order)
	case operation.RetryImage:
		values := operation.Values{operation.ParamImage: p.image()}
		if p.Asked != nil && p.Asked.HaltHeight > 0 {
			values[operation.ParamHaltHeight] = strconv.Itoa(p.Asked.HaltHeight)
		}
		return values
	case operation.RetryHandover:
		return p.Moving.values(order)
	case operation.RetryChanged, operation.RetryUnstaked:
		var names []string
		for _, c := range p.Changes {
			if roster.IsFollower(c.Ordinal) {
				names = append(names, c.Pod)
			} else if source == operation.RetryChanged || c.Transaction == "unstake" {
				names = append(names, order.Name(c.Ordinal))
			}
		}
		if names != nil {
			return operation.Values{operation.ParamNames: strings.Join(names, ",")}
		}
	}
	return nil
}

// rollValues returns the parameters that repeat a roll (a rolling restart); nil if the plan has none. The names
// are empty for a roll of all validators.
func (p *Plan) rollValues(order roster.Order) operation.Values {
	var names []string
	switch {
	case p.Asked != nil:
		names = p.Asked.Names
	case p.Rolling == nil:
		return nil
	case len(roster.WithoutFollowers(p.Rolling.Ordinals)) < p.Wanted:
		names = order.Names(p.Rolling.In(order).Ordinals)
		if len(names) == 0 && len(p.Rolling.Ordinals) > 0 {
			return nil // all of its nodes were followers that the spec no longer lists
		}
	}
	return operation.Values{
		operation.ParamNames: strings.Join(names, ","), operation.ParamNoRollback: strconv.FormatBool(p.noRollback()),
		operation.ParamAllowPause: strconv.FormatBool(p.Pause != nil),
	}
}

func (p *Plan) image() string {
	switch {
	case p.Operation == operation.Upgrade && p.Rolling != nil && p.Rolling.Upgrade != nil:
		return p.Rolling.Upgrade.Image
	case p.Operation == operation.Recover && p.Recovering != nil:
		return p.Recovering.Image
	case p.Asked != nil: // the run ended before its plan was complete
		return p.Asked.Image
	}
	return ""
}

// retryValues returns the parameters that repeat a key handover. It omits oldIsStopped, which only a user can confirm.
func (m *Moving) values(order roster.Order) operation.Values {
	if m == nil {
		return nil
	}
	values := operation.Values{operation.ParamNames: order.Name(m.Ordinal), operation.ParamSide: m.Side}
	if m.To != "" {
		values[operation.ParamTo] = m.To
	}
	if m.Side == In && m.Floor > 0 {
		values[operation.ParamFloor] = strconv.FormatInt(m.Floor, 10)
	}
	return values
}
