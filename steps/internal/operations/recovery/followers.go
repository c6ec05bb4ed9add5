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
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
)

// followersToRestart returns the followers that a recovery restarts together with the validators. It also returns a
// warning for each follower that is left out, or whose key has voting power.
func followersToRestart(
	ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, image string,
) (restartable roster.Ordinals, warnings []remedy.Advice) {
	nodes, failures := session.QueryNodeStatus(ctx, plan.RunningFollowers(nodeStates))
	for _, ordinal := range nodeStates.Layout.Followers() {
		err := failures[ordinal] // a fault.Config means that the node belongs to another chain
		if !fault.HasCode(err, fault.Config) {
			err = checkFollowerRestartable(ctx, session, nodeStates, ordinal, image)
		}
		if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
			warnings = append(warnings, remedy.New("%s is left behind: %s", nodeStates.Layout.DisplayName(ordinal), step.ErrorAdvice(err)))
			continue
		}
		restartable = append(restartable, ordinal)
		if nodes[ordinal].VotingPower > 0 { // restart it anyway, because the chain might need its votes
			warnings = append(warnings, remedy.Text(nodeStates.Layout.DisplayName(ordinal)+" is restarted, although its key is in the consensus set"))
		}
	}
	return restartable, warnings
}

// checkFollowerRestartable returns an error if a follower cannot be restarted with the image.
func checkFollowerRestartable(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, ordinal int, image string) error {
	nodeState, pendingWork, nodes := nodeStates.ByOrdinal[ordinal], network.TransitionOf(session.Network, ordinal), roster.Ordinals{ordinal}
	switch reason := cmp.Or(nodeState.NoPodReason, plan.FollowerSkipReason(session.Network, nodeStates, ordinal, cmp.Or(image, nodeState.TemplateImage))); {
	case reason != "":
		return fault.New(fault.Refused, "%s", reason)
	case transition.TraitsOf(pendingWork).ReplacesData:
		return fault.New(fault.Refused, "its resync is unfinished")
	}
	// The current pod template might have undeployed changes. The recovery then adds the image to an earlier revision
	// that is known to work, the base. bases maps the current template's revision to that base.
	bases := map[string]string{nodeState.TemplateRevision: rollout.NewPlanner(session.Network, nodeStates).BaseForImage(ordinal, image)}
	return cmp.Or(restartcheck.CheckDeletionCanFinish(nodeState.Pod, session.Now()), plan.CheckRecovery(session.Network, nodeStates, nodes, image),
		session.RestartChecker(nodeStates).RequireRestartable(ctx, haltrestart.RestartsToCheck(session, nodeStates, nodes, image, bases)...))
}

// verifyBatch waits until the restarted nodes work. If a node does not work, its restart is marked as stalled in the
// status, which means that it needs the user's help. The validators are verified first, so that a failed follower does
// not end the wait for their signatures.
func (r *recovery) verifyBatch(ctx context.Context, batch roster.Ordinals) error {
	validators := roster.WithoutFollowers(batch)
	followers := batch.Without(validators)
	if len(validators) > 0 {
		err := r.awaitSignaturesOrStall(ctx, validators)
		if step.IsStall(err) {
			return step.NeedsUser(followers, err) // the periodic reconciliation checks each follower once the chain runs
		}
		if err != nil {
			return err
		}
	}
	var failure error
	for _, ordinal := range followers {
		// If this follower has stalled, write that to the status now, because the run continues with the next follower,
		// and returns only the first failure.
		err := r.session.StoreStalls(ctx, r.awaitSignaturesOrStall(ctx, roster.Ordinals{ordinal}))
		if err != nil && !fault.HasCode(err, fault.TimedOut) {
			return err
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}
