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
func Title(op *v1alpha1.Operation) string { return operation.Get(op.Type).Headline(int(op.Validators)) }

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
func RetryCommand(op *v1alpha1.Operation, layout roster.Layout) remedy.Command {
	definition := operation.Get(op.Type)
	values := retryValues(definition.RetrySource, op, layout)
	if values == nil {
		return remedy.Command{}
	}
	return remedy.Run(op.Type, values)
}

// IsUnfinishedNoRollbackRoll reports whether an operation, which may be nil, is an unfinished rolling restart with the
// parameter noRollback.
func IsUnfinishedNoRollbackRoll(op *v1alpha1.Operation) bool {
	if op == nil || op.Phase == v1alpha1.OperationSucceeded {
		return false
	}
	p, err := FromStatus(op)
	return err == nil && p.noRollback()
}

func (p *Plan) noRollback() bool {
	return p.Request != nil && p.Request.NoRollback ||
		p.RollingRestart != nil && p.RollingRestart.NoRollback
}

// retryValues reconstructs a run's parameters from the operation in the status; nil if the status lacks them. source
// specifies which parameters the operation's command needs.
func retryValues(source operation.RetrySource, op *v1alpha1.Operation, layout roster.Layout) operation.Values {
	if source == operation.RetryCount {
		return operation.Values{operation.ParamValidators: strconv.Itoa(int(op.Validators))}
	}
	p, err := FromStatus(op)
	if err != nil || op.Plan == "" {
		return nil
	}
	switch source {
	case operation.RetryRestarted:
		return p.rollValues(layout)
	case operation.RetryImage:
		values := operation.Values{operation.ParamImage: p.image()}
		if p.Request != nil && p.Request.HaltHeight > 0 {
			values[operation.ParamHaltHeight] = strconv.Itoa(p.Request.HaltHeight)
		}
		return values
	case operation.RetryHandover:
		return p.Handover.retryValues(layout)
	case operation.RetryChanged, operation.RetryUnstaked:
		var names []string
		for _, c := range p.Changes {
			if roster.IsFollower(c.Ordinal) {
				names = append(names, c.Pod)
			} else if source == operation.RetryChanged || c.Action == "unstake" {
				names = append(names, layout.Name(c.Ordinal))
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
func (p *Plan) rollValues(layout roster.Layout) operation.Values {
	var names []string
	switch {
	case p.Request != nil:
		names = p.Request.Names
	case p.RollingRestart == nil:
		return nil
	case p.RollingRestart.OnlyOutdated && !p.RollingRestart.HasNames:
	case len(roster.WithoutFollowers(p.RollingRestart.Ordinals)) < p.DesiredCount:
		names = layout.Names(p.RollingRestart.WithCurrentOrdinals(layout).Ordinals)
		if len(names) == 0 && len(p.RollingRestart.Ordinals) > 0 {
			return nil // all of its nodes were followers that the spec no longer lists
		}
	}
	return operation.Values{
		operation.ParamNames: strings.Join(names, ","), operation.ParamNoRollback: strconv.FormatBool(p.noRollback()),
		operation.ParamAllowPause: strconv.FormatBool(p.Pause != nil),
		operation.ParamOutdated:   strconv.FormatBool(p.Request != nil && p.Request.OnlyOutdated || p.RollingRestart != nil && p.RollingRestart.OnlyOutdated),
	}
}

func (p *Plan) image() string {
	switch {
	case p.Operation == operation.Upgrade && p.RollingRestart != nil && p.RollingRestart.Upgrade != nil:
		return p.RollingRestart.Upgrade.Image
	case p.Operation == operation.Recover && p.Recovery != nil:
		return p.Recovery.Image
	case p.Request != nil: // the run ended before its plan was complete
		return p.Request.Image
	}
	return ""
}

// retryValues returns the parameters that repeat a key handover. It omits the parameter oldIsStopped, because only a
// user can confirm that the previous signer is still stopped.
func (m *KeyHandover) retryValues(layout roster.Layout) operation.Values {
	if m == nil {
		return nil
	}
	values := operation.Values{operation.ParamNames: layout.Name(m.Ordinal), operation.ParamSide: m.Side}
	if m.ToCluster != "" {
		values[operation.ParamTo] = m.ToCluster
	}
	if m.Side == SideIn && m.MinSigningHeight > 0 {
		values[operation.ParamMinSigningHeight] = strconv.FormatInt(m.MinSigningHeight, 10)
	}
	return values
}
