package gate

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that the chain keeps its quorum without the nodes that are about to stop. A census is the observed
// state of the pods and the chain at one moment. A transition is the record of an unfinished restart in the
// ValidatorNetwork's status. A follower is a non-validator node, such as a sentry.

// MaxCheckAge is how long the safety checks for a pod's deletion stay valid.
const DecisionLife = 15 * time.Second

// quorumTimeout bounds the wait until the chain would keep its quorum without a validator.
var quorumTimeout = step.Limit{Blocks: 10, Floor: time.Minute}

// TakeCensusWithPeers takes the census on which a decision to stop a pod is based. It also reads the nodes' peer
// connections.
func (g *Gate) Decide(ctx context.Context, changingNodes ...int) (*census.Census, error) {
	observed, err := g.Census(ctx, changingNodes...)
	if err == nil {
		g.readConnections(ctx, observed)
	}
	return observed, err
}

// ReuseOrTakeCensusWithPeers is like TakeCensusWithPeers, but may reuse the census with which the previous restart
// was just verified.
func (g *Gate) DecideAfterProof(ctx context.Context) (*census.Census, error) {
	if !g.mayReuseLast() {
		return g.Decide(ctx)
	}
	g.readConnections(ctx, g.Last)
	return g.Last, nil
}

func (g *Gate) readConnections(ctx context.Context, observed *census.Census) {
	g.s.ReadMesh(ctx, observed)
	g.Signing = nil
	for _, v := range observed.Nodes() {
		runsInSet := v.Member != nil && v.Pod != nil
		signs := runsInSet && !observed.Redundant(v) && observed.Streak(v.Identity.Address) > 0
		if signs || v.Follower() && observed.Serves(v) {
			g.Signing = append(g.Signing, v.Ordinal)
		}
	}
}

// mayReuseLastCensus reports whether the latest census can be reused to save requests between clusters. Within one
// cluster, requests are fast enough to take a new census.
func (g *Gate) mayReuseLast() bool {
	if !g.s.Order.Spread() || !g.Last.Fresh() {
		return false
	}
	nodeStates := g.Last.Units
	return len(nodeStates.Unknown()) == 0 && !nodeStates.Unobserved() && len(g.Facts(nodeStates).Pauses(g.s.WantedNodes())) == 0
}

// quorumDecision is the result of the quorum check for a batch of nodes.
type quorumDecision struct {
	decided time.Time // when the check began
	refused Refusals
	// signing are the nodes that currently sign. Postponing their restart costs them no blocks.
	signing roster.Ordinals
}

// AwaitQuorumWithout waits until the chain would keep its quorum without a validator. Call it before a change that
// stops the validator from signing without stopping its pod. hasStoppedSigning reports whether the validator has
// already stopped, in which case no wait is needed.
func (g *Gate) AwaitSpare(ctx context.Context, ordinal int, hasStoppedSigning func(context.Context) bool) error {
	_, err := g.awaitQuorum(ctx, roster.Ordinals{ordinal}, func(ctx context.Context, _ int) bool { return hasStoppedSigning(ctx) })
	return err
}

// awaitQuorum waits until at least one of the nodes may stop. isOutOfConsensus reports whether a node contributes
// nothing to consensus. Such a node may stop at the first poll, even if no census can be taken.
func (g *Gate) awaitQuorum(
	ctx context.Context, nodes roster.Ordinals, isOutOfConsensus func(context.Context, int) bool,
) (decision quorumDecision, _ error) {
	poll := func(ctx context.Context, _ *step.Pulse) (step.Outcome, error) {
		decision = quorumDecision{decided: time.Now(), refused: Refusals{}}
		needQuorumCheck := slices.DeleteFunc(slices.Clone(nodes), func(ordinal int) bool {
			return g.MayPause(ordinal) || isOutOfConsensus(ctx, ordinal) || control.Disabled("restart-quorum")
		})
		if len(needQuorumCheck) == 0 {
			return step.Done(), nil
		}
		observed, err := g.Decide(ctx, needQuorumCheck...)
		if err == nil {
			decision.refused, decision.signing = g.checkBatch(ctx, observed, needQuorumCheck, len(needQuorumCheck) < len(nodes))
			return step.Outcome{Done: len(decision.refused) < len(nodes), Refusal: decision.refused[needQuorumCheck[0]]}, nil
		}
		if len(needQuorumCheck) == len(nodes) {
			return step.Outcome{}, err
		}
		decision.refused.Add(needQuorumCheck, err)
		return step.Done(), nil
	}
	err := g.s.WaitBlocks(ctx, "a quorum without "+g.Names(nodes), quorumTimeout, g.Patience.ReadyPoll, poll)
	return decision, err
}

