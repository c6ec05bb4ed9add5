package upgrade

import (
	"cmp"
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
)

// preflight checks what would make an upgrade fail at its height: the permission to delete every
// pod, and Secrets with which a restarted validator would not sign.
func preflight(ctx context.Context, s *step.Session, u *workload.Units) error {
	for _, o := range roster.WithoutFollowers(Scope(ctx, s, u)) {
		if pod := u.Each[o].Pod; pod != nil && s.HasRunAccount() {
			if err := s.Workload.MayRestart(ctx, pod); err != nil {
				return err
			}
		}
		if s.Order.SharesSigner(o) {
			if err := admission.RefuseSecondSigner(ctx, s, o); err != nil {
				return err
			}
		}
		if err := checkSecret(ctx, s, o); err != nil {
			return err
		}
	}
	if !s.HasRunAccount() {
		return nil
	}
	return workload.MayStartHeldBack(ctx, s.Clients, u)
}

// checkSecret refuses a bonded validator's Secret that is missing, damaged, or prepared for a handover
// or a rotation.
func checkSecret(ctx context.Context, s *step.Session, ordinal int) error {
	e := network.Entry(s.Network, ordinal)
	if e == nil || e.Transition != nil || chain.Status(e.State) != chain.Bonded {
		return nil
	}
	return compareSecret(ctx, s, ordinal)
}

// compareSecret is checkSecret for any validator with a stake, regardless of a pending transition.
func compareSecret(ctx context.Context, s *step.Session, ordinal int) error {
	e := network.Entry(s.Network, ordinal)
	if e == nil || !chain.Status(e.State).Eligible() {
		return nil
	}
	ks, err := s.Keys(ctx, []int{ordinal})
	switch {
	case apierrors.IsForbidden(err):
		return nil // an upgrade needs no Secret, and the kubelet may be able to read it
	case fault.Is(err, fault.Config):
		return fault.New(fault.Refused, "%s would not sign after the upgrade's restart", s.Order.Title(ordinal)).Wrap(err)
	case err != nil:
		return err
	}
	id, err := s.Adapter.Identity(ks[ordinal])
	if err != nil || id.Address == e.Address && ks[ordinal].Remote == e.RemoteSigner {
		return err
	}
	return fault.New(fault.Refused, "the Secret of %s differs from the key that it signs with, so it would not sign after the upgrade's restart", s.Order.Title(ordinal)).
		Hint("%s, or first run %s or %s", remedy.RestoreKey.As("restore the staked key in the Secret"), remedy.Handover(s.Order.Name(ordinal)),
			remedy.Rotate(s.Order.Name(ordinal)))
}

// refuseStart returns why the gate would give a node no new pod. Such a node must keep its pod template too, because a
// lost pod would otherwise pass the height with the refused key.
func refuseStart(ctx context.Context, s *step.Session, ordinal int) error {
	return admission.Refuse(ctx, admission.Subject{Session: s, Ordinal: ordinal, Purpose: admission.Upgrade, Action: admission.Start})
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
		if !d.needs(o, f.Units.Each[o]) {
			continue
		}
		if err := cmp.Or(checkSecret(ctx, d.s, o), checkScheduling(ctx, d.s, f.Units, o)); fault.Is(err, fault.Refused) {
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
		Hint("make the node schedulable before the height, for example with %s", remedy.Kubectl("uncordon %s", u.Each[ordinal].Pod.Spec.NodeName))
}

// keyHint returns the remedy for validators if one of them lacks its key; otherwise it is empty.
func (d *deployment) keyHint(ctx context.Context, ordinals roster.Ordinals) remedy.Advice {
	for _, o := range ordinals.Without(d.unknown) {
		otherWork := network.Transition(d.s.Network, o) != nil && !d.pending(o)
		if !otherWork && fault.Is(compareSecret(ctx, d.s, o), fault.Refused) {
			return remedy.New("%s of %s, then run: %s", remedy.RestoreKey.As("restore the staked key in the Secret"), d.s.Order.Name(o), remedy.Upgrade())
		}
	}
	return remedy.None
}
