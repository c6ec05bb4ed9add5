package gate

import (
	"context"
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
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

// Deadline returns when facts from a time become too old for a deletion; zero for never.
func (g *Gate) Deadline(facts time.Time) time.Time {
	if control.Disabled("outdated-restart") {
		return time.Time{}
	}
	return facts.Add(DecisionLife + g.late)
}

// WasLate reports whether a deletion has missed its deadline, and then allows more time for the next
// one: a cluster that is always this slow must not prevent every restart.
func (g *Gate) WasLate(err error) bool {
	late := errors.Is(err, workload.ErrLate)
	if late {
		g.late += DecisionLife
	}
	return late
}

// Recreate deletes the pods that the validators' transitions replace, if they still exist. It first
// waits until the chain can spare them, and returns fault.Refused if it cannot.
func (g *Gate) Recreate(ctx context.Context, ordinals roster.Ordinals) error {
	return g.WhileSpare(ctx, ordinals, g.NotServing, func(deadline time.Time) error { return g.recreateBefore(ctx, ordinals, deadline) })
}

// ReplaceDecided is Recreate for a batch that was chosen from the latest census. Once that is too old, it
// deletes no pod, and returns workload.ErrLate.
func (g *Gate) ReplaceDecided(ctx context.Context, ordinals roster.Ordinals) error {
	deadline := g.Deadline(g.Last.Taken)
	if g.mayReuseLast() { // the deletion reads the StatefulSet again, and applies only to the pod's UID
		return g.Replace(ctx, g.Last.Units, g.Orders(g.Last.Units, ordinals, deadline)...)
	}
	return g.recreateBefore(ctx, ordinals, deadline)
}

// SkipCheck reports whether the chain loses nothing with a pod, so that no census is needed.
type SkipCheck func(context.Context) bool

// WhileSpare calls stop once the chain can spare each of the validators. stop must have no effect
// from its deadline on, and return workload.ErrLate instead. The checks are then repeated.
func (g *Gate) WhileSpare(ctx context.Context, ordinals roster.Ordinals, skip func(ordinal int) SkipCheck, stop func(deadline time.Time) error) error {
	for {
		oldest := time.Now()
		for _, o := range ordinals {
			if time.Since(g.permits[o]) > DecisionLife/3 {
				if err := g.AwaitSpare(ctx, o, skip(o)); err != nil {
					return err
				}
			}
			if at := g.permits[o]; o == ordinals[0] || at.Before(oldest) {
				oldest = at
			}
			delete(g.permits, o)
		}
		if err := stop(g.Deadline(oldest)); !g.WasLate(err) {
			return err
		}
		g.s.Log.Info("checking again before the restart of " + g.Names(ordinals) + ", which was delayed")
	}
}

// Permit records that facts from a time allow the next deletion of a validator's pod.
func (g *Gate) Permit(ordinal int, facts time.Time) {
	if g.permits == nil {
		g.permits = map[int]time.Time{}
	}
	g.permits[ordinal] = facts
}

// AwaitSpare waits until the chain continues without the validator, or until skip reports that
// the question is moot. A validator that does not sign takes no voting power away.
func (g *Gate) AwaitSpare(ctx context.Context, ordinal int, skip SkipCheck) error {
	var facts time.Time
	err := g.s.WaitBlocks(ctx, "a quorum without "+g.s.Order.Title(ordinal), spareLimit, g.Patience.ReadyPoll, func(ctx context.Context, _ *step.Pulse) (step.Outcome, error) {
		if facts = time.Now(); g.MayPause(ordinal) || skip(ctx) || control.Disabled("restart-quorum") {
			return step.Done(), nil
		}
		c, err := g.Decide(ctx, ordinal)
		if err != nil {
			return step.Outcome{}, err
		}
		return step.DoneUnless(g.refuseDeletion(ctx, c, ordinal)), nil
	})
	if err == nil {
		g.Permit(ordinal, facts)
	}
	return err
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

// NotServing is a SkipCheck: the pod is gone or not ready, or its node runs without the key that
// the chain expects.
func (g *Gate) NotServing(ordinal int) SkipCheck {
	return func(ctx context.Context) bool {
		u, err := g.s.Workload.List(ctx)
		if err != nil {
			return false
		}
		t := g.Pending(ordinal)
		if !Untouched(u.Each[ordinal], t) || !workload.Ready(u.Each[ordinal].Pod) || t.Side == plan.In {
			return true
		}
		if t.Kind != v1alpha1.TransitionRotate || t.RemoteSigner && network.Entry(g.s.Network, ordinal).RemoteSigner {
			return false
		}
		// A container that has restarted since the edit of the Secret signs with the new key already.
		node, responds := g.NodesOf(ctx, nil, roster.Ordinals{ordinal})[ordinal]
		return responds && node.Address != t.ToKey
	}
}

// NotReady is a SkipCheck for the stop of whichever pod a validator has: there is none, or it is not ready.
func (g *Gate) NotReady(ordinal int) SkipCheck {
	return func(ctx context.Context) bool {
		u, err := g.s.Workload.List(ctx)
		return err == nil && !workload.Ready(u.Each[ordinal].Pod)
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
