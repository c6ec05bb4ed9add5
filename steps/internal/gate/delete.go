package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// deletion is a pod that is about to be deleted.
type deletion struct {
	workload.Replacement
	ordinal int
}

// Delete deletes pods of u whose replacement is on record. No other function deletes a validator's pod.
//
// A plan has run all restart checks. Delete repeats the check of the data, whose loss no later step could
// undo. Of the nodes for which the answer is unknown, one goes first, and the others wait for its return.
func (g *Gate) Delete(ctx context.Context, u *workload.Units, pods []workload.Replacement) error {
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
			if d.ordinal == first {
				ready = append(ready, d.Replacement)
			} else {
				pods = append(pods, d.Replacement)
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
func (g *Gate) sortByData(ctx context.Context, u *workload.Units, pods []workload.Replacement) (ready []workload.Replacement, unknown []deletion, _ error) {
	ordinals := map[types.UID]int{}
	for o, pod := range u.Pods() {
		ordinals[pod.UID] = o
	}
	for _, p := range pods {
		o, listed := ordinals[p.Pod.UID]
		// A resync replaces the data, a rollback returns to it, and a pod that is gone has nothing to lose.
		if t := g.Pending(o); !listed || t != nil && (t.Kind == v1alpha1.TransitionResync || t.Kind == v1alpha1.TransitionRollback) {
			ready = append(ready, p)
			continue
		}
		result, err := g.s.Checks(u).Check(ctx, restartcheck.Data, restartcheck.Restart{Ordinal: o, Revision: p.Revision})
		if err := cmp.Or(err, result.Err()); err != nil {
			return nil, nil, err
		}
		if result.Verdict == restartcheck.Unknown && !control.Disabled("one-node-first") {
			unknown = append(unknown, deletion{p, o})
		} else {
			ready = append(ready, p)
		}
	}
	return ready, unknown, nil
}

// firstToGo returns the node whose return answers whether the data survives. An upgrade or a recovery
// that is repeated risks no second node. Otherwise it is the weakest of the most advanced validators.
func (b *Baselines) firstToGo(u *workload.Units, unknown []deletion) int {
	n := b.g.s.Network
	together := func(o int) bool {
		t := b.g.Pending(o)
		return t != nil && (t.Kind == v1alpha1.TransitionUpgrade || t.Kind == v1alpha1.TransitionRecover)
	}
	if slices.ContainsFunc(unknown, func(d deletion) bool { return together(d.ordinal) }) {
		for _, o := range network.InTransition(n) {
			before := b.g.Pending(o).Before
			again := before != nil && slices.ContainsFunc(unknown, func(d deletion) bool { return d.ordinal == o && !d.Pod.CreationTimestamp.Equal(before.PodCreated) })
			if together(o) && (again || b.awaited(o, u.Each[o])) && !restartcheck.Consents(n, u.Order.Name(o)) {
				return o
			}
		}
	}
	rank := func(d deletion) []int64 {
		t, e := b.g.Pending(d.ordinal), network.Entry(n, d.ordinal)
		if t == nil || t.Before == nil || e.Power == 0 || workload.NodeLost(d.Pod) { // a retired node may have no keys to start with
			return []int64{1}
		}
		return []int64{-t.Before.DataHeight, e.Power}
	}
	return slices.MinFunc(unknown, func(a, b deletion) int { return slices.Compare(rank(a), rank(b)) }).ordinal
}

// returnPoll is short, because the chain is halted meanwhile.
const returnPoll = 250 * time.Millisecond

// awaitReturn waits until a node's new pod has started with its data. resumed is true if the chain has
// produced blocks meanwhile.
func (b *Baselines) awaitReturn(ctx context.Context, ordinal int) (resumed bool, _ error) {
	s, one, pods := b.g.s, roster.Ordinals{ordinal}, NewProof(b.g.s, b.g.Patience)
	name := s.Order.Name(ordinal)
	var failure error
	err := s.WaitBlocks(ctx, "the first restarted node", step.Limit{Floor: b.g.StartLimit()}, returnPoll, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		u, err := s.Workload.List(ctx)
		if err == nil {
			_, err = b.g.StartHeldBack(ctx, u)
		}
		if err != nil {
			return false, "", err
		}
		nodes, unit := b.g.NodesOf(ctx, nil, one), u.Each[ordinal]
		if failure = b.CompareData(ctx, u, nodes, one); failure != nil {
			return true, "", nil //nolint:nilerr // a failure is final, and the wait would retry it
		}
		resumed = pulse.Blocks() > 1
		if pod := unit.Pod; pod != nil && pod.DeletionTimestamp == nil && (b.returned[pod.UID] || nodes[ordinal].Height > 0) {
			return true, "", nil
		}
		failure = cmp.Or(pods.Watch(ctx, u, one), pods.keepsCrashing(ctx, unit.Pod, b.g.Patience.TroubleAfter), restartcheck.Unreachable(unit.Pod, s.Now()))
		return failure != nil, cmp.Or(pods.Trouble(ordinal), name+" to start with its chain data"), nil
	})
	if err = cmp.Or(failure, err); !fault.Is(err, fault.TimedOut) || !b.Remedy(err).Empty() {
		return resumed, err
	}
	kind := v1alpha1.TransitionRestart
	if t := b.g.Pending(ordinal); t != nil {
		kind = t.Kind
	}
	return false, &dataError{
		fault.New(fault.TimedOut, "no further pod was deleted, because %s has not started with its chain data", name).Wrap(err),
		remedy.New("fix the cause, and run %s; to try another node instead, first run: %s", plan.FinishCommand(kind, name), restartcheck.ConsentCommand(s.Network, name)),
	}
}
