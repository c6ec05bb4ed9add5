package rotate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/roll"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Restart restarts the pod of the plan's validator, so that it loads the key that the chain now has.
func Restart(ctx context.Context, s *step.Session, runner *restart.Runner, recorded plan.Plan) (_ step.Result, err error) {
	ordinal, restarts := recorded.Subject(s.Order), 0
	// If no rotation is pending, an earlier attempt of the step has restarted the pod. That attempt may have ended with
	// a jailing, so observe the chain for the check below. Census stores its result in runner.Last.
	if runner.Pending(ordinal) == nil {
		_, err = runner.Census(ctx, ordinal)
	} else {
		rot := &rotation{Runner: runner, s: s}
		restarts = 1
		err = rot.restartPod(ctx, ordinal)
	}
	if err == nil {
		err = plan.RequireUnjailed(runner.Last, ordinal, "has changed")
	}
	if err == nil && !runner.Last.Units.Each[ordinal].Asked { // the pod was scaled away, so the restart has not verified any signature
		err = fault.New(fault.Refused, "the key of %s has changed, but the validator has no pod", s.Order.Title(ordinal)).
			Hint("run: %s", remedy.Scale(len(s.Wanted)))
	}
	// Build the result last, because it includes the gaps between blocks that the runner has measured until now.
	return roll.Result(restarts, runner), err
}

// restartPod restarts a validator after the chain has registered its new key, and waits until that key signs.
func (rot *rotation) restartPod(ctx context.Context, ordinal int) error {
	pending, ordinals := rot.Pending(ordinal), roster.Ordinals{ordinal}
	secretAddress, _, err := admission.SecretKey(ctx, rot.s, ordinal)
	if err == nil && secretAddress != pending.ToKey {
		err = fault.New(fault.Refused, "the chain has consensus key %s for %s, but its Secret holds %s",
			pending.ToKey, rot.s.Order.Title(ordinal), secretAddress).
			Hint("%s, then run: %s", remedy.SupplyNewKey.As("put the new key into the Secret"), remedy.Rotate(rot.s.Order.Name(ordinal)))
	}
	if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
		return rot.Stall(ctx, ordinals, err) // record that the rotation needs the user's help
	}
	if err != nil {
		return err
	}
	// Observe the chain, so that the pod's grace period can be shortened if the validator is close to being jailed. A
	// failure must not delay the restart.
	if _, err := rot.Census(ctx, ordinal); err != nil {
		rot.s.Log.Warn("the pod keeps its grace period", "validator", rot.s.ID(ordinal), "error", err)
	}
	rot.s.Log.Info("restarting "+rot.Names(ordinals), "key", pending.ToKey)
	if err := rot.Stop(ctx, gate.Request{Purpose: admission.KeyChange, Nodes: ordinals}); err != nil {
		return err
	}
	return rot.Conclude(ctx, ordinals, nil)
}
