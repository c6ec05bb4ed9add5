package restart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file repairs the connections that restarts have cut. CometBFT resolves its peers' names once,
// at its start. If a DNS cache answers with the address of a peer's previous pod, the node dials that
// address forever, and no other node knows its own new address. Only another restart helps.
//
// A node without a connection to the other validators is "cut off". A restart that only makes a node resolve and
// dial its peers again is a "redial".

const (
	// MaxRedials is how often a run restarts a validator only because its node is cut off or stuck.
	MaxRedials = 2
	// dialTime is how long a node may take to connect. CometBFT delays its first attempt by up to
	// 3 seconds, and the second by up to 8.
	dialTime = 12 * time.Second
	// DNSCacheTime is the 30 seconds for which CoreDNS caches an answer in most clusters, and the time
	// until a new pod has its address.
	DNSCacheTime = 35 * time.Second
)

// reconnector holds the state of a run's redials.
type reconnector struct {
	since   map[types.UID]time.Time // when a pod's node was first seen cut off
	redials map[int]int
	pending roster.Ordinals // restarted only to reconnect, and not proven yet
	active  bool            // at the last check, a repair was due or in progress
}

// FreshAddresses reports whether a DNS cache may still have the previous address of a validator's pod.
// The pods of except do not count.
func FreshAddresses(u *workload.Units, now time.Time, except ...int) bool {
	for o, pod := range u.Pods() {
		if !slices.Contains(except, o) && now.Sub(pod.CreationTimestamp.Time) < DNSCacheTime {
			return true
		}
	}
	return false
}

// Reconnecting reports whether the last call of Reconnect found a cut-off node that it can still repair.
func (g *Runner) Reconnecting() bool { return g.links.active }

// Redialed returns the nodes that this run has restarted only because they were cut off or stuck.
func (g *Runner) Redialed() roster.Ordinals { return slices.Sorted(maps.Keys(g.links.redials)) }

// Reconnect is called on each poll of a wait for restarted validators. It requests the restart of a node that cannot
// vote because it is cut off. The candidates are the nodes in restarted, the nodes that signed before, and on a
// halted chain all nodes. It chooses one node at a time, because nodes that start together do not find each other.
//
// Reconnect works without the chain's state, and returns a note for the progress log. Call ReconnectOthers
// afterwards.
func (g *Runner) Reconnect(ctx context.Context, u *workload.Units, restarted roster.Ordinals, halted bool, then *gate.Effects) (note string) {
	r := &g.links
	r.active = false
	pods := u.Pods()
	maps.DeleteFunc(pods, func(_ int, p *corev1.Pod) bool { return p.DeletionTimestamp != nil })
	var samePoll *census.Census
	if g.Last != nil && g.Last.Units == u {
		samePoll = g.Last
	}
	m := g.s.Mesh(ctx, samePoll, slices.Sorted(maps.Keys(pods)))
	groups := slices.DeleteFunc(g.cutOff(m, halted), func(group roster.Ordinals) bool { return !halted && slices.ContainsFunc(group, g.signsNow) })
	if g.awaitsLastSentry(m, restarted) {
		groups = nil
	}
	r.noteCutOff(u, m, slices.Concat(groups...))
	if len(groups) == 0 || control.Disabled("reconnect") {
		return ""
	}
	// A failing node may be the only link between the groups. A restart on one side of a link restores it, so the
	// largest group is not restarted until that node is fixed.
	if halted && len(groups) > 1 && hasFailingNode(pods, m) {
		groups = groups[:len(groups)-1]
	}
	chosen, group, note := g.chooseRedial(ctx, u, m, groups, g.mayRedial(u, restarted, halted))
	r.active = group != nil
	if !r.active {
		return note
	}
	note = g.s.Order.Name(chosen) + " has no connection to the other validators"
	// The first redial only needs one peer whose address is too old to be stale in a DNS cache.
	known := slices.ContainsFunc(slices.Collect(maps.Keys(m)), func(o int) bool {
		return !group.Has(o) && g.s.Now().Sub(u.Each[o].Pod.CreationTimestamp.Time) >= DNSCacheTime
	})
	switch {
	case time.Since(r.since[u.Each[chosen].Pod.UID]) < dialTime || slices.ContainsFunc(slices.Collect(maps.Keys(r.redials)), r.dialing(u, m)):
		return note + " yet"
	case (r.redials[chosen] > 0 || halted || !known) && FreshAddresses(u, g.s.Now(), chosen):
		return note + ", and is restarted once DNS caches have expired"
	}
	then.Restart = g.redialFor(u, chosen, func() {
		g.s.Event(ctx, network.Warning, "Reconnecting",
			g.s.Order.Name(chosen)+" has no connection to the other validators, and is restarted so that it resolves its peers' names again")
	})
	return note
}

