package gate

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that the chain keeps its quorum without the nodes that are about to stop.

// MaxCheckAge is how long the safety checks for a pod's deletion stay valid.
const MaxCheckAge = 15 * time.Second

// quorumTimeout bounds the wait until the chain would keep its quorum without a validator.
var quorumTimeout = step.WaitLimit{Blocks: 10, MinDuration: time.Minute}

// TakeCensusWithPeers takes the census on which a decision to stop a pod is based. It also reads the nodes' peer
// connections. changingNodes are the ordinals of the nodes that the caller is about to stop.
func (g *Gate) TakeCensusWithPeers(ctx context.Context, changingNodes ...int) (*census.Census, error) {
	observed, err := g.TakeCensus(ctx, changingNodes...)
	if err == nil {
		g.readConnections(ctx, observed)
	}
	return observed, err
}

// ReuseOrTakeCensusWithPeers is like TakeCensusWithPeers, but may reuse the census with which the previous restart
// was just verified.
func (g *Gate) ReuseOrTakeCensusWithPeers(ctx context.Context) (*census.Census, error) {
	if !g.canReuseLastCensus() {
		return g.TakeCensusWithPeers(ctx)
	}
	g.readConnections(ctx, g.LastCensus)
	return g.LastCensus, nil
}

// readConnections adds the nodes' peer connections to the census. It also sets g.WorkingNodes to the validators that
// sign and the followers that are synced.
func (g *Gate) readConnections(ctx context.Context, observed *census.Census) {
	g.session.ReadMesh(ctx, observed)
	g.WorkingNodes = nil
	for _, v := range observed.AllNodes() {
		runsInSet := v.SetEntry != nil && v.Pod != nil
		signs := runsInSet && !observed.IsDownButCovered(v) && observed.SigningStreak(v.Identity.Address) > 0
		if signs || v.IsFollower() && observed.IsReadyAndSynced(v) {
			g.WorkingNodes = append(g.WorkingNodes, v.Ordinal)
		}
	}
}

// canReuseLastCensus reports whether the latest census can be reused to save requests between clusters. Within one
// cluster, requests are fast enough to take a new census.
func (g *Gate) canReuseLastCensus() bool {
	if !g.session.Layout.IsMultiCluster() || !g.LastCensus.IsFresh() {
		return false
	}
	nodeStates := g.LastCensus.NodeStates
	if len(nodeStates.UnreadableNodes()) > 0 || nodeStates.HasUnobservedChange() {
		return false
	}
	rolloutsArePaused := len(g.RolloutPlanner(nodeStates).UpdatesToPause(g.session.DesiredNodes())) == 0
	return rolloutsArePaused
}

// quorumDecision is the result of the quorum check for a batch of nodes.
type quorumDecision struct {
	checkedAt time.Time // when the check began
	refused   Refusals
	// signing are the nodes that currently sign. Postponing their restart costs them no blocks.
	signing roster.Ordinals
}

// AwaitQuorumWithout waits until the chain would keep its quorum without a validator. Call it before a change that
// stops the validator from signing without stopping its pod. hasStoppedSigning reports whether the validator has
// already stopped, in which case no wait is needed.
func (g *Gate) AwaitQuorumWithout(ctx context.Context, ordinal int, hasStoppedSigning func(context.Context) bool) error {
	_, err := g.awaitQuorum(ctx, roster.Ordinals{ordinal}, func(ctx context.Context, _ int) bool { return hasStoppedSigning(ctx) })
	return err
}

// awaitQuorum waits until it is safe to stop at least one of the nodes. isOutOfConsensus reports whether a node
// contributes nothing to consensus. Such a node is allowed to stop at the first poll, even if no census can be taken.
func (g *Gate) awaitQuorum(
	ctx context.Context, nodes roster.Ordinals, isOutOfConsensus func(context.Context, int) bool,
) (decision quorumDecision, _ error) {
	poll := func(ctx context.Context, _ *step.BlockMonitor) (step.PollResult, error) {
		decision = quorumDecision{checkedAt: time.Now(), refused: Refusals{}}
		needQuorumCheck := slices.DeleteFunc(slices.Clone(nodes), func(ordinal int) bool {
			return g.IsChainPauseAccepted(ordinal) || isOutOfConsensus(ctx, ordinal) || guardswitch.DisabledByTest("restart-quorum")
		})
		if len(needQuorumCheck) == 0 {
			return step.Done(), nil
		}
		observed, err := g.TakeCensusWithPeers(ctx, needQuorumCheck...)
		if err == nil {
			decision.refused, decision.signing = g.checkBatch(ctx, observed, needQuorumCheck, len(needQuorumCheck) < len(nodes))
			return step.PollResult{Done: len(decision.refused) < len(nodes), Obstacle: decision.refused[needQuorumCheck[0]]}, nil
		}
		if len(needQuorumCheck) == len(nodes) {
			return step.PollResult{}, err
		}
		decision.refused.Add(needQuorumCheck, err)
		return step.Done(), nil
	}
	err := g.session.WaitOnBlocks(ctx, "a quorum without "+g.JoinNames(nodes), quorumTimeout, g.Timeouts.ReadyPoll, poll)
	return decision, err
}

