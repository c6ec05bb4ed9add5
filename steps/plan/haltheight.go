package plan

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// setHaltHeight makes the halt height in the pod templates match spec.upgrades before a roll of all
// validators. It returns a current census, and the change that the pods still need.
func setHaltHeight(ctx context.Context, s *step.Session, cfg Config, c *census.Census) (*census.Census, plan.HaltHeightChange, error) {
	h := plan.PendingHaltHeight(s.Network, c, s.Wanted)
	if h.Empty() || s.Held == nil || len(s.Common.Names) > 0 {
		return c, plan.HaltHeightChange{}, nil
	}
	err := h.RefuseLate(s.Network, c)
	if err == nil {
		err = s.Workload.SetHaltHeight(ctx, h.Templates, h.Height, s.Change())
	}
	if err == nil {
		_, err = transition.NewGate(s, cfg.Patience).Units(ctx)
	}
	if err == nil {
		c, err = look(ctx, s)
	}
	return c, h, err
}
