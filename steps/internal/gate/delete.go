package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// Order is the deletion of one pod, and the revision that its successor must have.
type Order struct {
	Ordinal  int
	Pod      *corev1.Pod
	Revision string
	// Deadline is when the facts that permit the deletion are outdated; zero for never.
	Deadline time.Time
	// ByUpgrade is true if the record of a started upgrade demands the deletion. A spare node, or a pod
	// that has got the new binary too early, has no transition.
	ByUpgrade bool
}

// Due reports whether a transition has yet to replace a pod. The successor of a Deployment's lost pod
// counts too, because only the restart gives it the image of a recovery.
func Due(u workload.Unit, t *v1alpha1.Transition) bool {
	staged := workload.DeploymentOf(u.Pod) != "" && u.Next != u.Template
	return Untouched(u, t) || staged && t.Kind == v1alpha1.TransitionRecover && t.ToRevision == u.Template
}

// Orders returns the deletions that the nodes' transitions have yet to make.
func (g *Gate) Orders(u *workload.Units, ordinals roster.Ordinals, deadline time.Time) (orders []Order) {
	for _, o := range ordinals {
		t, unit := g.Pending(o), u.Each[o]
		if !Due(unit, t) {
			continue
		}
		revision := t.ToRevision
		if !transition.Of(t).Trial && (!unit.CanCreate(revision) || u.Unpins(o, revision) && rollout.PodPredates(g.s.Network, unit) != nil) {
			revision = unit.Next // the pod is of no use as it is
		}
		orders = append(orders, Order{Ordinal: o, Pod: unit.Pod, Revision: revision, Deadline: deadline})
	}
	return orders
}

// replacement adds what an order's transition demands of the deletion.
func (g *Gate) replacement(order Order) workload.Replacement {
	r := workload.Replacement{Pod: order.Pod, Revision: order.Revision, Deadline: order.Deadline}
	if t := g.Pending(order.Ordinal); !order.ByUpgrade && t.Pod == string(order.Pod.UID) {
		r.Pin, r.GraceSeconds = network.Migrates(t), g.graceSeconds(order.Pod, t)
	}
	return r
}

// Replace deletes pods of u. No other function restarts a node, and it refuses a deletion that is not on record.
//
// A plan has run all restart checks. Replace repeats the check of the data, whose loss no later step could
// undo. Of the nodes for which the answer is unknown, one goes first, and the others wait for its return.
func (g *Gate) Replace(ctx context.Context, u *workload.Units, pods ...Order) error {
	for _, order := range pods {
		if !order.ByUpgrade && g.Pending(order.Ordinal) == nil {
			return fault.New(fault.Unexpected, "pod %s is not deleted, because no transition records its replacement", order.Pod.Name)
		}
	}
	for {
		ready, unknown, err := g.sortByData(ctx, u, pods)
		if err != nil {
			return err
		}
		if len(unknown) == 0 {
			return g.s.Workload.Recreate(ctx, ready, g.s.Change())
		}
		first := g.Baselines.firstToGo(u, unknown)
		pods = nil
		for _, d := range unknown {
			if d.Ordinal == first {
				ready = append(ready, g.replacement(d))
			} else {
				pods = append(pods, d)
			}
		}
		began := time.Now()
		if err := g.s.Workload.Recreate(ctx, ready, g.s.Change()); err != nil || len(pods) == 0 {
			return err
		}
		resumed, err := g.Baselines.awaitReturn(ctx, first)
		if err != nil {
			return err
		}
		for i := range pods {
			switch deadline := &pods[i].Deadline; {
			case deadline.IsZero():
			case resumed:
				return fault.New(fault.Transient, "the chain has continued since the restart of %s", u.Order.Name(first)).Wrap(workload.ErrLate)
			default: // facts about a halted chain do not age
				*deadline = deadline.Add(time.Since(began))
			}
		}
	}
}

