package rotate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/roll"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Restart restarts the pod of the plan's validator, so that it loads the key that the chain now has.
func Restart(ctx context.Context, s *step.Session, runner *restart.Runner, recorded plan.Plan) (_ step.Result, err error) {
	ordinal, restarts := recorded.SubjectOrdinal(s.Layout), 0
	// If no rotation is pending, an earlier attempt of the step has restarted the pod. The validator may have been
	// jailed during that attempt, so observe the chain for RequireUnjailed below. TakeCensus stores its result in
	// runner.LastCensus.
	if runner.PendingTransition(ordinal) == nil {
		_, err = runner.TakeCensus(ctx, ordinal)
	} else {
		restarts = 1
		err = runner.Drive(ctx, roster.Ordinals{ordinal}, transition.KeyFree, Handlers(s, runner))
	}
	if err == nil {
		err = plan.RequireUnjailed(runner.LastCensus, ordinal, "has changed")
	}
	// If the StatefulSet was scaled down, the restart has ended without verifying any signature.
	if err == nil && !runner.LastCensus.NodeStates.ByOrdinal[ordinal].ExpectsPod {
		err = fault.New(fault.Refused, "the key of %s has changed, but the validator has no pod", s.Layout.DisplayName(ordinal)).
			WithAdvice("run: %s", remedy.Scale(len(s.DesiredValidators)))
	}
	// Build the result last, because it includes the gaps between blocks that the runner has measured until now.
	return roll.Result(restarts, runner), err
}

// stopPod deletes a validator's pod after the chain has registered its new key.
func (rot *rotation) stopPod(ctx context.Context, ordinal int) error {
	pending, ordinals := rot.PendingTransition(ordinal), roster.Ordinals{ordinal}
	secretAddress, _, err := precondition.ReadSecretKey(ctx, rot.session, ordinal)
	if err == nil && secretAddress != pending.ToKey {
		err = fault.New(fault.Refused, "the chain has consensus key %s for %s, but its Secret holds %s",
			pending.ToKey, rot.session.Layout.DisplayName(ordinal), secretAddress).
			WithAdvice("%s, then run: %s", remedy.SupplyNewKey.WithText("put the new key into the Secret"), remedy.Rotate(rot.session.Layout.Name(ordinal)))
	}
	if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
		return step.NeedsUser(ordinals, err)
	}
	if err != nil {
		return err
	}
	// Observe the chain, so that the pod's grace period can be shortened if the validator is close to being jailed. A
	// failed observation must not delay the restart.
	if _, err := rot.TakeCensus(ctx, ordinal); err != nil {
		rot.session.Log.Warn("the pod keeps its grace period", "validator", rot.session.LogID(ordinal), "error", err)
	}
	rot.session.Log.Info("restarting "+rot.JoinNames(ordinals), "key", pending.ToKey)
	return rot.Stop(ctx, gate.StopRequest{Purpose: precondition.KeyChange, Nodes: ordinals})
}
