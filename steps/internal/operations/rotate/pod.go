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
func Restart(ctx context.Context, s *step.Session, g *restart.Runner, p plan.Plan) (_ step.Result, err error) {
	o, restarts := p.Subject(s.Order), 0
	if g.Pending(o) == nil { // an earlier attempt of the step may have ended with a jailing
		_, err = g.Census(ctx, o)
	} else {
		restarts, err = 1, (&rotation{g, s}).restartPod(ctx, o)
	}
	if err == nil {
		err = plan.RequireUnjailed(g.Last, o, "has changed")
	}
	if err == nil && !g.Last.Units.Each[o].Asked { // the restart does not wait for signatures if the pod was scaled away
		err = fault.New(fault.Refused, "the key of %s has changed, but the validator has no pod", s.Order.Title(o)).
			Hint("run: %s", remedy.Scale(len(s.Wanted)))
	}
	return roll.Result(restarts, g), err // called last, because g measures the gaps between blocks until here
}

// restartPod restarts a validator whose new key the chain has, and waits until that key signs.
func (rot *rotation) restartPod(ctx context.Context, ordinal int) error {
	t, nodes := rot.Pending(ordinal), roster.Ordinals{ordinal}
	key, _, err := admission.SecretKey(ctx, rot.s, ordinal)
	if err == nil && key != t.ToKey {
		err = fault.New(fault.Refused, "the chain has consensus key %s for %s, but its Secret holds %s",
			t.ToKey, rot.s.Order.Title(ordinal), key).
			Hint("%s, then run: %s", remedy.SupplyNewKey.As("put the new key into the Secret"), remedy.Rotate(rot.s.Order.Name(ordinal)))
	}
	if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
		return rot.Stall(ctx, nodes, err)
	}
	if err != nil {
		return err
	}
	// The pod's grace period is shortened only if a census (a snapshot of the chain's state) is available. A failure
	// to take one must not delay the restart.
	if _, err := rot.Census(ctx, ordinal); err != nil {
		rot.s.Log.Warn("the pod keeps its grace period", "validator", rot.s.ID(ordinal), "error", err)
	}
	rot.s.Log.Info("restarting "+rot.Names(nodes), "key", t.ToKey)
	if err := rot.Stop(ctx, gate.Request{Purpose: admission.KeyChange, Nodes: nodes}); err != nil {
		return err
	}
	return rot.Conclude(ctx, nodes, nil)
}