// sortByData separates the pods whose data may not survive, and refuses those whose data would not.
func (g *Gate) sortByData(ctx context.Context, u *workload.Units, pods []Order) (ready []workload.Replacement, unknown []Order, _ error) {
	for _, p := range pods {
		o, now := p.Ordinal, u.Each[p.Ordinal].Pod
		// A resync replaces the data, a rollback returns to it, and a pod that is gone has nothing to lose.
		if t := g.Pending(o); now == nil || now.UID != p.Pod.UID || t != nil && !transition.Of(t).KeepsData() {
			ready = append(ready, g.replacement(p))
			continue
		}
		result, err := g.s.Checks(u).Check(ctx, restartcheck.Data, restartcheck.Restart{Ordinal: o, Revision: p.Revision})
		if err := cmp.Or(err, result.Err()); err != nil {
			return nil, nil, err
		}
		if result.Verdict == restartcheck.Unknown && !control.Disabled("one-node-first") {
			unknown = append(unknown, p)
		} else {
			ready = append(ready, g.replacement(p))
		}
	}
	return ready, unknown, nil
}

// firstToGo returns the node whose return answers whether the data survives. An upgrade or a recovery
// that is repeated risks no second node. Otherwise it is the weakest of the most advanced validators.
func (b *Baselines) firstToGo(u *workload.Units, unknown []Order) int {
	n := b.g.s.Network
	together := func(o int) bool {
		t := b.g.Pending(o)
		return transition.Of(t).AtHalt
	}
	if slices.ContainsFunc(unknown, func(d Order) bool { return together(d.Ordinal) }) {
		for _, o := range network.InTransition(n) {
			before := b.g.Pending(o).Before
			again := before != nil && slices.ContainsFunc(unknown, func(d Order) bool { return d.Ordinal == o && !d.Pod.CreationTimestamp.Equal(before.PodCreated) })
			if together(o) && (again || b.awaited(o, u.Each[o])) && !restartcheck.Consents(n, u.Order.Name(o)) {
				return o
			}
		}
	}
	rank := func(d Order) []int64 {
		t, e := b.g.Pending(d.Ordinal), network.Entry(n, d.Ordinal)
		if t == nil || t.Before == nil || e == nil || e.Power == 0 || workload.NodeLost(d.Pod) { // a retired node may have no keys to start with
			return []int64{1}
		}
		return []int64{-t.Before.DataHeight, e.Power}
	}
	return slices.MinFunc(unknown, func(a, b Order) int { return slices.Compare(rank(a), rank(b)) }).Ordinal
}

// returnPoll is short, because the chain is halted meanwhile.
const returnPoll = 250 * time.Millisecond

// awaitReturn waits until a node's new pod has started with its data. resumed is true if the chain has
// produced blocks meanwhile.
func (b *Baselines) awaitReturn(ctx context.Context, ordinal int) (resumed bool, _ error) {
	s, one, pods := b.g.s, roster.Ordinals{ordinal}, NewProof(b.g.s, b.g.Patience)
	name := s.Order.Name(ordinal)
	err := b.g.Await(ctx, "the first restarted node", step.Limit{Floor: b.g.StartLimit()}, returnPoll, func(ctx context.Context, pulse *step.Pulse, then *Effects) (step.Outcome, error) {
		u, err := s.Workload.List(ctx)
		if err != nil {
			return step.Outcome{}, err
		}
		then.HeldBack = u
		nodes, unit := b.g.NodesOf(ctx, nil, one), u.Each[ordinal]
		if err := b.CompareData(ctx, u, nodes, one); err != nil {
			return b.Outcome(err)
		}
		resumed = pulse.Blocks() > 1
		if pod := unit.Pod; pod != nil && pod.DeletionTimestamp == nil && (b.returned[pod.UID] || nodes[ordinal].Height > 0) {
			return step.Done(), nil
		}
		failure := cmp.Or(pods.Watch(ctx, u, one),
			pods.KeepsCrashing(ctx, unit.Pod, b.g.Patience.TroubleAfter), restartcheck.Unreachable(unit.Pod, s.Now()))
		return step.Outcome{Failure: failure, Waiting: cmp.Or(pods.Trouble(ordinal), name+" to start with its chain data")}, nil
	})
	if !fault.Is(err, fault.TimedOut) || !b.Remedy(err).Empty() {
		return resumed, err
	}
	kind := v1alpha1.TransitionRestart
	if t := b.g.Pending(ordinal); t != nil {
		kind = t.Kind
	}
	return false, &dataError{
		fault.New(fault.TimedOut, "no further pod was deleted, because %s has not started with its chain data", name).Wrap(err),
		remedy.New("%s, and run %s; to try another node instead, first run: %s", remedy.FixNode.As("fix the cause"), plan.FinishCommand(kind, name), restartcheck.ConsentCommand(s.Network, name)),
	}
}