// checkBatch returns the nodes that must keep running, and the nodes that sign. Nodes that do not sign stop first, and
// together. A signing node stops alone, because its quorum check assumes that the other nodes run. otherNodesStop is
// true if the caller is about to stop further nodes, in addition to those that it passes here.
func (g *Gate) checkBatch(
	ctx context.Context, observed *census.Census, nodes roster.Ordinals, otherNodesStop bool,
) (refused Refusals, signing roster.Ordinals) {
	refused = Refusals{}
	for _, ordinal := range nodes {
		if validator := observed.Get(ordinal); validator != nil && observed.IsSigning(*validator) && !HasNotSignedSinceStart(observed, ordinal) {
			signing = append(signing, ordinal)
		}
	}
	for _, ordinal := range append(nodes.Without(signing), signing...) {
		err := g.checkQuorumWithout(ctx, observed, ordinal)
		if err == nil && otherNodesStop && signing.Has(ordinal) {
			err = fault.New(fault.Refused, "%s keeps its pod until the other nodes of its batch sign again", observed.DisplayName(ordinal)).
				WithAdvice("%s", remedy.Status())
		}
		refused.Add(roster.Ordinals{ordinal}, err)
		otherNodesStop = otherNodesStop || err == nil
	}
	return refused, signing
}

// checkQuorumWithout returns why a node's pod must not be deleted now; nil if the chain can continue without the
// node.
func (g *Gate) checkQuorumWithout(ctx context.Context, observed *census.Census, ordinal int) error {
	// Suppose that validator-2 signed the last block before a halt, and broke afterwards. The quorum check reads the
	// last commits, so it would conclude that the chain needs validator-2, and refuse the restart that repairs it. So
	// skip the check for a node that is known to be broken:
	//   - The node has a wrong app hash.
	//   - The node is being rolled back, and has not signed since it started.
	if observed.IsHalted() {
		g.session.CompareAppHashes(ctx, observed)
		validator := observed.Get(ordinal)
		diverged := validator != nil && validator.Divergence != ""
		if diverged || transition.TraitsOf(g.PendingTransition(ordinal)).IsRollback && HasNotSignedSinceStart(observed, ordinal) {
			return nil
		}
	}
	if t := g.PendingTransition(ordinal); roster.IsFollower(ordinal) && transition.TraitsOf(t).ReplacesData {
		return plan.CheckFollowerCanStayDown(observed, *observed.Get(ordinal))
	}
	return plan.CheckRestart(g.session.Network, observed, ordinal)
}

// isOutOfConsensus reports whether stopping a node cannot affect the quorum. That is so if the pod to stop is already
// gone or is not ready, or if the node runs without the key that the chain expects.
func (g *Gate) isOutOfConsensus(ctx context.Context, request StopRequest, ordinal int) bool {
	nodeStates, err := g.session.Workload.List(ctx)
	if err != nil {
		return false
	}
	switch restart, current := g.PendingTransition(ordinal), nodeStates.ByOrdinal[ordinal]; {
	case !current.ExpectsPod || !workload.IsReady(current.Pod):
		return true
	case request.ScaleToZero || request.Deletions != nil || restart == nil:
		// The remaining cases apply only if the request deletes the pod that the node's transition names.
		return false
	case !OldPodStillExists(current, restart) || restart.Side == plan.SideIn:
		// The pod to stop is gone, or (plan.SideIn) the node still has a temporary key while its real key is being
		// moved here.
		return true
	case restart.Kind != v1alpha1.TransitionRotate || restart.RemoteSigner && network.RosterEntryOf(g.session.Network, ordinal).RemoteSigner:
		return false
	default: // in a key rotation, the container might have restarted and loaded the new key before the chain accepts it
		node, responds := g.NodeStatuses(ctx, nil, roster.Ordinals{ordinal})[ordinal]
		return responds && node.Address != restart.ToKey
	}
}

// IsChainPauseAccepted reports whether a user has accepted that block production pauses while a validator restarts.
// The consent also covers the rollback, even in a later run.
func (g *Gate) IsChainPauseAccepted(ordinal int) bool {
	t := g.PendingTransition(ordinal)
	return t != nil && t.Pause
}

// HasNotSignedSinceStart reports whether a validator in the consensus set has not signed since its process started. It
// is also true for a node that does not vote while its validator signs through another node.
func HasNotSignedSinceStart(observed *census.Census, ordinal int) bool {
	if observed == nil || guardswitch.DisabledByTest("silent-bystander") {
		return false
	}
	validator := observed.Get(ordinal)
	return validator != nil && validator.SetEntry != nil && validator.Pod != nil &&
		(!observed.HasSignedSinceStart(validator.Identity.Address, workload.StartedAt(validator.Pod), 1) || observed.IsDownButCovered(*validator))
}
