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

// This file checks that the chain keeps its quorum without the nodes that are about to stop.

// DecisionLife is how long after its checks a pod may be deleted.
const DecisionLife = 15 * time.Second

// quorumTimeout bounds the wait until the chain would keep its quorum without a validator.
var quorumTimeout = step.Limit{Blocks: 10, Floor: time.Minute}

// Decide takes the census (a snapshot of the pods and the chain) for a decision to stop a pod. It also reads the
// nodes' peer connections.
func (g *Gate) Decide(ctx context.Context, subjects ...int) (*census.Census, error) {
	c, err := g.Census(ctx, subjects...)
	if err == nil {
		g.readConnections(ctx, c)
	}
	return c, err
}

// DecideAfterProof is like Decide, but may reuse the census with which the previous restart was just verified.
func (g *Gate) DecideAfterProof(ctx context.Context) (*census.Census, error) {
	if !g.mayReuseLast() {
		return g.Decide(ctx)
	}
	g.readConnections(ctx, g.Last)
	return g.Last, nil
}

func (g *Gate) readConnections(ctx context.Context, c *census.Census) {
	g.s.ReadMesh(ctx, c)
	g.Signing = nil
	for _, v := range c.Nodes() {
		runsInSet := v.Member != nil && v.Pod != nil
		signs := runsInSet && !c.Redundant(v) && c.Streak(v.Identity.Address) > 0
		if signs || v.Follower() && c.Serves(v) {
			g.Signing = append(g.Signing, v.Ordinal)
		}
	}
}

// mayReuseLast reports whether the latest census can be reused to save requests between clusters. Within one
// cluster, requests are fast enough to take a new census.
func (g *Gate) mayReuseLast() bool {
	if !g.s.Order.Spread() || !g.Last.Fresh() {
		return false
	}
	u := g.Last.Units
	return len(u.Unknown()) == 0 && !u.Unobserved() && len(g.Facts(u).Pauses(g.s.WantedNodes())) == 0
}

// quorumDecision is the result of the quorum check for a batch of nodes.
type quorumDecision struct {
	decided time.Time // when the check began
	refused Refusals
	// signing are the nodes that sign, and so miss no blocks while they wait.
	signing roster.Ordinals
}

// AwaitSpare waits until the chain would keep its quorum without a validator. It precedes a change that stops the
// validator from signing without stopping its pod. alreadySilent reports whether the validator has stopped signing.
func (g *Gate) AwaitSpare(ctx context.Context, ordinal int, alreadySilent func(context.Context) bool) error {
	_, err := g.awaitQuorum(ctx, roster.Ordinals{ordinal}, func(ctx context.Context, _ int) bool { return alreadySilent(ctx) })
	return err
}

// awaitQuorum waits until at least one of the nodes may stop. idle reports whether a node contributes nothing to
// consensus. Such a node may stop at the first poll, even if no census can be taken.
func (g *Gate) awaitQuorum(
	ctx context.Context, nodes roster.Ordinals, idle func(context.Context, int) bool,
) (answer quorumDecision, _ error) {
	poll := func(ctx context.Context, _ *step.Pulse) (step.Outcome, error) {
		answer = quorumDecision{decided: time.Now(), refused: Refusals{}}
		serving := slices.DeleteFunc(slices.Clone(nodes), func(o int) bool {
			return g.MayPause(o) || idle(ctx, o) || control.Disabled("restart-quorum")
		})
		if len(serving) == 0 {
			return step.Done(), nil
		}
		c, err := g.Decide(ctx, serving...)
		if err == nil {
			answer.refused, answer.signing = g.checkBatch(ctx, c, serving, len(serving) < len(nodes))
			return step.Outcome{Done: len(answer.refused) < len(nodes), Refusal: answer.refused[serving[0]]}, nil
		}
		if len(serving) == len(nodes) {
			return step.Outcome{}, err
		}
		answer.refused.Add(serving, err)
		return step.Done(), nil
	}
	err := g.s.WaitBlocks(ctx, "a quorum without "+g.Names(nodes), quorumTimeout, g.Patience.ReadyPoll, poll)
	return answer, err
}

// checkBatch returns the nodes that must keep running, and the nodes that sign. Nodes that do not sign stop first,
// and together. A signing node stops alone, because its quorum check assumes that the other nodes run. others is
// true if nodes outside this list stop now.
func (g *Gate) checkBatch(ctx context.Context, c *census.Census, nodes roster.Ordinals, others bool) (refused Refusals, signing roster.Ordinals) {
	refused = Refusals{}
	for _, o := range nodes {
		if v := c.Get(o); v != nil && c.Signs(*v) && !NeverSigned(c, o) {
			signing = append(signing, o)
		}
	}
	for _, o := range append(nodes.Without(signing), signing...) {
		err := g.refuseDeletion(ctx, c, o)
		if err == nil && others && signing.Has(o) {
			err = fault.New(fault.Refused, "%s keeps its pod until the other nodes of its batch sign again", c.Title(o)).Hint("%s", remedy.Status())
		}
		refused.Add(roster.Ordinals{o}, err)
		others = others || err == nil
	}
	return refused, signing
}

// refuseDeletion returns why a node's pod must not be deleted now; nil if the chain can do without it.
func (g *Gate) refuseDeletion(ctx context.Context, c *census.Census, ordinal int) error {
	// The last commits of a halted chain still show the signatures of pods that are gone or broken.
	if c.Halted() {
		g.s.CompareAppHashes(ctx, c)
		v := c.Get(ordinal)
		diverged := v != nil && v.Divergence != ""
		if diverged || transition.Of(g.Pending(ordinal)).Returns && NeverSigned(c, ordinal) {
			return nil
		}
	}
	if t := g.Pending(ordinal); roster.IsFollower(ordinal) && transition.Of(t).ReplacesData {
		return plan.RefuseLongOutage(c, *c.Get(ordinal))
	}
	return plan.RefuseRestart(g.s.Network, c, ordinal)
}

// idle reports whether the pod that a request stops is gone or not ready, or its node runs without the key that
// the chain expects.
func (g *Gate) idle(ctx context.Context, r Request, ordinal int) bool {
	u, err := g.s.Workload.List(ctx)
	if err != nil {
		return false
	}
	switch t, unit := g.Pending(ordinal), u.Each[ordinal]; {
	case !unit.Asked || !workload.Ready(unit.Pod):
		return true
	case r.ScaleToZero || r.Orders != nil || t == nil: // the request is not for the pod that a transition names
		return false
	case !Untouched(unit, t) || t.Side == plan.In:
		return true
	case t.Kind != v1alpha1.TransitionRotate || t.RemoteSigner && network.Entry(g.s.Network, ordinal).RemoteSigner:
		return false
	default: // a container that has restarted since the edit of the Secret signs with the new key already
		node, responds := g.NodesOf(ctx, nil, roster.Ordinals{ordinal})[ordinal]
		return responds && node.Address != t.ToKey
	}
}

// MayPause reports whether a user has accepted that block production pauses while a validator restarts. The consent
// also covers the rollback, even in a later run.
func (g *Gate) MayPause(ordinal int) bool {
	t := g.Pending(ordinal)
	return t != nil && t.Pause
}

// NeverSigned reports whether a validator in the consensus set has not signed since its process started.
func NeverSigned(c *census.Census, ordinal int) bool {
	if c == nil || control.Disabled("silent-bystander") {
		return false
	}
	v := c.Get(ordinal)
	return v != nil && v.Member != nil && v.Pod != nil && (!c.Proven(v.Identity.Address, workload.Started(v.Pod), 1) || c.Redundant(*v))
}