// hasFailingNode reports whether a node keeps crashing, and does not respond.
func hasFailingNode(pods map[int]*corev1.Pod, m mesh.Mesh) bool {
	for o, pod := range pods {
		if _, responds := m[o]; !responds && workload.RestartCount(pod) > 1 {
			return true
		}
	}
	return false
}

// awaitsLastSentry reports whether a restarted sentry does not respond, so that the validators behind it have no peer to dial.
func (g *Runner) awaitsLastSentry(m mesh.Mesh, restarted roster.Ordinals) bool {
	return slices.ContainsFunc(restarted, func(o int) bool {
		_, responds := m[o]
		t := g.Pending(o)
		return roster.IsFollower(o) && !responds && t != nil && (t.Pause || len(t.Dependents) > 0)
	})
}

// mayRedial returns a predicate for the validators that Reconnect may restart. While an unverified pod template
// pauses the chain, its rollback comes before the restart of any other validator.
func (g *Runner) mayRedial(u *workload.Units, restarted roster.Ordinals, halted bool) func(ordinal int) bool {
	if g.causesPause(u, restarted) && g.trial(restarted) != nil {
		return restarted.Has
	}
	return func(o int) bool { return halted || restarted.Has(o) || g.Signing.Has(o) }
}

// signsNow reports whether a recent commit has a validator's vote. That proves a connection, regardless of the peers
// that the nodes report.
func (g *Runner) signsNow(ordinal int) bool {
	if g.Last == nil || time.Since(g.Last.Taken) > gate.DecisionLife {
		return false
	}
	v := g.Last.Get(ordinal)
	if v == nil || g.Last.Redundant(*v) {
		return false
	}
	return g.Last.Streak(v.Identity.Address) > 0 && g.Last.Proven(v.Identity.Address, workload.Started(v.Pod), 1)
}

// dialing returns a predicate for a restarted validator that is still starting or dialing its peers.
func (r *reconnector) dialing(u *workload.Units, m mesh.Mesh) func(ordinal int) bool {
	return func(o int) bool {
		pod := u.Each[o].Pod
		if _, responds := m[o]; !responds {
			return pod == nil || pod.DeletionTimestamp != nil || workload.Trouble(pod) == ""
		}
		since, cutOff := r.since[pod.UID]
		return cutOff && time.Since(since) < dialTime
	}
}

// noteCutOff remembers since when the nodes have been cut off. A failed query does not reset that time:
// only a peer or a new process does.
func (r *reconnector) noteCutOff(u *workload.Units, m mesh.Mesh, ordinals roster.Ordinals) {
	before := r.since
	r.since = map[types.UID]time.Time{}
	for o, pod := range u.Pods() {
		switch since, started := before[pod.UID], workload.Started(pod); {
		case ordinals.Has(o):
			r.since[pod.UID] = cmp.Or(since, time.Now())
		case len(m[o].Peers) == 0 && !started.IsZero() && since.After(started):
			r.since[pod.UID] = since
		}
	}
}

// cutOff returns the groups of nodes that are cut off. On a halted chain it returns none while too
// few nodes respond for a quorum, because no connection would then help.
func (g *Runner) cutOff(m mesh.Mesh, halted bool) []roster.Ordinals {
	power, reachable := map[int]int64{}, quorum.Power{}
	for _, e := range g.s.Network.Status.Roster {
		power[int(e.Ordinal)] = e.Power
	}
	if c := g.Last; c != nil {
		for _, v := range c.Validators {
			power[v.Ordinal] = v.Power()
			if v.Elsewhere() { // it is among the external validators
				power[v.Ordinal] = 0
			}
		}
		external := chain.Set{Members: c.External()}.Power()
		reachable = quorum.Power{Total: external, Live: external}
	}
	responding := g.s.Order.ValidatorsOf(slices.Sorted(maps.Keys(m)))
	for o, p := range power {
		reachable.Total += p
		if responding.Has(o) {
			reachable.Live += p
		}
	}
	if reachable.Total == 0 || halted && !reachable.OK() {
		return nil
	}
	return plan.CutOff(g.s.Order, m, power, reachable.Total)
}

