package handover

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
	judge "github.com/rollcall-dev/rollcall/steps/plan"
	"github.com/rollcall-dev/rollcall/steps/scale"
)

// comeIn is what the new one of two networks does.
func (m *mover) comeIn(ctx context.Context) (step.Result, error) {
	title, name := m.s.Order.Title(m.Ordinal), m.s.Order.Name(m.Ordinal)
	if m.Floor == 0 {
		if err := m.runWithout(ctx); err != nil {
			return step.Result{}, err
		}
		return step.Result{Message: fmt.Sprintf("%s runs with a temporary key and is synced; release the key in the source network (kubectl rollcall handover NAME --out), put it into the Secret, then run in this network: kubectl rollcall handover %s --in --floor N", title, name)}, nil
	}
	// The plan has recorded the transition, together with the key.
	if err := m.gate.GiveKey(ctx, m.Ordinal); err != nil {
		return step.Result{}, err
	}
	return m.awaitSigner(ctx, title+" now signs in this network")
}

// runWithout waits until the node runs with a key of its own, and has caught up.
func (m *mover) runWithout(ctx context.Context) error {
	u, err := m.s.Workload.List(ctx)
	if err != nil {
		return err
	}
	if !u.Each[m.Ordinal].Asked {
		if err := scale.Start(ctx, m.s, m.c.ReleaseTimeout); err != nil {
			return err
		}
	}
	var id chain.Identity
	err = m.s.WaitOn(ctx, m.s.Workload.Changes, "the node with the temporary key to sync", m.c.ReadyTimeout, m.c.ReadyPoll, func(ctx context.Context) (bool, string, error) {
		c, err := m.gate.Census(ctx, m.Ordinal)
		if err != nil {
			return false, "", err
		}
		v := c.Get(m.Ordinal)
		id = v.Identity
		synced, why := c.Synced(v)
		if synced && !workload.Ready(v.Pod) {
			return false, fmt.Sprintf("pod %s to be ready", v.Pod.Name), nil
		}
		return synced, c.Title(m.Ordinal) + " " + why, nil
	})
	if err != nil {
		return err
	}
	r, err := m.s.Adapter.Record(ctx, id)
	if err == nil {
		err = judge.MayArrive(m.s, m.Ordinal, id, r)
	}
	return err
}
