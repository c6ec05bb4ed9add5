package upgrade

import (
	"cmp"
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// preflight checks what would make an upgrade fail at its height: the permission to delete every pod, and the safety
// checks for every restart. restarts cover the nodes that should have a pod.
func preflight(ctx context.Context, s *step.Session, u *workload.Units, restarts []restartcheck.Restart) error {
	for _, o := range roster.WithoutFollowers(Scope(ctx, s, u)) {
		unit := u.Each[o]
		if unit.Pod != nil && s.HasRunAccount() {
			if err := s.Workload.MayRestart(ctx, unit.Pod); err != nil {
				return err
			}
		}
		if unit.Asked {
			continue
		}
		// This node is scaled to zero. The upgrade changes only its pod template, from which it may start later.
		subject := admission.Subject{Session: s, Ordinal: o, Purpose: admission.Upgrade, Action: admission.Start, Plan: &admission.Plan{}}
		if err := admission.Refuse(ctx, subject); err != nil {
			return err
		}
	}
	if err := gate.AdmitRestarts(ctx, s, u, admission.Upgrade, restarts, nil); err != nil || !s.HasRunAccount() {
		return err
	}
	return workload.MayStartHeldBack(ctx, s.Clients, u)
}

// refuseStart returns why the safety checks would give a node no new pod. Such a node must keep its pod template
// too, because a recreated pod would otherwise pass the height with the refused key.
func refuseStart(ctx context.Context, s *step.Session, ordinal int) error {
	return admission.Refuse(ctx, admission.Subject{Session: s, Ordinal: ordinal, Purpose: admission.Upgrade, Action: admission.Start})
}

// refusedStartWarnings names the nodes that would keep their pods at the height. They cause only a warning, because
// the chain would stay halted if the other nodes were not upgraded.
func refusedStartWarnings(ctx context.Context, s *step.Session, nodes roster.Ordinals, up *plan.Upgrading) (all []remedy.Advice) {
	if up.Itself {
		return nil
	}
	for _, o := range nodes {
		if err := refuseStart(ctx, s, o); fault.Is(err, fault.Refused) {
			all = append(all, remedy.New("%s would not be upgraded: %s", s.Order.Title(o), step.Advice(err)))
		}
	}
	return all
}

// warnEvery is how often a run that holds the lock checks the Secrets and the Kubernetes nodes again.
const warnEvery = 20 * time.Second

// warnOfObstacles reports a validator that would not sign after its restart, while a user can still act.
// Reconcile checks nothing as long as this run holds the lock.
func (d *deployment) warnOfObstacles(ctx context.Context, f *Facts) {
	if time.Since(d.warnedAt) < warnEvery || f.Head == 0 || f.Head+census.Window > d.record.Height {
		return
	}
	previous := d.warning
	d.warning, d.warnedAt = remedy.None, time.Now()
	ctx, cancel := context.WithTimeout(ctx, warnEvery/4) // the nodes may halt meanwhile
	defer cancel()
	for _, o := range roster.WithoutFollowers(d.scope) {
		if !d.needsNewBinary(o, f.Units.Each[o]) {
			continue
		}
		err := cmp.Or(admission.RefuseUpgradeKey(ctx, d.s, o), checkScheduling(ctx, d.s, f.Units, o))
		if fault.Is(err, fault.Refused) {
			d.warning = remedy.New("%s: %s", Describe(d.record.Name, d.record.Height), step.Advice(err))
			break
		}
	}
	if !d.warning.Empty() && d.warning != previous {
		d.s.Warn(d.warning)
		d.s.Event(ctx, network.Warning, v1alpha1.ConditionUpgradeUnprepared, d.warning.String())
	}
}

// checkScheduling returns a fault.Refused if no Kubernetes node would accept a validator's next pod.
func checkScheduling(ctx context.Context, s *step.Session, u *workload.Units, ordinal int) error {
	r, err := s.Checks(u).Check(ctx, restartcheck.Scheduling, restartcheck.Restart{Ordinal: ordinal, Revision: u.Each[ordinal].Revision})
	if r.Verdict != restartcheck.Refused || workload.NodeLost(u.Each[ordinal].Pod) {
		return err
	}
	return fault.New(fault.Refused, "%s", r.Text()).
		Hint("make the node schedulable before the height, for example with %s",
			remedy.Kubectl("uncordon %s", u.Each[ordinal].Pod.Spec.NodeName))
}

// keyHint returns the advice for the first of the validators whose Secret lacks the staked key. It is empty if there
// is none.
func (d *deployment) keyHint(ctx context.Context, ordinals roster.Ordinals) remedy.Advice {
	for _, o := range ordinals.Without(d.unknown) {
		otherWork := network.Transition(d.s.Network, o) != nil && !d.pending(o)
		if !otherWork && fault.Is(admission.CompareUpgradeKey(ctx, d.s, o), fault.Refused) {
			return remedy.New("%s of %s, then run: %s", remedy.RestoreKey.As("restore the staked key in the Secret"),
				d.s.Order.Name(o), remedy.Upgrade())
		}
	}
	return remedy.None
}
