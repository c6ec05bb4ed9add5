package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file restarts a single chain node first if it is unknown whether chain data survives a restart. A missing volume
// then costs the data of only one node. Baselines holds each node's state from before its restart.

// firstToRestart returns the ordinal of the node whose restart tests whether the data survives.
//
// If the user repeats an upgrade or a recovery, the function chooses the node that the earlier attempt has restarted,
// so that no second node is put at risk. That does not apply if the user has accepted the loss of that node's data.
//
// In all other cases, the function chooses the validator whose data has the greatest height. In a tie, it chooses the
// validator with the least voting power.
func (b *Baselines) firstToRestart(nodeStates *workload.NodeStates, candidates []PodDeletion) int {
	vnet := b.gate.session.Network
	restartsAtHalt := func(ordinal int) bool {
		restart := b.gate.PendingTransition(ordinal)
		return transition.TraitsOf(restart).RestartsAtHalt
	}
	if slices.ContainsFunc(candidates, func(candidate PodDeletion) bool { return restartsAtHalt(candidate.Ordinal) }) {
		for _, ordinal := range network.NodesInTransition(vnet) {
			before := b.gate.PendingTransition(ordinal).Before
			alreadyReplaced := before != nil && slices.ContainsFunc(candidates, func(candidate PodDeletion) bool {
				return candidate.Ordinal == ordinal && !candidate.Pod.CreationTimestamp.Equal(before.PodCreated)
			})
			if restartsAtHalt(ordinal) &&
				(alreadyReplaced || b.awaitsDataCheck(ordinal, nodeStates.ByOrdinal[ordinal])) &&
				!restartcheck.IsDataLossAccepted(vnet, nodeStates.Layout.Name(ordinal)) {
				return ordinal
			}
		}
	}
	sortKey := func(candidate PodDeletion) []int64 {
		restart, entry := b.gate.PendingTransition(candidate.Ordinal), network.RosterEntryOf(vnet, candidate.Ordinal)
		hasBaseline := restart != nil && restart.Before != nil
		// A validator without voting power is a poor test: it might have been removed, and its new pod would not start
		// if its keys are gone.
		hasPower := entry != nil && entry.Power != 0
		if !hasBaseline || !hasPower || workload.IsKubernetesNodeLost(candidate.Pod) {
			return []int64{1} // sorts last
		}
		return []int64{-restart.Before.DataHeight, entry.Power}
	}
	return slices.MinFunc(candidates, func(a, b PodDeletion) int { return slices.Compare(sortKey(a), sortKey(b)) }).Ordinal
}

// firstNodePollInterval is the poll interval of awaitFirstNode. It is short, because the chain may be halted during
// the wait.
const firstNodePollInterval = 250 * time.Millisecond

// awaitFirstNode waits until a node's new pod has started with its data. chainResumed is true if the chain has
// produced blocks in the meantime.
func (b *Baselines) awaitFirstNode(ctx context.Context, ordinal int) (chainResumed bool, _ error) {
	session, firstNode, verifier := b.gate.session, roster.Ordinals{ordinal}, NewVerifier(b.gate.session, b.gate.Timeouts)
	name := session.Layout.Name(ordinal)
	err := b.gate.AwaitStart(ctx, "the first restarted node", verifier, firstNode, firstNodePollInterval,
		func(ctx context.Context, blocks *step.BlockMonitor, nodeStates *workload.NodeStates) (step.PollResult, error) {
			nodes, pod := b.gate.NodeStatuses(ctx, nil, firstNode), nodeStates.ByOrdinal[ordinal].Pod
			if err := b.CheckDataSurvived(ctx, nodeStates, nodes, firstNode); err != nil {
				return b.PollOutcome(err)
			}
			chainResumed = blocks.BlockCount() > 1
			if pod != nil && pod.DeletionTimestamp == nil && (b.dataChecked[pod.UID] || nodes[ordinal].Height > 0) {
				return step.Done(), nil
			}
			failure := cmp.Or(verifier.CheckCrashLoop(ctx, pod, b.gate.Timeouts.TroubleAfter), restartcheck.CheckDeletionCanFinish(pod, session.Now()))
			return step.PollResult{Failure: failure, WaitingFor: name + " to start with its chain data"}, nil
		})
	if !fault.HasCode(err, fault.TimedOut) || !b.AdviceFor(err).IsEmpty() {
		return chainResumed, err
	}
	kind := v1alpha1.TransitionRestart
	if restart := b.gate.PendingTransition(ordinal); restart != nil {
		kind = restart.Kind
	}
	return false, &dataError{
		fault.New(fault.TimedOut, "no further pod was deleted, because %s has not started with its chain data", name).Wrap(err),
		remedy.New("%s, and run %s; to try another node instead, first run: %s",
			remedy.FixNode.WithText("fix the cause"), plan.FinishCommand(kind, name), restartcheck.AcceptDataLossCommand(session.Network, name)),
	}
}
