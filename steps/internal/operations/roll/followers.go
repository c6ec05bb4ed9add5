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

// excludeUnfitFollowers removes followers from a rolling restart of all nodes, if their restart would block the other
// restarts. It returns a warning for each removed follower. If no other node would remain, it removes nothing, so that
// the run reports the followers' problem as an error.
func excludeUnfitFollowers(
	ctx context.Context, session *step.Session, restartGate *gate.Gate, observed *census.Census, rolling plan.RollingRestart,
	haltChange plan.HaltHeightChange,
) (_ plan.RollingRestart, warnings []remedy.Advice) {
	remaining := rolling.RemainingNodes(observed)
	followers := roster.FollowersAmong(remaining)
	if len(followers) == 0 {
		return rolling, nil
	}
	session.ReadMesh(ctx, observed)
	if len(session.Common.Names) > 0 { // the user has named the nodes to restart, so none is left out
		return rolling, nil
	}
	var unfit roster.Ordinals
	for _, ordinal := range followers.Without(haltChange.PodsToRestart) {
		// A roll that changes the nodes' halt-height setting restarts only the nodes that need that change.
		reason := remedy.Text("it does not get the halt height")
		if len(haltChange.PodsToRestart) == 0 {
			reason = followerExclusionReason(ctx, session, restartGate, observed, rolling, ordinal)
		}
		if !reason.IsEmpty() {
			unfit, warnings = append(unfit, ordinal), append(warnings, remedy.New("%s is left out: %s", observed.DisplayName(ordinal), reason))
		}
	}
	if len(unfit) == len(remaining) {
		return rolling, nil
	}
	rolling.Ordinals, rolling.OmitsFollowers = rolling.Ordinals.Without(unfit), rolling.OmitsFollowers || rolling.OnlyOutdated && len(unfit) > 0
	if rolling.DeploysTemplate {
		rolling.TemplatesHash = observed.NodeStates.TemplatesHash(rolling.Ordinals)
	}
	return rolling, warnings
}

// followerExclusionReason returns why a follower is left out of the roll, or remedy.None if it can be restarted.
func followerExclusionReason(
	ctx context.Context, session *step.Session, restartGate *gate.Gate, observed *census.Census, rolling plan.RollingRestart, ordinal int,
) remedy.Advice {
	follower, rollByName := observed.Get(ordinal), remedy.Roll(session.Layout.Name(ordinal))
	plannedRestart, err := gate.PlanRestart(ctx, session, observed, *follower,
		gate.RestartOptions{UseCurrentTemplate: rolling.DeploysTemplate, NoRollback: rolling.NoRollback})
	if err == nil && !rolling.AllowPause {
		err = plan.RequireNoPause(observed, roster.Ordinals{ordinal}, rollByName.WithParameter(operation.ParamAllowPause, true))
	}
	if err == nil && !observed.IsHalted() {
		_, _, err = rolling.NextBatch(session.Network, observed, roster.Ordinals{ordinal}, 1)
		err = cmp.Or(err, restartGate.PreviewJailRisk(ctx, observed, *follower, plannedRestart))
	}
	switch health, planner := observed.Health(*follower), rollout.NewPlanner(session.Network, observed.NodeStates); {
	case fault.HasCode(err, fault.Refused), fault.HasCode(err, fault.Config):
		return step.ErrorAdvice(err)
	case health.State == census.Down && !observed.IsHalted():
		return remedy.New("%s; to restart it, run: %s", health.Message, rollByName)
	// Suppose that a validator has failed with a new pod template. The followers' templates were then marked as failed
	// too, although no follower was at fault. A roll that tries the validator again should include those followers. So
	// a failed template excludes a follower only if no validator's template has failed.
	case rolling.DeploysTemplate && planner.HasFailedTemplate(ordinal) && !planner.HasFailedTemplate(roster.WithoutFollowers(rolling.Ordinals)...):
		return remedy.New("its pod template has failed; to try it again, run: %s", rollByName)
	}
	return remedy.None
}
