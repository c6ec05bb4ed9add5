package upgrade

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// SetHaltHeight makes the halt height in the pod templates match spec.upgrades before a roll of all
// validators. It returns a current census, and the change that the pods still need.
func SetHaltHeight(ctx context.Context, s *step.Session, patience readiness.Patience, c *census.Census) (*census.Census, plan.HaltHeightChange, error) {
	h := plan.PendingHaltHeight(s.Network, c, s.Wanted)
	if h.Empty() || s.Held == nil || len(s.Common.Names) > 0 {
		return c, plan.HaltHeightChange{}, nil
	}
	var err error
	switch {
	case h.Height > 0:
		// The roll has other work then, and may be the remedy for the refusal.
		if _, err = AdmitHaltHeight(ctx, s, c); fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			s.Log.Warn("this roll does not set the halt height", "reason", step.Line(err))
			return c, plan.HaltHeightChange{}, nil
		}
	case s.Common.Resume:
		err = revertPending(ctx, s, c.Units, &h)
	}
	if err == nil && h.Abandoned > 0 {
		s.Event(ctx, network.Warning, "HaltHeightAbandoned", "the halt height is removed from the nodes: "+step.Line(h.RefuseLate(s.Network, c)))
	}
	if err == nil {
		err = s.Workload.SetHaltHeight(ctx, h.Templates, h.Height, s.Change())
	}
	if err == nil {
		_, err = gate.New(s, patience).Units(ctx)
	}
	if err == nil {
		c, err = planning.Census(ctx, s)
	}
	return c, h, err
}

// revertPending reverts the pending changes that the removal of a halt height would deploy. That
// removal cannot wait for a user, and no user has asked for them.
func revertPending(ctx context.Context, s *step.Session, u *workload.Units, h *plan.HaltHeightChange) error {
	seen := map[string]bool{}
	for _, o := range h.Pods {
		unit := u.Each[o]
		if seen[unit.Template] {
			continue
		}
		seen[unit.Template] = true
		pending, err := workload.PendingChange(ctx, s.Clients, unit)
		if err == nil && pending {
			_, err = s.Workload.RestoreTemplate(ctx, o, unit.Revision, s.Change())
		}
		if err != nil {
			return err
		}
		if pending {
			h.Templates = h.Templates.And(roster.Ordinals{o})
			s.Event(ctx, network.Warning, "TemplateReverted", fmt.Sprintf("the pending change of StatefulSet %s (revision %s) is reverted to remove the halt height; apply it again afterwards", u.Order.StatefulSet(o), unit.Template))
		}
	}
	return nil
}
