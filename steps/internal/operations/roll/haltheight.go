package roll

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// refuseTooSlow ends a roll whose restarts have turned out too slow to bring a halt height to every
// node, while the way back is still the shorter one. The templates are recorded as failed, because
// reconcile knows only the estimate and would continue. It removes the setting instead.
func (r *roller) refuseTooSlow(ctx context.Context, c *census.Census) error {
	height := plan.NextHaltHeight(r.s.Network, c.Height)
	if height == 0 || !r.Fresh || len(r.times) == 0 || c.Interval <= 0 || control.Disabled("halt-height-pace") {
		return nil
	}
	var templates []string
	for _, o := range r.Left(c) {
		if unit := c.Units.Each[o]; unit.HaltHeight == height {
			templates = append(templates, unit.Template)
		}
	}
	each := r.gate.RestartBlocks(c) + int64(census.ProofBlocks(r.s.Network))
	if 2*len(templates) <= len(c.Units.Pods()) || int64(len(templates))*each <= height-c.Height {
		return nil
	}
	if err := r.gate.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.FailRollout(n, templates...) }); err != nil {
		return err
	}
	return fault.New(fault.Refused, "halt height %d cannot reach %s in time: a restart takes %s", height, plan.Count(len(templates), "more validator"), census.Blocks(int(each), c.Interval)).
		Hint("reconcile removes the setting; raise spec.safety.restartSeconds, and choose a later height in spec.upgrades: %s", edit.Network(r.s.Network))
}

// haltHeightPods returns the validators that a run restarts for a change of the halt height. A removal
// leaves those that the gate refuses to the next run, which reports them: each node that keeps the setting stops.
func haltHeightPods(ctx context.Context, s *step.Session, c *census.Census, halt plan.HaltHeightChange) roster.Ordinals {
	if !halt.Removes() {
		return halt.Pods
	}
	admitted := slices.DeleteFunc(slices.Clone(halt.Pods), func(o int) bool {
		var err error
		if v := c.Get(o); v != nil {
			_, err = gate.PlanRestart(ctx, s, c, *v, gate.Intent{Fresh: true})
		}
		// The restart of a node that fails anyway would discredit the template for the others.
		return fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) || plan.FailsOtherwise(c.Units.Each[o].Pod)
	})
	if len(admitted) == 0 {
		return halt.Pods
	}
	return admitted
}
