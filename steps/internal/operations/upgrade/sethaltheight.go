package upgrade

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// SetHaltHeight makes the halt height in the pod templates match spec.upgrades before a rolling restart of all
// validators. It returns a current census (a snapshot of the pods, the nodes and the chain), and the change that the
// pods still need.
func SetHaltHeight(
	ctx context.Context, s *step.Session, patience readiness.Patience, c *census.Census,
) (*census.Census, plan.HaltHeightChange, error) {
	s.ReadHaltHeights(ctx, c)
	h := plan.PendingHaltHeight(s.Network, c, s.Wanted)
	if h.Empty() || s.Held == nil || len(s.Common.Names) > 0 {
		return c, plan.HaltHeightChange{}, nil
	}
	var err error
	if h.Height > 0 {
		h, err = AdmitHaltHeight(ctx, s, c)
		// After a refusal the rolling restart continues without the halt height, because its other changes may fix
		// the cause.
		if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			s.Log.Warn("this roll does not set the halt height", "error", err)
			return c, plan.HaltHeightChange{}, nil
		}
	}
	if err == nil && h.Abandoned > 0 {
		s.Event(ctx, network.Warning, "HaltHeightAbandoned",
			"the halt height is removed from the nodes: "+step.Line(h.RefuseLate(s.Network, c)))
	}
	if err == nil {
		err = writeHaltHeight(ctx, s, restart.New(s, patience), c.Units, h)
	}
	if err == nil {
		c, err = planning.Census(ctx, s)
	}
	if err == nil {
		s.ReadHaltHeights(ctx, c)
	}
	if err == nil && h.Height > 0 && s.Common.Resume {
		err = recheckTemplates(ctx, s, c, h.Pods)
	}
	return c, h, err
}

// recheckTemplates ends a run if a pod template was edited after AdmitHaltHeight checked it. The run's plan would
// include that edit.
func recheckTemplates(ctx context.Context, s *step.Session, c *census.Census, nodes roster.Ordinals) error {
	for _, o := range nodes {
		if err := checkTemplate(ctx, s, c, o); fault.Is(err, fault.Refused) { // the next attempt omits the halt height
			return fault.New(fault.Transient, "the pod template of %s was changed while the halt height was set", c.Title(o)).
				Hint("%s", remedy.CommandAgain)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// writeHaltHeight changes the pod templates. If reconcile removes a halt height, it also reverts the templates'
// pending changes. The removal cannot wait for a user, and no user has requested that those changes be deployed.
func writeHaltHeight(ctx context.Context, s *step.Session, g *restart.Runner, u *workload.Units, h plan.HaltHeightChange) error {
	var plans []workload.SetPlan
	facts, seen := g.Facts(u), map[string]bool{}
	for _, o := range slices.Concat(h.Pods, h.Templates) {
		unit, p := u.Each[o], workload.SetPlan{Node: o, HaltHeight: &h.Height, HaltVariable: h.Variables[o]}
		if seen[unit.Template] {
			continue
		}
		seen[unit.Template] = true
		if h.Height == 0 && s.Common.Resume && h.Pods.Has(o) {
			unit.Revision = facts.Base(o)
			if pending, err := workload.PendingChange(ctx, s.Clients, unit); err != nil {
				return err
			} else if pending {
				p.Base = unit.Revision
			}
		}
		if p.Base != "" || h.Templates.Has(o) {
			plans = append(plans, p)
		}
	}
	if err := g.Apply(ctx, plans); err != nil {
		return err
	}
	gate.ReportReverted(ctx, s, u, plans)
	_, err := g.Units(ctx)
	return err
}
