package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// A recovery restarts all validators at once, which would halt a running chain. This file therefore proves first that
// the chain is already halted. Normally the evidence is a census read from a synced node. If no synced node responds,
// the state of each pod is the evidence.

// errNotHalted is wrapped in the error of proveHalt if the chain is running.
var errNotHalted = errors.New("the chain is not halted")

// haltProofTimeout limits proveHalt. It is longer than the time without blocks after which a chain counts as halted.
var haltProofTimeout = step.WaitLimit{Blocks: 3, MinDuration: 2 * time.Minute}

// minDowntime applies if no synced node responds. The halt then counts as proven only after no node has reported a new
// block for this long.
const minDowntime = 10 * time.Second

// haltProof holds the state of proveHalt between polls.
type haltProof struct {
	*recovery
	firstHeight        int64              // the first height that any node has reported
	highestBlock       int64              // the highest height that any node has reported
	highestBlockSeenAt time.Time          // when highestBlock was first seen
	stoppedPods        map[types.UID]bool // pods whose node container was seen not running
	possibleSigners    roster.Ordinals    // validators that might be signing, as of the last poll without a census
}

// proveHalt waits until none of the network's validators can be contributing to blocks, and returns the highest block
// of any node.
//
// An unreachable node is not evidence of a halt. A NetworkPolicy or a wrong spec.chain.rpc can make all nodes
// unreachable while the chain runs, and the recovery would then restart all validators of a running chain.
func (r *recovery) proveHalt(ctx context.Context) (height int64, err error) {
	proof := &haltProof{recovery: r, highestBlockSeenAt: time.Now(), stoppedPods: map[types.UID]bool{}}
	var missingEvidence string
	err = r.session.WaitOnBlocks(ctx, "proof that the chain is halted",
		haltProofTimeout, time.Second, func(ctx context.Context, blockMonitor *step.BlockMonitor) (_ step.PollResult, err error) {
			missingEvidence, err = proof.poll(ctx, blockMonitor)
			return step.DoneIf(err == nil && missingEvidence == "", missingEvidence), err
		})
	if fault.HasCode(err, fault.TimedOut) && missingEvidence != "" {
		return 0, fault.New(fault.Refused, "cannot prove that the chain is halted").Because("waited for %s", missingEvidence).
			WithAdvice("find the cause with: %s", remedy.Doctor())
	}
	return proof.highestBlock, err
}

// poll returns the evidence that is still missing, or "" if the halt is proven.
func (p *haltProof) poll(ctx context.Context, blockMonitor *step.BlockMonitor) (missingEvidence string, err error) {
	observed, err := p.TakeCensus(ctx)
	if errors.Is(err, census.ErrNoConsensusData) && fault.HasCode(err, fault.Transient) {
		return p.pollWithoutSyncedNode(ctx)
	}
	if err != nil {
		return "", err
	}
	p.noteHeight(observed.Height)
	// One block above the first height does not show that the chain runs. Suppose that the chain is halted, and only a
	// crash-looping node has block 101. That node is down during the first poll, which reads height 100 from the other
	// nodes. A later poll reaches it and reads height 101, although no block was produced.
	switch {
	case guardswitch.DisabledByTest("halt-proof"):
		return "", nil
	case observed.Progress == census.ChainAwaitingTx, !observed.IsHalted() && observed.Height > p.firstHeight+1:
		return "", fault.New(fault.Refused, "%w: it is at height %d", errNotHalted, observed.Height).
			WithAdvice("to restart the validators of a running chain, run: %s", remedy.Roll())
	case !observed.IsHalted() || !blockMonitor.ExpectsNoMoreBlocks():
		return fmt.Sprintf("the halt threshold to pass without a block after height %d", observed.Height), nil
	}
	return p.describeStartingPod(observed.NodeStates), nil
}

func (p *haltProof) noteHeight(height int64) {
	if p.firstHeight == 0 {
		p.firstHeight = height
	}
	if height > p.highestBlock {
		p.highestBlock, p.highestBlockSeenAt = height, time.Now()
	}
}