// chooseRedial returns the node to restart next, and its group. If no node can be restarted, the group is nil, and
// the note explains why.
func (g *Runner) chooseRedial(
	ctx context.Context, u *workload.Units, m mesh.Mesh, groups []roster.Ordinals, mayRestart func(int) bool,
) (chosen int, group roster.Ordinals, note string) {
	for attempt := range MaxRedials {
		for _, group := range groups {
			for _, o := range group {
				if !mayRestart(o) || g.links.redials[o] != attempt {
					continue
				}
				if cause := census.DuplicateID(u, m, o); cause != "" && len(m.Stale(o)) >= len(m)-len(group) {
					note = g.s.Order.Name(o) + " is not restarted: " + cause // every node that it could dial would reject it again
				} else if err := g.refuseRedial(ctx, u, o); err != nil {
					note = fmt.Sprintf("%s has no connection to the other validators, and is not restarted: %s", g.s.Order.Name(o), step.Quote(ctx, err))
				} else {
					return o, group, ""
				}
			}
		}
	}
	return 0, nil, note
}

// refuseRedial returns an error if a node's pod cannot be replaced by an identical pod.
func (g *Runner) refuseRedial(ctx context.Context, u *workload.Units, ordinal int) error {
	unit, e, t := u.Each[ordinal], network.Entry(g.s.Network, ordinal), g.Pending(ordinal)
	switch {
	case e == nil && !roster.IsFollower(ordinal) || g.s.Order.WatchOnly(ordinal) || !unit.Asked:
		return fault.New(fault.Refused, "Rollcall does not manage its pod")
	case t != nil && (t.Stalled != "" || transition.Of(t).ReplacesData || gate.Untouched(unit, t)):
		return fault.New(fault.Refused, "its %s is unfinished", transition.Of(t).Noun)
	case !unit.CanCreate(unit.Revision) && !g.editedDuringUpgrade(u, ordinal) || rollout.PodPredates(g.s.Network, unit) != nil:
		return fault.New(fault.Refused, "its next pod would have another revision")
	case u.Unpins(ordinal, unit.Revision):
		return fault.New(fault.Refused, "its StatefulSet would meanwhile give the previous revision to every lost pod")
	}
	return admission.Refuse(ctx, admission.Subject{
		Session: g.s, Ordinal: ordinal, Purpose: admission.Redial, Action: admission.Replace, Units: u, Revision: unit.Revision,
		Intended: cmp.Or(t, g.plainRestart(unit)),
	})
}

// plainRestart returns the status entry (transition) for a node that restarts only to reconnect.
func (g *Runner) plainRestart(unit workload.Unit) *v1alpha1.Transition {
	var height int64
	if g.Last != nil {
		height = g.Last.Height
	}
	return gate.Start(v1alpha1.TransitionRestart, height, unit)
}

// redialRequest asks for a new pod with the same revision. decided is when the node was found unable to vote.
func redialRequest(u *workload.Units, ordinal int, decided time.Time) gate.Request {
	order := gate.Order{Ordinal: ordinal, Pod: u.Each[ordinal].Pod, Revision: u.Each[ordinal].Revision}
	return gate.Request{Purpose: admission.Redial, Orders: []gate.Order{order}, Units: u, Decided: decided}
}

// editedDuringUpgrade reports whether a validator with a pending upgrade has a template that no working pod runs.
// Its StatefulSet creates pods only from the template, so that edit must be reverted before a redial.
func (g *Runner) editedDuringUpgrade(u *workload.Units, ordinal int) bool {
	for _, other := range u.Each {
		if other.Pod != nil && other.Revision == u.Each[ordinal].Template && !workload.CrashLooping(other.Pod) {
			return false
		}
	}
	t := g.Pending(ordinal)
	return t != nil && t.Kind == v1alpha1.TransitionUpgrade
}

// redialFor returns a function that redials a node, based on the current state, and then calls report.
func (g *Runner) redialFor(u *workload.Units, ordinal int, report func()) func(context.Context) error {
	decided := time.Now()
	return func(ctx context.Context) error {
		deleted, err := g.redial(ctx, u, ordinal, decided)
		if deleted {
			report()
		}
		return err
	}
}

