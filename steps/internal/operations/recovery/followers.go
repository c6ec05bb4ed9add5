package recovery

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// followersToRestart returns the followers (non-validator nodes, such as sentries) that a recovery restarts together
// with the validators. It also returns a warning for each follower that is left out, or whose key has voting power.
func followersToRestart(
	ctx context.Context, session *step.Session, units *workload.NodeStates, image string,
) (restartable roster.Ordinals, warnings []remedy.Advice) {
	nodes, failures := session.QueryNodeStatus(ctx, plan.RunningFollowers(units))
	for _, ordinal := range units.Layout.Followers() {
		err := failures[ordinal] // a fault.Config means that the node belongs to another chain
		if !fault.HasCode(err, fault.Config) {
			err = checkFollowerRestartable(ctx, session, units, ordinal, image)
		}
		if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
			warnings = append(warnings, remedy.New("%s is left behind: %s", units.Layout.DisplayName(ordinal), step.ErrorAdvice(err)))
			continue
		}
		restartable = append(restartable, ordinal)
		if nodes[ordinal].VotingPower > 0 { // the chain may need its votes
			warnings = append(warnings, remedy.Text(units.Layout.DisplayName(ordinal)+" is restarted, although its key is in the consensus set"))
		}
	}
	return restartable, warnings
}

// checkFollowerRestartable returns an error if a follower cannot be restarted with the image.
func checkFollowerRestartable(ctx context.Context, session *step.Session, units *workload.NodeStates, ordinal int, image string) error {
	unit, pendingWork, nodes := units.ByOrdinal[ordinal], network.TransitionOf(session.Network, ordinal), roster.Ordinals{ordinal}
	switch reason := cmp.Or(unit.NoPodReason, plan.FollowerSkipReason(session.Network, units, ordinal, cmp.Or(image, unit.TemplateImage))); {
	case reason != "":
		return fault.New(fault.Refused, "%s", reason)
	case transition.TraitsOf(pendingWork).ReplacesData:
		return fault.New(fault.Refused, "its resync is unfinished")
	}
	bases := map[string]string{unit.TemplateRevision: rollout.NewPlanner(session.Network, units).BaseForImage(ordinal, image)}
	return cmp.Or(restartcheck.CheckDeletionCanFinish(unit.Pod, session.Now()), plan.CheckRecovery(session.Network, units, nodes, image),
		session.RestartChecker(units).RequireRestartable(ctx, upgrade.RestartsToCheck(session, units, nodes, image, bases)...))
}

// verifyBatch waits until the restarted nodes work. A node that does not work needs a user. The validators are
// verified first, so that a failed follower does not end the wait for their signatures.
func (r *recovery) verifyBatch(ctx context.Context, batch roster.Ordinals) error {
	validators := roster.WithoutFollowers(batch)
	followers := batch.Without(validators)
	if len(validators) > 0 {
		err := r.verifyGroup(ctx, validators)
		if step.IsStall(err) {
			return step.NeedsUser(followers, err) // the periodic reconciliation checks each follower once the chain runs
		}
		if err != nil {
			return err
		}
	}
	var failure error
	for _, ordinal := range followers {
		// Store a stall now, because the run continues with the next follower, and returns only the first failure.
		err := r.session.StoreStalls(ctx, r.verifyGroup(ctx, roster.Ordinals{ordinal}))
		if err != nil && !fault.HasCode(err, fault.TimedOut) {
			return err
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}
