package handover

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
)

// arrive executes the destination network's part of a handover between two networks. It has two stages. Without a
// minimum signing height (Floor), the node syncs with a temporary key. With that height, it restarts with the real
// key.
func (m *mover) arrive(ctx context.Context) (step.Result, error) {
	title, name := m.s.Order.Title(m.Ordinal), m.s.Order.Name(m.Ordinal)
	if m.Floor == 0 {
		if err := m.runWithTemporaryKey(ctx); err != nil {
			return step.Result{}, err
		}
		return step.Advising(remedy.New("%s runs with a temporary key and is synced; release the key in the source network (%s), put it into the Secret, then run in this network: %s",
			title, remedy.Handover("NAME").With(operation.ParamSide, "out").Elsewhere(), remedy.Handover(name).With(operation.ParamSide,
				"in").With(operation.ParamFloor, "N"))), nil
	}
	// The plan has already recorded the pending handover and the key in the status.
	if m.s.Order.Named() { // if the key is returning, reconcile may have stopped this node
		if err := gate.StartNode(ctx, m.s, admission.Move, m.Ordinal); err != nil {
			return step.Result{}, err
		}
	}
	if err := m.giveKey(ctx, m.Ordinal); err != nil {
		return step.Result{}, err
	}
	return m.awaitSigner(ctx, title+" now signs in this network")
}

// runWithTemporaryKey waits until the node runs with a temporary key, and has caught up.
func (m *mover) runWithTemporaryKey(ctx context.Context) error {
	u, err := m.s.Workload.List(ctx)
	if err != nil {
		return err
	}
	if !u.Each[m.Ordinal].Asked {
		if err := membership.StartPods(ctx, m.s, m.release); err != nil {
			return err
		}
	}
	var id chain.Identity
	pods := gate.NewProof(m.s, m.Patience)
	err = m.s.WaitOn(ctx, m.s.Workload.Changes, "the node with the temporary key to sync",
		m.StartLimit(), m.Patience.ReadyPoll, func(ctx context.Context) (step.Outcome, error) {
			c, err := m.Census(ctx, m.Ordinal)
			if err != nil {
				return step.Outcome{}, err
			}
			v := c.Get(m.Ordinal)
			id = v.Identity
			nodes := roster.Ordinals{m.Ordinal}
			if stuck := pods.Watch(ctx, c.Units, nodes); stuck != nil {
				return step.Failed(stuck), nil
			}
			synced, why := c.Synced(v)
			if synced && !workload.Ready(v.Pod) {
				return step.Waitingf("pod %s to be ready", v.Pod.Name).WithProgress(pods.Advances(nodes)), nil
			}
			return step.DoneIf(synced, cmp.Or(pods.Trouble(m.Ordinal), c.Title(m.Ordinal)+" "+why)).WithProgress(pods.Advances(nodes)), nil
		})
	if fault.Is(err, fault.TimedOut) && pods.Trouble(m.Ordinal) != "" {
		return fault.New(fault.TimedOut, "the node of %s does not start with the temporary key", m.s.Order.Title(m.Ordinal)).
			Because("%s", pods.Trouble(m.Ordinal)).
			Hint("%s, and deploy it before you repeat this command: %s",
				remedy.FixTemplate.As("fix the pod template"), remedy.Roll(m.s.Order.Name(m.Ordinal)))
	}
	if err != nil {
		return err
	}
	r, err := m.s.Adapter.Record(ctx, id)
	if err == nil {
		err = admitArrival(ctx, m.s, m.Ordinal, id, r)
	}
	return err
}
