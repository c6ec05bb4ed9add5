package gate

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// Order requests the deletion of one pod, and specifies the StatefulSet revision of the replacement pod.
type Order struct {
	Ordinal  int
	Pod      *corev1.Pod
	Revision string
}

// Due reports whether a transition (an unfinished restart in the ValidatorNetwork's status) still has to replace the
// node's pod. In a recovery, that includes a pod that a Deployment has recreated in the meantime, because only the
// restart gives it the new image.
func Due(u workload.Unit, t *v1alpha1.Transition) bool {
	staged := workload.DeploymentOf(u.Pod) != "" && u.Next != u.Template
	return Untouched(u, t) || staged && t.Kind == v1alpha1.TransitionRecover && t.ToRevision == u.Template
}

// deletion stops nodes after the caller has checked that the chain keeps its quorum without them.
type deletion struct {
	g       *Gate
	units   *workload.Units
	purpose admission.Purpose
	// deadline is when the checks that permit the deletion expire. The zero value means never.
	deadline time.Time
	recheck  func(context.Context) error // may be nil
}

// dueOrders returns the pod deletions that the nodes' transitions still require.
func (d deletion) dueOrders(nodes roster.Ordinals) (orders []Order) {
	for _, o := range nodes {
		t, unit := d.g.Pending(o), d.units.Each[o]
		if !Due(unit, t) {
			continue
		}
		revision := t.ToRevision
		undoesUpgrade := d.units.Unpins(o, revision) && rollout.PodPredates(d.g.s.Network, unit) != nil
		if !transition.Of(t).Trial && (!unit.CanCreate(revision) || undoesUpgrade) {
			revision = unit.Next // the recorded revision cannot be used any more
		}
		orders = append(orders, Order{Ordinal: o, Pod: unit.Pod, Revision: revision})
	}
	return orders
}

// replacement converts an order into a pod replacement, with the revision pinning and the grace period that the
// node's transition requires. An upgrade ignores the transition, which stays pending.
func (d deletion) replacement(order Order) workload.Replacement {
	r := workload.Replacement{
		Pod: order.Pod, Revision: order.Revision,
		Deadline: d.deadline, Recheck: d.recheck, Surplus: d.purpose == admission.Surplus,
	}
	if t := d.g.Pending(order.Ordinal); t != nil && t.Pod == string(order.Pod.UID) && d.purpose != admission.Upgrade {
		r.Pin, r.GraceSeconds = network.Migrates(t), d.g.graceSeconds(order.Pod, t)
	}
	return r
}

// replace deletes the pods that pass the checks. If it is unknown whether the chain data of some nodes survives a
// restart, only one of those is restarted first. The others are checked again after it has started.
func (d deletion) replace(ctx context.Context, orders []Order, refused Refusals) error {
	for {
		ready, unknown := d.admit(ctx, orders, refused)
		var first int
		if len(unknown) > 0 {
			first = d.g.Baselines.firstToRestart(d.units, unknown)
		}
		orders = nil
		for _, order := range unknown {
			if order.Ordinal == first {
				ready = append(ready, d.replacement(order))
			} else {
				orders = append(orders, order)
			}
		}
		began := time.Now()
		if err := d.g.s.Workload.Recreate(ctx, ready, d.g.s.Change()); err != nil || len(orders) == 0 {
			return err
		}
		switch resumed, err := d.g.Baselines.awaitReturn(ctx, first); {
		case err != nil:
			return err
		case d.deadline.IsZero():
		case resumed:
			return fault.New(fault.Transient, "the chain has continued since the restart of %s", d.units.Order.Name(first)).Wrap(workload.ErrLate)
		default: // the checks stay valid while the chain is halted
			d.deadline = d.deadline.Add(time.Since(began))
		}
	}
}

// admit runs the checks before a stop. It returns the pods that can be deleted now, and separately those whose data
// may not survive. It adds the nodes that fail a check to refused.
func (d deletion) admit(ctx context.Context, orders []Order, refused Refusals) (ready []workload.Replacement, unknown []Order) {
	for _, order := range orders {
		o := order.Ordinal
		x := admission.Subject{Session: d.g.s, Ordinal: o, Purpose: d.purpose, Action: admission.Replace, Units: d.units, Revision: order.Revision}
		if err := admission.Refuse(ctx, x); err != nil {
			refused[o] = err
			continue
		}
		gone := d.units.Each[o].Pod == nil || d.units.Each[o].Pod.UID != order.Pod.UID
		data, err := admission.CheckData(ctx, x)
		survivalKnown := err == nil && data.Verdict != restartcheck.Unknown
		if gone || survivalKnown || control.Disabled("one-node-first") {
			ready = append(ready, d.replacement(order))
		} else {
			unknown = append(unknown, order)
		}
	}
	return ready, unknown
}

// scaleToZero stops the workloads of the nodes that pass the checks.
func (d deletion) scaleToZero(ctx context.Context, nodes roster.Ordinals, refused Refusals) error {
	s := d.g.s
	for _, o := range nodes {
		if !d.units.Each[o].Asked {
			continue
		}
		// A scale-down gives a pod its whole grace period, during which the validator could be jailed. Such a pod is first
		// deleted with a shorter grace period.
		shortGrace := slices.DeleteFunc(d.dueOrders(roster.Ordinals{o}), func(order Order) bool {
			return d.replacement(order).GraceSeconds == 0 || order.Revision != d.units.Each[o].Next
		})
		if err := d.replace(ctx, shortGrace, refused); err != nil {
			return err
		}
		refused.Add(roster.Ordinals{o}, admit(ctx, s, d.purpose, admission.Stop, o))
		if refused[o] != nil {
			continue
		}
		if !d.deadline.IsZero() && time.Now().After(d.deadline) {
			return workload.ErrLate
		}
		s.Log.Info("stopping " + Locate(s, o))
		if err := s.Workload.SetRunning(ctx, o, false, s.Change()); err != nil {
			return err
		}
	}
	return nil
}

// Locate names a node, with its cluster if the network has several.
func Locate(s *step.Session, ordinal int) string {
	if !s.Order.Spread() {
		return s.Order.Name(ordinal)
	}
	return s.Order.Name(ordinal) + " in cluster " + s.Order.Cluster(ordinal)
}