// redial restarts a node that cannot vote, and keeps its revision. A pending transition stays pending until the new
// pod signs.
func (g *Runner) redial(ctx context.Context, u *workload.Units, ordinal int, decided time.Time) (deleted bool, _ error) {
	unit, one := u.Each[ordinal], roster.Ordinals{ordinal}
	if !unit.CanCreate(unit.Revision) {
		plans := g.Facts(u).Return(ordinal, unit.Revision)
		if err := g.Apply(ctx, plans); err != nil {
			return false, err
		}
		gate.ReportReverted(ctx, g.s, u, plans)
	}
	if g.Pending(ordinal) == nil {
		if err := g.Begin(ctx, map[int]*v1alpha1.Transition{ordinal: g.plainRestart(unit)}); err != nil {
			return false, err
		}
		g.links.pending = g.links.pending.And(one)
	}
	err := g.Stop(ctx, redialRequest(u, ordinal, decided))
	if errors.Is(err, workload.ErrLate) || gate.RefusalsIn(err) != nil { // the next poll decides again
		dropped, err := g.DropUntouched(ctx, one)
		g.links.pending = g.links.pending.Without(dropped)
		return false, err
	}
	if err != nil {
		return false, err
	}
	if g.links.redials == nil {
		g.links.redials = map[int]int{}
	}
	g.links.redials[ordinal]++
	return true, nil
}

// ReconnectOthers verifies the validators that were restarted only for a redial. It also redials validators that
// were cut off while the chain continued.
func (g *Runner) ReconnectOthers(ctx context.Context) error {
	for {
		if len(g.links.pending) == 0 && g.othersFellSilent() {
			if err := g.awaitRedial(ctx); err != nil {
				return err
			}
		}
		restarted := slices.DeleteFunc(g.links.pending, func(o int) bool { return g.Pending(o) == nil })
		g.links.pending = nil
		if len(restarted) == 0 {
			return nil
		}
		if err := g.proveOrRevert(ctx, restarted, nil); err != nil {
			return err
		}
	}
}

// stallCutOff marks an earlier run's restarts and rollbacks as stalled if their nodes stay cut off after all
// redials, and returns the cause. Otherwise each further run would restart them again, and hold the lock that the
// fix needs.
func (g *Runner) stallCutOff(ctx context.Context, left roster.Ordinals, cause error) error {
	exhausted := len(g.links.since) > 0 && !g.links.active && slices.Contains(slices.Collect(maps.Values(g.links.redials)), MaxRedials)
	if !g.Inherited || !exhausted {
		return cause
	}
	return g.Stall(ctx, slices.DeleteFunc(left.And(g.links.pending), func(o int) bool {
		t := g.Pending(o)
		returned := transition.Of(t).Returns && g.Last != nil && g.Last.Units.Each[o].Revision == t.ToRevision
		return !transition.Plain(t) && !returned
	}), cause)
}

// othersFellSilent reports whether a validator that signed before the restart is missing from the last commit,
// or a follower has lost its peers.
func (g *Runner) othersFellSilent() bool {
	return g.Last != nil && slices.ContainsFunc(g.Signing, func(o int) bool {
		v := g.Last.Get(o)
		if v != nil && v.Follower() {
			return v.Node != nil && v.Node.Peers == 0
		}
		return v != nil && v.Member != nil && (g.Last.Streak(v.Identity.Address) == 0 || g.Last.Redundant(*v))
	})
}

// awaitRedial waits until Reconnect has chosen a validator and restarts it, or finds nothing to repair.
func (g *Runner) awaitRedial(ctx context.Context) error {
	poll := gate.WithEffects(g.s, func(ctx context.Context, then *gate.Effects) (step.Outcome, error) {
		u, err := g.s.Workload.List(ctx)
		if err != nil {
			return step.Outcome{}, err
		}
		note := g.Reconnect(ctx, u, nil, false, then)
		return step.DoneIf(!g.links.active, note), nil
	})
	return g.s.Wait(ctx, "validators that have lost their peers",
		g.StartLimit()+DNSCacheTime+dialTime, time.Second, func(ctx context.Context) (step.Outcome, error) {
			outcome, err := poll(ctx)
			outcome.Done = outcome.Done || len(g.links.pending) > 0
			return outcome, err
		})
}
