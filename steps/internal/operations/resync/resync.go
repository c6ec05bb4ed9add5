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
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/unjail"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// resyncer executes the resyncs of one run.
type resyncer struct {
	*restart.Runner
	session *step.Session
	// quorumCheckedAt is the time at which beginWhenSafe found that the chain keeps its quorum without the validator.
	// stopRequest resets it to zero, so that only one stop relies on that check.
	quorumCheckedAt time.Time
}

// stopRequest returns the request to stop the validator's pod. Only the first stop may rely on the quorum check of
// beginWhenSafe; a later stop needs a new check.
func (rs *resyncer) stopRequest(ordinal int) gate.StopRequest {
	request := gate.StopRequest{Purpose: precondition.Resync, Nodes: roster.Ordinals{ordinal}, QuorumCheckedAt: rs.quorumCheckedAt}
	rs.quorumCheckedAt = time.Time{}
	return request
}

// Run carries out the plan that the plan step has recorded in the status.
func Run(
	ctx context.Context, s *step.Session, source Source, timeouts readiness.Timeouts, unjailTimeouts unjail.Limits,
) (step.Result, error) {
	recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if recorded.Resync == nil {
		return step.Result{Message: "the plan has no data to replace"}, nil
	}
	ordinal, rs := recorded.SubjectOrdinal(s.Layout), &resyncer{Runner: restart.New(s, timeouts), session: s}
	if !recorded.Resync.Synced {
		if err := startOrContinue(ctx, rs, ordinal, source); err != nil {
			return step.Result{}, err
		}
	}
	if err := rs.KeepRevisionsOnEviction(ctx); err != nil {
		return step.Result{}, err
	}
	state, err := rejoin(ctx, s, rs.Runner, unjailTimeouts, ordinal)
	return step.ResultWithAdvice(remedy.New("the chain data is replaced; %s", state)), err
}

// rejoin unjails a synced validator if spec.safety.unjail allows that. It returns a description of the validator's
// state.
func rejoin(ctx context.Context, s *step.Session, runner *restart.Runner, timeouts unjail.Limits, ordinal int) (remedy.Advice, error) {
	if roster.IsFollower(ordinal) { // a non-validator node, such as a sentry
		return remedy.Text(s.Layout.DisplayName(ordinal) + " is synced"), nil
	}
	observed, err := runner.TakeCensus(ctx, ordinal)
	if err != nil {
		return remedy.None, err
	}
	switch validator := observed.Get(ordinal); {
	case validator.StakingRecord.Status == chain.Jailed && !(s.Network.Spec.Safety.Unjail && s.DesiredValidators.Has(ordinal)):
		return remedy.New("%s is synced, but still jailed: %s", observed.DisplayName(ordinal), remedy.Unjail(s.Layout.Name(ordinal))), nil
	case validator.StakingRecord.Status == chain.Jailed, validator.StakingRecord.Status == chain.Bonded && !observed.IsSigning(*validator):
		state, err := unjail.Validator(ctx, s, ordinal, timeouts)
		return remedy.Text(state), err
	case validator.SetEntry == nil:
		return remedy.Text(observed.DisplayName(ordinal) + " is synced; it is not in the consensus set"), nil
	}
	return remedy.Text(observed.DisplayName(ordinal) + " signs again"), nil // the restart has already waited for its signatures
}

// startOrContinue starts the replacement of a node's data, or continues an earlier run's replacement.
func startOrContinue(ctx context.Context, rs *resyncer, ordinal int, source Source) error {
	request, err := source.Request()
	if err != nil {
		return err
	}
	// Pause the StatefulSet's rollout, so that a changed pod template restarts no pod meanwhile.
	workloads, err := rs.PauseRollouts(ctx)
	if err == nil && !rs.isAlreadyInProgress(ordinal, workloads.ByOrdinal[ordinal], request) {
		err = rs.beginWhenSafe(ctx, ordinal, request)
	}
	if err != nil {
		return err
	}
	defer rs.session.RequireOnlyClustersOf(roster.Ordinals{ordinal})()
	return rs.Drive(ctx, roster.Ordinals{ordinal}, transition.Recorded, rs.handlers())
}
