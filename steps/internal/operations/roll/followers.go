package roll

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// withoutUnfitFollowers removes from a roll of all nodes the followers (nodes without a validator, such as sentries)
// whose restart would block the others. It returns a warning for each. If only such followers are left, it keeps
// them, so that the run reports their refusal or failure.
func withoutUnfitFollowers(
	ctx context.Context, s *step.Session, g *gate.Gate, c *census.Census, r plan.Rolling, halt plan.HaltHeightChange,
) (_ plan.Rolling, warnings []remedy.Advice) {
	remaining := r.Left(c)
	followers := roster.FollowersAmong(remaining)
	if len(followers) == 0 {
		return r, nil
	}
	s.ReadMesh(ctx, c)
	if len(s.Common.Names) > 0 {
		return r, nil
	}
	var unfit roster.Ordinals
	for _, o := range followers.Without(halt.Pods) {
		why := remedy.Text("it does not get the halt height")
		if len(halt.Pods) == 0 {
			why = whyUnfit(ctx, s, g, c, r, o)
		}
		if !why.Empty() {
			unfit, warnings = append(unfit, o), append(warnings, remedy.New("%s is left out: %s", c.Title(o), why))
		}
	}
	if len(unfit) == len(remaining) {
		return r, nil
	}
	r.Ordinals = r.Ordinals.Without(unfit)
	if r.Fresh {
		r.Template = c.Units.Templates(r.Ordinals)
	}
	return r, warnings
}

// whyUnfit returns why a follower is left out of the roll, or remedy.None if it can be restarted.
func whyUnfit(ctx context.Context, s *step.Session, g *gate.Gate, c *census.Census, r plan.Rolling, ordinal int) remedy.Advice {
	v, byName := c.Get(ordinal), remedy.Roll(s.Order.Name(ordinal))
	t, err := gate.PlanRestart(ctx, s, c, *v, gate.Intent{Fresh: r.Fresh, NoRollback: r.NoRollback})
	if err == nil && !r.AllowPause {
		err = plan.RefuseIndispensable(c, roster.Ordinals{ordinal}, byName.With(operation.ParamAllowPause, true))
	}
	if err == nil && !c.Halted() {
		_, _, err = r.Next(s.Network, c, roster.Ordinals{ordinal}, 1)
		err = cmp.Or(err, g.PreviewJailRisk(ctx, c, *v, t))
	}
	switch h, facts := c.Health(*v), rollout.Of(s.Network, c.Units); {
	case fault.Is(err, fault.Refused), fault.Is(err, fault.Config):
		return step.Advice(err)
	case h.State == census.Down && !c.Halted():
		return remedy.New("%s; to restart it, run: %s", h.Message, byName)
	// If a validator's template has failed, the followers' templates count as failed too. The validator's next
	// attempt tests them as well, so only a failure of the follower alone excludes it.
	case r.Fresh && facts.FailedBefore(ordinal) && !facts.FailedBefore(roster.WithoutFollowers(r.Ordinals)...):
		return remedy.New("its pod template has failed; to try it again, run: %s", byName)
	}
	return remedy.None
}
