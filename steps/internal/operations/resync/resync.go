// Package resync checks, plans, executes and finishes a resync: the replacement of a validator's chain data by state
// sync, from a snapshot archive or from another validator.
package resync

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/unjail"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// resyncer executes the resyncs of one run.
type resyncer struct {
	*restart.Runner
	s *step.Session
	// quorumCheckedAt is the time at which beginWhenSafe found that the chain keeps its quorum without the validator.
	// It is zero once the pod was stopped.
	decided time.Time
}

// stopRequest returns the request to stop the validator's pod. Only the first stop may rely on the quorum check of
// beginWhenSafe; a later stop needs a new check.
func (rs *resyncer) stopRequest(ordinal int) gate.Request {
	request := gate.Request{Purpose: admission.Resync, Nodes: roster.Ordinals{ordinal}, Decided: rs.decided}
	rs.decided = time.Time{}
	return request
}

// Run carries out the plan that the plan step has recorded in the status.
func Run(
	ctx context.Context, s *step.Session, source Source, timeouts readiness.Patience, unjailTimeouts unjail.Limits,
) (step.Result, error) {
	recorded, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if recorded.Resyncing == nil {
		return step.Result{Message: "the plan has no data to replace"}, nil
	}
	ordinal, rs := recorded.Subject(s.Order), &resyncer{Runner: restart.New(s, timeouts), s: s}
	if !recorded.Resyncing.Synced {
		if err := replace(ctx, rs, ordinal, source); err != nil {
			return step.Result{}, err
		}
	}
	if err := rs.Settle(ctx); err != nil {
		return step.Result{}, err
	}
	state, err := rejoin(ctx, s, rs.Runner, unjailTimeouts, ordinal)
	return step.Advising(remedy.New("the chain data is replaced; %s", state)), err
}

// rejoin unjails a synced validator if spec.safety.unjail allows that. It returns a description of the validator's
// state.
func rejoin(ctx context.Context, s *step.Session, runner *restart.Runner, timeouts unjail.Limits, ordinal int) (remedy.Advice, error) {
	if roster.IsFollower(ordinal) { // a non-validator node, such as a sentry
		return remedy.Text(s.Order.Title(ordinal) + " is synced"), nil
	}
	observed, err := runner.Census(ctx, ordinal)
	if err != nil {
		return remedy.None, err
	}
	switch validator := observed.Get(ordinal); {
	case validator.Record.Status == chain.Jailed && !(s.Network.Spec.Safety.Unjail && s.Wanted.Has(ordinal)):
		return remedy.New("%s is synced, but still jailed: %s", observed.Title(ordinal), remedy.Unjail(s.Order.Name(ordinal))), nil
	case validator.Record.Status == chain.Jailed, validator.Record.Status == chain.Bonded && !observed.Signs(*validator):
		state, err := unjail.Validator(ctx, s, ordinal, timeouts)
		return remedy.Text(state), err
	case validator.Member == nil:
		return remedy.Text(observed.Title(ordinal) + " is synced; it is not in the consensus set"), nil
	}
	return remedy.Text(observed.Title(ordinal) + " signs again"), nil // the restart has already waited for its signatures
}

// startOrContinue starts the replacement of a node's data, or continues an earlier run's replacement.
func replace(ctx context.Context, rs *resyncer, ordinal int, source Source) error {
	request, err := source.Request()
	if err != nil {
		return err
	}
	// Pause the StatefulSet's rollout, so that a changed pod template restarts no pod meanwhile.
	workloads, err := rs.Pause(ctx)
	if err == nil && !rs.continues(ordinal, workloads.Each[ordinal], request) {
		err = rs.begin(ctx, ordinal, request)
	}
	if err != nil {
		return err
	}
	return rs.replaceData(ctx, ordinal)
}
