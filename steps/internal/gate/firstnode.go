package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file restarts a single node first if it is unknown whether chain data survives a restart. A missing volume
// then costs the data of only one node.

// firstToRestart chooses the node whose restart tests whether the data survives. A repeated upgrade or recovery
// chooses the same node as before, so that no second node is put at risk. Otherwise the choice is the validator with
// the highest block, and among those the one with the least voting power.
func (b *Baselines) firstToRestart(u *workload.Units, unknown []Order) int {
	n := b.g.s.Network
	restartsAtHalt := func(o int) bool {
		t := b.g.Pending(o)
		return transition.Of(t).AtHalt
	}
	if slices.ContainsFunc(unknown, func(d Order) bool { return restartsAtHalt(d.Ordinal) }) {
		for _, o := range network.InTransition(n) {
			before := b.g.Pending(o).Before
			alreadyReplaced := before != nil && slices.ContainsFunc(unknown, func(d Order) bool {
				return d.Ordinal == o && !d.Pod.CreationTimestamp.Equal(before.PodCreated)
			})
			if restartsAtHalt(o) &&
				(alreadyReplaced || b.awaitsDataCheck(o, u.Each[o])) &&
				!restartcheck.Consents(n, u.Order.Name(o)) {
				return o
			}
		}
	}
	rank := func(d Order) []int64 {
		t, e := b.g.Pending(d.Ordinal), network.Entry(n, d.Ordinal)
		hasBaseline := t != nil && t.Before != nil
		hasPower := e != nil && e.Power != 0 // a retired node may have no keys to start with
		if !hasBaseline || !hasPower || workload.NodeLost(d.Pod) {
			return []int64{1} // sorts last
		}
		return []int64{-t.Before.DataHeight, e.Power}
	}
	return slices.MinFunc(unknown, func(a, b Order) int { return slices.Compare(rank(a), rank(b)) }).Ordinal
}

// returnPoll is the poll interval of awaitReturn. It is short, because the chain may be halted during the wait.
const returnPoll = 250 * time.Millisecond

// awaitReturn waits until a node's new pod has started with its data. resumed is true if the chain has
// produced blocks meanwhile.
func (b *Baselines) awaitReturn(ctx context.Context, ordinal int) (resumed bool, _ error) {
	s, one, pods := b.g.s, roster.Ordinals{ordinal}, NewProof(b.g.s, b.g.Patience)
	name := s.Order.Name(ordinal)
	err := b.g.Await(ctx, "the first restarted node",
		step.Limit{Floor: b.g.StartLimit()}, returnPoll, func(ctx context.Context, pulse *step.Pulse, then *Effects) (step.Outcome, error) {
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
			if pod := unit.Pod; pod != nil && pod.DeletionTimestamp == nil && (b.keptData[pod.UID] || nodes[ordinal].Height > 0) {
				return step.Done(), nil
			}
			failure := cmp.Or(pods.Watch(ctx, u, one),
				pods.KeepsCrashing(ctx, unit.Pod, b.g.Patience.TroubleAfter), restartcheck.Unreachable(unit.Pod, s.Now()))
			missing := cmp.Or(pods.Trouble(ordinal), name+" to start with its chain data")
			return step.Outcome{Failure: failure, Waiting: missing, Progress: pods.Advances(one)}, nil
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
		remedy.New("%s, and run %s; to try another node instead, first run: %s",
			remedy.FixNode.As("fix the cause"), plan.FinishCommand(kind, name), restartcheck.ConsentCommand(s.Network, name)),
	}
}