// pollWithoutSyncedNode is the poll for a chain that cannot be queried. It checks each validator's pod and node for
// evidence that the validator does not vote.
func (p *haltProof) pollWithoutSyncedNode(ctx context.Context) (missingEvidence string, err error) {
	nodeStates, err := p.session.Workload.List(ctx)
	if err != nil {
		return "", err
	}
	pods := nodeStates.Pods()
	running := slices.Sorted(maps.Keys(pods))
	nodes, _ := p.session.QueryNodeStatus(ctx, running)
	p.possibleSigners = nil
	for _, ordinal := range running {
		pod := pods[ordinal]
		p.stoppedPods[pod.UID] = p.stoppedPods[pod.UID] || workload.NodeContainerStatus(pod).State.Running == nil
		node, responds := nodes[ordinal]
		p.noteHeight(node.Height)
		outOfConsensus := responds && (node.Peers == 0 || node.CatchingUp)
		crashed := !responds && p.stoppedPods[pod.UID] && !workload.IsReady(pod)
		if outOfConsensus || crashed || roster.IsFollower(ordinal) {
			continue
		}
		if rosterEntry := network.RosterEntryOf(p.session.Network, ordinal); rosterEntry == nil || plan.WasInConsensusSet(*rosterEntry) {
			p.possibleSigners = append(p.possibleSigners, ordinal)
		}
	}
	switch {
	case len(p.possibleSigners) > 0 && !p.lacksQuorum(nodeStates):
		var descriptions []string
		for _, ordinal := range p.possibleSigners {
			descriptions = append(descriptions, nodeStates.Layout.DisplayName(ordinal)+", whose node runs and may be signing, to report the chain's state")
		}
		return fault.JoinClauses(descriptions), nil
	case time.Since(p.highestBlockSeenAt) < minDowntime:
		return fmt.Sprintf("%s without a block on any node", minDowntime), nil
	}
	return p.describeStartingPod(nodeStates), nil
}

// lacksQuorum reports whether the validators in possibleSigners are too few to produce blocks: they lack a quorum even
// of this network's own voting power. They could still have a quorum together with validators outside the network,
// whose state is unknown. So the function requires further evidence: each of their pods must be unready, on a
// Kubernetes node that still responds.
func (p *haltProof) lacksQuorum(nodeStates *workload.NodeStates) bool {
	var power quorum.Power
	for _, rosterEntry := range p.session.Network.Status.Roster {
		power.Total += rosterEntry.Power
	}
	for _, ordinal := range p.possibleSigners {
		rosterEntry, pod := network.RosterEntryOf(p.session.Network, ordinal), nodeStates.ByOrdinal[ordinal].Pod
		if rosterEntry == nil || rosterEntry.Power == 0 {
			return false
		}
		if workload.IsReady(pod) || workload.IsKubernetesNodeLost(pod) {
			return false
		}
	}
	for _, ordinal := range nodeStates.Layout.ValidatorsOf(p.possibleSigners) {
		power.Live += network.RosterEntryOf(p.session.Network, ordinal).Power
	}
	return !power.HasQuorum()
}

// describeStartingPod describes a new pod that might end the halt by itself. It returns "" if there is none.
func (p *haltProof) describeStartingPod(nodeStates *workload.NodeStates) string {
	for _, ordinal := range nodeStates.ExpectedNodes() {
		pod, limit := nodeStates.ByOrdinal[ordinal].Pod, plan.DefaultRestartTime
		record := network.TransitionOf(p.session.Network, ordinal)
		// A pod that is still starting gets extra time, because the recovery would replace it and discard its progress.
		// The exception is a pod that an interrupted recovery has created: this run continues that recovery, and keeps
		// the pod.
		keepsPod := transition.TraitsOf(record).RestartsAtHalt && p.ResumesEarlierRun && !gate.NeedsPodReplacement(nodeStates.ByOrdinal[ordinal], record)
		replaceable := pod != nil && !keepsPod
		if replaceable && !workload.IsReady(pod) && gate.RunsWithoutCrash(pod) {
			limit = max(limit, plan.RestartTime(p.session.Network))
		}
		if pod != nil && p.session.Now().Sub(pod.CreationTimestamp.Time) < limit {
			return "the new pod of " + nodeStates.Layout.DisplayName(ordinal) + ", which may end the halt"
		}
	}
	return ""
}

// isAnyNodeAbove reports whether a node that takes part in consensus has a block above a height.
func (r *recovery) isAnyNodeAbove(ctx context.Context, ordinals roster.Ordinals, height int64) bool {
	nodes, _ := r.session.QueryNodeStatus(ctx, ordinals)
	for _, n := range nodes {
		if n.Height > height && !n.CatchingUp && !guardswitch.DisabledByTest("halt-proof") {
			return true
		}
	}
	return false
}
