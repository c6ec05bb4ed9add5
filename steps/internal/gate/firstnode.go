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

// This file restarts a single chain node first if it is unknown whether chain data survives a restart. A missing
// volume then costs the data of only one node. Baselines holds each node's state from before its restart. A
// transition is the record of an unfinished restart in the ValidatorNetwork's status.

// firstToRestart returns the ordinal (the number in the network) of the node whose restart tests whether the data
// survives. A repeated upgrade or recovery chooses the same node as before, so that no second node is put at risk.
// Otherwise it chooses the validator with the highest block. In a tie, it chooses the validator with the least voting
// power.
func (b *Baselines) firstToRestart(nodeStates *workload.Units, candidates []Order) int {
	vnet := b.g.s.Network
	restartsAtHalt := func(ordinal int) bool {
		restart := b.g.Pending(ordinal)
		return transition.Of(restart).AtHalt
	}
	if slices.ContainsFunc(candidates, func(candidate Order) bool { return restartsAtHalt(candidate.Ordinal) }) {
		for _, ordinal := range network.InTransition(vnet) {
			before := b.g.Pending(ordinal).Before
			alreadyReplaced := before != nil && slices.ContainsFunc(candidates, func(candidate Order) bool {
				return candidate.Ordinal == ordinal && !candidate.Pod.CreationTimestamp.Equal(before.PodCreated)
			})
			if restartsAtHalt(ordinal) &&
				(alreadyReplaced || b.awaitsDataCheck(ordinal, nodeStates.Each[ordinal])) &&
				!restartcheck.Consents(vnet, nodeStates.Order.Name(ordinal)) {
				return ordinal
			}
		}
	}
	sortKey := func(candidate Order) []int64 {
		restart, entry := b.g.Pending(candidate.Ordinal), network.Entry(vnet, candidate.Ordinal)
		hasBaseline := restart != nil && restart.Before != nil
		// A validator without power may have been removed, and have no keys to start with.
		hasPower := entry != nil && entry.Power != 0
		if !hasBaseline || !hasPower || workload.NodeLost(candidate.Pod) {
			return []int64{1} // sorts last
		}
		return []int64{-restart.Before.DataHeight, entry.Power}
	}
	return slices.MinFunc(candidates, func(a, b Order) int { return slices.Compare(sortKey(a), sortKey(b)) }).Ordinal
}

// firstNodePollInterval is the poll interval of awaitFirstNode. It is short, because the chain may be halted during
// the wait.
const returnPoll = 250 * time.Millisecond

// awaitFirstNode waits until a node's new pod has started with its data. chainResumed is true if the chain has
// produced blocks in the meantime.
func (b *Baselines) awaitReturn(ctx context.Context, ordinal int) (chainResumed bool, _ error) {
	session, firstNode, podWatcher := b.g.s, roster.Ordinals{ordinal}, NewProof(b.g.s, b.g.Patience)
	name := session.Order.Name(ordinal)
	err := b.g.Await(ctx, "the first restarted node",
		step.Limit{Floor: b.g.StartLimit()}, returnPoll, func(ctx context.Context,
			progress *step.Pulse, actions *Effects) (step.Outcome, error) {
			nodeStates, err := session.Workload.List(ctx)
			if err != nil {
				return step.Outcome{}, err
			}
			actions.HeldBack = nodeStates
			nodes, unit := b.g.NodesOf(ctx, nil, firstNode), nodeStates.Each[ordinal]
			if err := b.CompareData(ctx, nodeStates, nodes, firstNode); err != nil {
				return b.Outcome(err)
			}
			chainResumed = progress.Blocks() > 1
			if pod := unit.Pod; pod != nil && pod.DeletionTimestamp == nil && (b.keptData[pod.UID] || nodes[ordinal].Height > 0) {
				return step.Done(), nil
			}
			failure := cmp.Or(podWatcher.Watch(ctx, nodeStates, firstNode),
				podWatcher.KeepsCrashing(ctx, unit.Pod, b.g.Patience.TroubleAfter), restartcheck.Unreachable(unit.Pod, session.Now()))
			waitingFor := cmp.Or(podWatcher.Trouble(ordinal), name+" to start with its chain data")
			return step.Outcome{Failure: failure, Waiting: waitingFor, Progress: podWatcher.Advances(firstNode)}, nil
		})
	if !fault.Is(err, fault.TimedOut) || !b.Remedy(err).Empty() {
		return chainResumed, err
	}
	kind := v1alpha1.TransitionRestart
	if restart := b.g.Pending(ordinal); restart != nil {
		kind = restart.Kind
	}
	return false, &dataError{
		fault.New(fault.TimedOut, "no further pod was deleted, because %s has not started with its chain data", name).Wrap(err),
		remedy.New("%s, and run %s; to try another node instead, first run: %s",
			remedy.FixNode.As("fix the cause"), plan.FinishCommand(kind, name), restartcheck.ConsentCommand(session.Network, name)),
	}
}
