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

// This file decides when a pod may be stopped: only on facts that are at most DecisionLife old.

// DecisionLife is how long after its checks a pod may be deleted.
const DecisionLife = 15 * time.Second

// spareLimit bounds the wait until the chain can spare a validator.
var spareLimit = step.Limit{Blocks: 10, Floor: time.Minute}

// Decide takes the census for a decision to stop a pod, which includes the nodes' connections.
func (g *Gate) Decide(ctx context.Context, subjects ...int) (*census.Census, error) {
	c, err := g.Census(ctx, subjects...)
	if err == nil {
		g.readConnections(ctx, c)
	}
	return c, err
}

// DecideAfterProof is Decide right after a proof, whose last census it may use.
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
		if v.Member != nil && v.Pod != nil && !c.Redundant(v) && c.Streak(v.Identity.Address) > 0 || v.Follower() && c.Serves(v) {
			g.Signing = append(g.Signing, v.Ordinal)
		}
	}
}

// mayReuseLast reports whether the latest census replaces new requests between clusters. Within one
// cluster, a request is too quick for that to matter.
func (g *Gate) mayReuseLast() bool {
	if !g.s.Order.Spread() || !g.Last.Fresh() {
		return false
	}
	u := g.Last.Units
	return len(u.Unknown()) == 0 && !u.Unobserved() && len(g.Facts(u).Pauses(g.s.WantedNodes())) == 0
}

// spareNodes is the answer of the quorum check for a batch.
type spareNodes struct {
	decided time.Time // the time of its facts
	refused Refusals
	// signing are the nodes that sign, and so lose nothing by waiting.
	signing roster.Ordinals
}

// AwaitSpare waits until the chain would continue without a validator, before a change that silences it without
// stopping its pod. moot reports whether the validator is silent already.
func (g *Gate) AwaitSpare(ctx context.Context, ordinal int, moot func(context.Context) bool) error {
	_, err := g.awaitQuorum(ctx, roster.Ordinals{ordinal}, func(ctx context.Context, _ int) bool { return moot(ctx) })
	return err
}

// awaitQuorum waits until the chain can spare at least one of the nodes. idle reports whether the chain loses
// nothing with a node's pod. Such a node is spared at the first poll, even if no census is possible.
func (g *Gate) awaitQuorum(ctx context.Context, nodes roster.Ordinals, idle func(context.Context, int) bool) (answer spareNodes, _ error) {
	poll := func(ctx context.Context, _ *step.Pulse) (step.Outcome, error) {
		answer = spareNodes{decided: time.Now(), refused: Refusals{}}
		serving := slices.DeleteFunc(slices.Clone(nodes), func(o int) bool {
			return g.MayPause(o) || idle(ctx, o) || control.Disabled("restart-quorum")
		})
		if len(serving) == 0 {
			return step.Done(), nil
		}
		c, err := g.Decide(ctx, serving...)
		if err == nil {
			answer.refused, answer.signing = g.judgeBatch(ctx, c, serving, len(serving) < len(nodes))
			return step.Outcome{Done: len(answer.refused) < len(nodes), Refusal: answer.refused[serving[0]]}, nil
		}
		if len(serving) == len(nodes) {
			return step.Outcome{}, err
		}
		answer.refused.Add(serving, err)
		return step.Done(), nil
	}
	err := g.s.WaitBlocks(ctx, "a quorum without "+g.Names(nodes), spareLimit, g.Patience.ReadyPoll, poll)
	return answer, err
}

// judgeBatch returns the nodes that must keep running. Nodes that do not sign go first, and together. A node that
// signs goes alone, because each answer holds only while the other nodes run. others is true if further nodes stop now.
func (g *Gate) judgeBatch(ctx context.Context, c *census.Census, nodes roster.Ordinals, others bool) (refused Refusals, signing roster.Ordinals) {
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

// refuseDeletion returns why the chain cannot spare the pod of a validator in transition.
func (g *Gate) refuseDeletion(ctx context.Context, c *census.Census, ordinal int) error {
	// The last commits of a halted chain still show the signatures of pods that are gone or of no use.
	if c.Halted() {
		g.s.CompareAppHashes(ctx, c)
		v := c.Get(ordinal)
		if v != nil && v.Divergence != "" || transition.Of(g.Pending(ordinal)).Returns && NeverSigned(c, ordinal) {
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

// MayPause reports whether a user has accepted that blocks pause during a validator's transition. That
// includes its rollback, whichever run carries it out.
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
