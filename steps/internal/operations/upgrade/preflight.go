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

// This file finds problems with the pods that would make an upgrade fail at its height, while a user can still fix
// them.

// preflight checks the permission to delete every pod, and runs the safety checks for every restart. restarts has one
// element for each node that should have a pod.
func preflight(ctx context.Context, session *step.Session, units *workload.Units, restarts []restartcheck.Restart) error {
	for _, ordinal := range roster.WithoutFollowers(Scope(ctx, session, units)) {
		unit := units.Each[ordinal]
		if unit.Pod != nil && session.HasRunAccount() {
			if err := session.Workload.MayRestart(ctx, unit.Pod); err != nil {
				return err
			}
		}
		if unit.Asked {
			continue
		}
		// This node is scaled to zero. The upgrade changes only its pod template, from which it may start later.
		subject := admission.Subject{Session: session, Ordinal: ordinal, Purpose: admission.Upgrade, Action: admission.Start, Plan: &admission.Plan{}}
		if err := admission.Refuse(ctx, subject); err != nil {
			return err
		}
	}
	if err := gate.AdmitRestarts(ctx, session, units, admission.Upgrade, restarts, nil); err != nil || !session.HasRunAccount() {
		return err
	}
	return workload.MayStartHeldBack(ctx, session.Clients, units)
}

// checkMayStart returns an error if the safety checks forbid a new pod for a node, for example because its Secret holds
// the wrong key. Such a node must keep its old pod template too. Otherwise a recreated pod would pass the height with
// that key.
func refuseStart(ctx context.Context, session *step.Session, ordinal int) error {
	return admission.Refuse(ctx, admission.Subject{Session: session, Ordinal: ordinal, Purpose: admission.Upgrade, Action: admission.Start})
}

// refusedStartWarnings names the nodes that would keep their pods at the height. These nodes cause no error, because
// the chain would stay halted if the other nodes were not upgraded.
func refusedStartWarnings(ctx context.Context, session *step.Session, nodes roster.Ordinals, upgrading *plan.Upgrading) (warnings []remedy.Advice) {
	if upgrading.Itself {
		return nil
	}
	for _, o := range nodes {
		if err := refuseStart(ctx, session, o); fault.Is(err, fault.Refused) {
			warnings = append(warnings, remedy.New("%s would not be upgraded: %s", session.Order.Title(o), step.Advice(err)))
		}
	}
	return warnings
}

// obstacleCheckInterval is how often warnOfObstacles checks the Secrets and the Kubernetes nodes again.
const warnEvery = 20 * time.Second

// warnOfObstacles reports a validator that would not sign after its restart. The upgrade must do this itself while it
// waits for the height, because the periodic reconciliation checks nothing as long as the upgrade holds the network's
// lock.
func (run *deployment) warnOfObstacles(ctx context.Context, observed *Facts) {
	if time.Since(run.warnedAt) < warnEvery || observed.Head == 0 || observed.Head+census.Window > run.record.Height {
		return
	}
	previous := run.warning
	run.warning, run.warnedAt = remedy.None, time.Now()
	ctx, cancel := context.WithTimeout(ctx, warnEvery/4) // keep the check short, because the nodes may halt meanwhile
	defer cancel()
	for _, ordinal := range roster.WithoutFollowers(run.scope) {
		if !run.needsNewBinary(ordinal, observed.Units.Each[ordinal]) {
			continue
		}
		err := cmp.Or(admission.RefuseUpgradeKey(ctx, run.s, ordinal), checkScheduling(ctx, run.s, observed.Units, ordinal))
		if fault.Is(err, fault.Refused) {
			run.warning = remedy.New("%s: %s", Describe(run.record.Name, run.record.Height), step.Advice(err))
			break
		}
	}
	if !run.warning.Empty() && run.warning != previous {
		run.s.Warn(run.warning)
		run.s.Event(ctx, network.Warning, v1alpha1.ConditionUpgradeUnprepared, run.warning.String())
	}
}

// checkScheduling returns a fault.Refused if no Kubernetes node would accept a validator's next pod.
func checkScheduling(ctx context.Context, session *step.Session, units *workload.Units, ordinal int) error {
	result, err := session.Checks(units).Check(ctx, restartcheck.Scheduling,
		restartcheck.Restart{Ordinal: ordinal, Revision: units.Each[ordinal].Revision})
	if result.Verdict != restartcheck.Refused || workload.NodeLost(units.Each[ordinal].Pod) {
		return err
	}
	return fault.New(fault.Refused, "%s", result.Text()).
		Hint("make the node schedulable before the height, for example with %s",
			remedy.Kubectl("uncordon %s", units.Each[ordinal].Pod.Spec.NodeName))
}

// missingKeyAdvice returns the advice for the first of the given validators whose Secret lacks its consensus key. It is
// empty if there is no such validator.
func (run *deployment) keyHint(ctx context.Context, ordinals roster.Ordinals) remedy.Advice {
	for _, o := range ordinals.Without(run.unknown) {
		otherWork := network.Transition(run.s.Network, o) != nil && !run.pending(o)
		if !otherWork && fault.Is(admission.CompareUpgradeKey(ctx, run.s, o), fault.Refused) {
			return remedy.New("%s of %s, then run: %s", remedy.RestoreKey.As("restore the staked key in the Secret"),
				run.s.Order.Name(o), remedy.Upgrade())
		}
	}
	return remedy.None
}
