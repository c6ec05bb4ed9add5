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
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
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
// the chain is already halted. Normally the evidence is a census: a snapshot of the pods and the chain, read from a
// synced node. If no synced node responds, the state of each pod is the evidence.

// errNotHalted is wrapped in the error of proveHalt if the chain is running.
var errNotHalted = errors.New("the chain is not halted")

// haltProofTimeout limits proveHalt. It is longer than the time without blocks after which a chain counts as halted.
var haltProofTimeout = step.WaitLimit{Blocks: 3, MinDuration: 2 * time.Minute}

// minDowntime is how long the validators must be unable to vote if no synced node responds.
const minDowntime = 10 * time.Second

// haltProof holds the state of proveHalt between polls.
type haltProof struct {
	*recovery
	firstHeight, highestBlock int64              // at the first poll, and so far
	highestBlockSeenAt        time.Time          // when highestBlock was first seen
	stoppedPods               map[types.UID]bool // pods whose node container was seen not running
	possibleSigners           roster.Ordinals    // validators that may be signing, as of the last poll without a census
}

// proveHalt waits until none of the network's validators can be contributing to blocks, and returns the highest block
// of any node. It is not enough that a node is unreachable. Otherwise a NetworkPolicy or a wrong spec.chain.rpc would
// cause all validators of a running chain to be restarted together.
func (r *recovery) proveHalt(ctx context.Context) (height int64, err error) {
	proof := &haltProof{recovery: r, highestBlockSeenAt: time.Now(), stoppedPods: map[types.UID]bool{}}
	var missingEvidence string
	err = r.session.WaitOnBlocks(ctx, "proof that the chain is halted",
		haltProofTimeout, time.Second, func(ctx context.Context, pulse *step.BlockMonitor) (_ step.PollResult, err error) {
			missingEvidence, err = proof.poll(ctx, pulse)
			return step.DoneIf(err == nil && missingEvidence == "", missingEvidence), err
		})
	if fault.HasCode(err, fault.TimedOut) && missingEvidence != "" {
		return 0, fault.New(fault.Refused, "cannot prove that the chain is halted").Because("waited for %s", missingEvidence).
			WithAdvice("find the cause with: %s", remedy.Doctor())
	}
	return proof.highestBlock, err
}

// poll returns the evidence that is still missing, or "" if the halt is proven.
func (p *haltProof) poll(ctx context.Context, pulse *step.BlockMonitor) (missingEvidence string, err error) {
	snapshot, err := p.TakeCensus(ctx)
	if errors.Is(err, census.ErrNoConsensusData) && fault.HasCode(err, fault.Transient) {
		return p.pollWithoutSyncedNode(ctx)
	}
	if err != nil {
		return "", err
	}
	p.noteHeight(snapshot.Height)
	// One block above the first height does not show that the chain runs. That block can come from a node that responds
	// only between two crashes, and was missed by the first poll.
	switch {
	case control.Disabled("halt-proof"):
		return "", nil
	case snapshot.Progress == census.ChainAwaitingTx, !snapshot.IsHalted() && snapshot.Height > p.firstHeight+1:
		return "", fault.New(fault.Refused, "%w: it is at height %d", errNotHalted, snapshot.Height).
			WithAdvice("to restart the validators of a running chain, run: %s", remedy.Roll())
	case !snapshot.IsHalted() || !pulse.ExpectsNoMoreBlocks():
		return fmt.Sprintf("the halt threshold to pass without a block after height %d", snapshot.Height), nil
	}
	return p.describeStartingPod(snapshot.NodeStates), nil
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
	units, err := p.session.Workload.List(ctx)
	if err != nil {
		return "", err
	}
	pods := units.Pods()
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
		if member := network.RosterEntryOf(p.session.Network, ordinal); member == nil || plan.WasInConsensusSet(*member) {
			p.possibleSigners = append(p.possibleSigners, ordinal)
		}
	}
	switch {
	case len(p.possibleSigners) > 0 && !p.lacksQuorum(units):
		var descriptions []string
		for _, ordinal := range p.possibleSigners {
			descriptions = append(descriptions, units.Layout.DisplayName(ordinal)+", whose node runs and may be signing, to report the chain's state")
		}
		return fault.JoinClauses(descriptions), nil
	case time.Since(p.highestBlockSeenAt) < minDowntime:
		return fmt.Sprintf("%s without a block on any node", minDowntime), nil
	}
	return p.describeStartingPod(units), nil
}

// lacksQuorum reports whether the validators that may be signing have no quorum, even among this network's voting power
// alone. Validators outside the network are unknown, so as further evidence the pods of the possible signers must be
// unready.
func (p *haltProof) lacksQuorum(units *workload.NodeStates) bool {
	var power quorum.Power
	for _, member := range p.session.Network.Status.Roster {
		power.Total += member.Power
	}
	for _, ordinal := range p.possibleSigners {
		member, pod := network.RosterEntryOf(p.session.Network, ordinal), units.ByOrdinal[ordinal].Pod
		if member == nil || member.Power == 0 {
			return false
		}
		if workload.IsReady(pod) || workload.IsKubernetesNodeLost(pod) {
			return false
		}
	}
	for _, ordinal := range units.Layout.ValidatorsOf(p.possibleSigners) {
		power.Live += network.RosterEntryOf(p.session.Network, ordinal).Power
	}
	return !power.HasQuorum()
}

// describeStartingPod describes a new pod that may end the halt by itself. It returns "" if there is none.
func (p *haltProof) describeStartingPod(units *workload.NodeStates) string {
	for _, ordinal := range units.ExpectedNodes() {
		pod, limit := units.ByOrdinal[ordinal].Pod, plan.DefaultRestartTime
		record := network.TransitionOf(p.session.Network, ordinal)
		// If this run resumes the recovery that has created the pod, the pod is not replaced again, so it gets no extra
		// time.
		keepsPod := transition.TraitsOf(record).RestartsAtHalt && p.ResumesEarlierRun && !gate.NeedsPodReplacement(units.ByOrdinal[ordinal], record)
		replaceable := pod != nil && !keepsPod
		if replaceable && !workload.IsReady(pod) && gate.RunsWithoutCrash(pod) {
			limit = max(limit, plan.RestartTime(p.session.Network)) // a restart would discard the progress of its startup
		}
		if pod != nil && p.session.Now().Sub(pod.CreationTimestamp.Time) < limit {
			return "the new pod of " + units.Layout.DisplayName(ordinal) + ", which may end the halt"
		}
	}
	return ""
}

// isAnyNodeAbove reports whether a node that takes part in consensus has a block above a height.
func (r *recovery) isAnyNodeAbove(ctx context.Context, ordinals roster.Ordinals, height int64) bool {
	nodes, _ := r.session.QueryNodeStatus(ctx, ordinals)
	for _, n := range nodes {
		if n.Height > height && !n.CatchingUp && !control.Disabled("halt-proof") {
			return true
		}
	}
	return false
}