// checkBatch returns the nodes that must keep running, and the nodes that sign. Nodes that do not sign stop first,
// and together. A signing node stops alone, because its quorum check assumes that the other nodes run. otherNodesStop
// is true if nodes outside this list stop now.
func (g *Gate) checkBatch(
	ctx context.Context, observed *census.Census, nodes roster.Ordinals, otherNodesStop bool,
) (refused Refusals, signing roster.Ordinals) {
	refused = Refusals{}
	for _, ordinal := range nodes {
		if validator := observed.Get(ordinal); validator != nil && observed.Signs(*validator) && !NeverSigned(observed, ordinal) {
			signing = append(signing, ordinal)
		}
	}
	for _, ordinal := range append(nodes.Without(signing), signing...) {
		err := g.refuseDeletion(ctx, observed, ordinal)
		if err == nil && otherNodesStop && signing.Has(ordinal) {
			err = fault.New(fault.Refused, "%s keeps its pod until the other nodes of its batch sign again", observed.Title(ordinal)).
				Hint("%s", remedy.Status())
		}
		refused.Add(roster.Ordinals{ordinal}, err)
		otherNodesStop = otherNodesStop || err == nil
	}
	return refused, signing
}

// checkQuorumWithout returns why a node's pod must not be deleted now; nil if the chain can continue without the
// node.
func (g *Gate) refuseDeletion(ctx context.Context, observed *census.Census, ordinal int) error {
	// The last commits of a halted chain still show the signatures of nodes that have broken since. Such a node may
	// stop without a quorum check: it has a wrong app hash, or it is being rolled back and has not signed since it
	// started.
	if observed.Halted() {
		g.s.CompareAppHashes(ctx, observed)
		validator := observed.Get(ordinal)
		diverged := validator != nil && validator.Divergence != ""
		if diverged || transition.Of(g.Pending(ordinal)).Returns && NeverSigned(observed, ordinal) {
			return nil
		}
	}
	if t := g.Pending(ordinal); roster.IsFollower(ordinal) && transition.Of(t).ReplacesData {
		return plan.RefuseLongOutage(observed, *observed.Get(ordinal))
	}
	return plan.RefuseRestart(g.s.Network, observed, ordinal)
}

// isOutOfConsensus reports whether the pod that a request stops is gone or not ready, or its node runs without the key that
// the chain expects.
func (g *Gate) idle(ctx context.Context, request Request, ordinal int) bool {
	nodeStates, err := g.s.Workload.List(ctx)
	if err != nil {
		return false
	}
	switch restart, current := g.Pending(ordinal), nodeStates.Each[ordinal]; {
	case !current.Asked || !workload.Ready(current.Pod):
		return true
	case request.ScaleToZero || request.Orders != nil || restart == nil:
		// The request is not for the pod that a transition names.
		return false
	case !Untouched(current, restart) || restart.Side == plan.In:
		// plan.In marks a node that has only a temporary key so far.
		return true
	case restart.Kind != v1alpha1.TransitionRotate || restart.RemoteSigner && network.Entry(g.s.Network, ordinal).RemoteSigner:
		return false
	default: // in a key rotation, the container may have restarted and loaded the new key before the chain accepts it
		node, responds := g.NodesOf(ctx, nil, roster.Ordinals{ordinal})[ordinal]
		return responds && node.Address != restart.ToKey
	}
}

// IsChainPauseAccepted reports whether a user has accepted that block production pauses while a validator restarts.
// The consent also covers the rollback, even in a later run.
func (g *Gate) MayPause(ordinal int) bool {
	t := g.Pending(ordinal)
	return t != nil && t.Pause
}

// HasNotSignedSinceStart reports whether a validator in the consensus set has not signed since its process started.
func NeverSigned(observed *census.Census, ordinal int) bool {
	if observed == nil || control.Disabled("silent-bystander") {
		return false
	}
	validator := observed.Get(ordinal)
	return validator != nil && validator.Member != nil && validator.Pod != nil &&
		(!observed.Proven(validator.Identity.Address, workload.Started(validator.Pod), 1) || observed.Redundant(*validator))
}
