package roll

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// refuseTooSlow ends a roll whose restarts are too slow to give every node the halt height in time. It does so only
// while more than half of the nodes lack the setting, so that reverting is faster than continuing. It records the
// templates as failed, which makes reconcile remove the setting. Reconcile has only an estimate of the restart time,
// and would otherwise continue.
func (r *roller) refuseTooSlow(ctx context.Context, c *census.Census) error {
	height := plan.NextHaltHeight(r.s.Network, c.Height)
	if height == 0 || !r.Fresh || len(r.restartCount) == 0 {
		return nil
	}
	if c.Interval <= 0 || control.Disabled("halt-height-pace") {
		return nil
	}
	var templates []string
	for _, o := range r.Left(c) {
		if unit := c.Units.Each[o]; unit.HaltHeight == height {
			templates = append(templates, unit.Template)
		}
	}
	blocksPerRestart := r.gate.RestartBlocks(c) + int64(census.ProofBlocks(r.s.Network))
	if 2*len(templates) <= len(c.Units.Pods()) || int64(len(templates))*blocksPerRestart <= height-c.Height {
		return nil
	}
	if err := r.gate.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.FailRollout(n, templates...) }); err != nil {
		return err
	}
	return fault.New(fault.Refused, "halt height %d cannot reach %s in time: a restart takes %s",
		height, plan.Count(len(templates), "more validator"), census.Blocks(int(blocksPerRestart), c.Interval)).
		Hint("reconcile removes the setting; raise spec.safety.restartSeconds, and choose a later height in spec.upgrades: %s",
			edit.Network(r.s.Network))
}

// refuseUnconfirmed ends a roll if a restarted node does not confirm its halt height. A roll that gives the setting
// to more nodes also checks the restarts of an earlier run, which may have been killed before this check.
func (r *roller) refuseUnconfirmed(ctx context.Context, c *census.Census) error {
	height := plan.NextHaltHeight(r.s.Network, c.Height)
	if height == 0 || c.Halted() {
		return nil
	}
	u, left := c.Units, r.Left(c)
	lacks := func(o int) bool { return workload.HaltHeight(workload.NodeContainer(u.Each[o].Pod)) != height }
	spreads := r.Fresh && slices.ContainsFunc(left, func(o int) bool { return u.Each[o].HaltHeight == height && lacks(o) })
	nodes := slices.DeleteFunc(u.AskedNodes().Without(left), func(o int) bool {
		if lacks(o) || r.confirmed[u.Each[o].Pod.UID] || !workload.Ready(u.Each[o].Pod) {
			return true
		}
		return !spreads && r.restartCount[o] == 0
	})
	ignored, failed := r.s.ConfirmHaltHeights(ctx, u, nodes)
	if err := upgrade.RefuseIgnored(r.s.Network, u, height, ignored); err != nil {
		return err
	}
	for _, o := range nodes {
		r.confirmed[u.Each[o].Pod.UID] = failed[o] == nil
		if failed[o] != nil && r.restartCount[o] > 0 {
			return fault.New(fault.Transient, "%s has not confirmed halt height %d yet", c.Title(o), height).Because("%w", failed[o])
		}
	}
	return nil
}

// haltHeightPods returns the validators that a run restarts to change the halt height. A removal is urgent, because
// each node that keeps the setting will stop. It therefore skips the validators whose restart is refused, and the
// next run reports them.
func haltHeightPods(ctx context.Context, s *step.Session, c *census.Census, halt plan.HaltHeightChange) roster.Ordinals {
	if !halt.Removes() {
		return halt.Pods
	}
	admitted := slices.DeleteFunc(slices.Clone(halt.Pods), func(o int) bool {
		var err error
		if v := c.Get(o); v != nil {
			_, err = gate.PlanRestart(ctx, s, c, *v, gate.Intent{Fresh: true})
		}
		// Restarting a node that fails for another reason would mark the template as failed for all nodes.
		return fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) || plan.FailsOtherwise(c.Units.Each[o].Pod)
	})
	if len(admitted) == 0 {
		return halt.Pods
	}
	return admitted
}
