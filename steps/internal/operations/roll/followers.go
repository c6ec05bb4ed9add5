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

// excludeUnfitFollowers removes followers (non-validator nodes, such as sentries) from a rolling restart of all nodes,
// if their restart would block the other restarts. It returns a warning for each removed follower. If no other node
// would remain, it removes nothing, so that the run reports the followers' problem as an error.
func withoutUnfitFollowers(
	ctx context.Context, session *step.Session, restartGate *gate.Gate, snapshot *census.Census, rolling plan.Rolling,
	haltChange plan.HaltHeightChange,
) (_ plan.Rolling, warnings []remedy.Advice) {
	remaining := rolling.Left(snapshot)
	followers := roster.FollowersAmong(remaining)
	if len(followers) == 0 {
		return rolling, nil
	}
	session.ReadMesh(ctx, snapshot)
	if len(session.Common.Names) > 0 {
		return rolling, nil
	}
	var unfit roster.Ordinals
	for _, ordinal := range followers.Without(haltChange.Pods) {
		reason := remedy.Text("it does not get the halt height")
		if len(haltChange.Pods) == 0 {
			reason = whyUnfit(ctx, session, restartGate, snapshot, rolling, ordinal)
		}
		if !reason.Empty() {
			unfit, warnings = append(unfit, ordinal), append(warnings, remedy.New("%s is left out: %s", snapshot.Title(ordinal), reason))
		}
	}
	if len(unfit) == len(remaining) {
		return rolling, nil
	}
	rolling.Ordinals = rolling.Ordinals.Without(unfit)
	if rolling.Fresh {
		rolling.Template = snapshot.Units.Templates(rolling.Ordinals)
	}
	return rolling, warnings
}

// followerExclusionReason returns why a follower is left out of the roll, or remedy.None if it can be restarted.
func whyUnfit(
	ctx context.Context, session *step.Session, restartGate *gate.Gate, snapshot *census.Census, rolling plan.Rolling, ordinal int,
) remedy.Advice {
	follower, rollByName := snapshot.Get(ordinal), remedy.Roll(session.Order.Name(ordinal))
	plannedRestart, err := gate.PlanRestart(ctx, session, snapshot, *follower, gate.Intent{Fresh: rolling.Fresh, NoRollback: rolling.NoRollback})
	if err == nil && !rolling.AllowPause {
		err = plan.RefuseIndispensable(snapshot, roster.Ordinals{ordinal}, rollByName.With(operation.ParamAllowPause, true))
	}
	if err == nil && !snapshot.Halted() {
		_, _, err = rolling.Next(session.Network, snapshot, roster.Ordinals{ordinal}, 1)
		err = cmp.Or(err, restartGate.PreviewJailRisk(ctx, snapshot, *follower, plannedRestart))
	}
	switch health, facts := snapshot.Health(*follower), rollout.Of(session.Network, snapshot.Units); {
	case fault.Is(err, fault.Refused), fault.Is(err, fault.Config):
		return step.Advice(err)
	case health.State == census.Down && !snapshot.Halted():
		return remedy.New("%s; to restart it, run: %s", health.Message, rollByName)
	// When a validator fails with a new template, the followers' templates are marked as failed too. Retrying the
	// validator also retries the followers. A follower is therefore excluded only if its template has failed and no
	// validator's has.
	case rolling.Fresh && facts.FailedBefore(ordinal) && !facts.FailedBefore(roster.WithoutFollowers(rolling.Ordinals)...):
		return remedy.New("its pod template has failed; to try it again, run: %s", rollByName)
	}
	return remedy.None
}
