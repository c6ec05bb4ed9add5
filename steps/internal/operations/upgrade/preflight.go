package upgrade

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file finds problems with the pods that would make an upgrade fail at its height, while a user can still fix
// them.

// preflight checks the permission to delete every validator's pod, and runs the safety checks for every restart.
// restarts has one element for each validator's node that should have a pod.
func preflight(ctx context.Context, session *step.Session, states *workload.NodeStates, restarts []restartcheck.Restart) error {
	for _, ordinal := range roster.WithoutFollowers(NodesToUpgrade(ctx, session, states)) {
		state := states.ByOrdinal[ordinal]
		if state.Pod != nil && session.HasRunPermissions() {
			if err := session.Workload.DryRunRestart(ctx, state.Pod); err != nil {
				return err
			}
		}
		if state.ExpectsPod {
			continue
		}
		// This node is scaled to zero. The upgrade changes only its pod template, from which it may start later.
		subject := precondition.Subject{
			Session: session, Ordinal: ordinal, Purpose: precondition.Upgrade, Action: precondition.Start, Plan: &precondition.Plan{},
		}
		if err := precondition.CheckAll(ctx, subject); err != nil {
			return err
		}
	}
	if err := gate.CheckPlannedRestarts(ctx, session, states, precondition.Upgrade, restarts, nil); err != nil || !session.HasRunPermissions() {
		return err
	}
	return workload.DryRunCreateBlockedPods(ctx, session.Clients, states)
}

// checkStartAllowed returns an error if the safety checks forbid a new pod for a node, for example because its Secret
// holds the wrong key.
//
// A node that fails these checks must keep its old pod template too. Suppose that the template got the new image, and
// the pod was evicted later. Kubernetes would create a pod with the new binary and the wrong key, and that node would
// run on above the upgrade's height. With the old template, a recreated pod halts at the height again.
func checkStartAllowed(ctx context.Context, session *step.Session, ordinal int) error {
	return precondition.CheckAll(ctx, precondition.Subject{Session: session, Ordinal: ordinal, Purpose: precondition.Upgrade, Action: precondition.Start})
}

// refusedStartWarnings names the nodes that would keep their pods at the height. These nodes cause no error, because
// the chain would stay halted if the other nodes were not upgraded.
func refusedStartWarnings(ctx context.Context, session *step.Session, nodes roster.Ordinals, upgrading *plan.Upgrade) (warnings []remedy.Advice) {
	if upgrading.SwitchesInPlace {
		return nil
	}
	for _, o := range nodes {
		if err := checkStartAllowed(ctx, session, o); fault.HasCode(err, fault.Refused) {
			warnings = append(warnings, remedy.New("%s would not be upgraded: %s", session.Layout.DisplayName(o), step.ErrorAdvice(err)))
		}
	}
	return warnings
}

// obstacleCheckInterval is how often warnOfObstacles checks the Secrets and the Kubernetes nodes again.
const obstacleCheckInterval = 20 * time.Second

// warnOfObstacles reports a validator that would not sign after its restart. The upgrade must do this itself while it
// waits for the height, because the periodic reconciliation checks nothing as long as the upgrade holds the network's
// lock.
func (run *upgradeRun) warnOfObstacles(ctx context.Context, observed *Observation) {
	if time.Since(run.obstaclesCheckedAt) < obstacleCheckInterval || observed.Head == 0 || observed.Head+census.CommitWindow > run.record.Height {
		return
	}
	previous := run.lastWarning
	run.lastWarning, run.obstaclesCheckedAt = remedy.None, time.Now()
	ctx, cancel := context.WithTimeout(ctx, obstacleCheckInterval/4) // keep the check short, because the nodes may halt meanwhile
	defer cancel()
	for _, ordinal := range roster.WithoutFollowers(run.targetNodes) {
		if !run.needsNewBinary(ordinal, observed.NodeStates.ByOrdinal[ordinal]) {
			continue
		}
		err := cmp.Or(precondition.CheckKeyForUpgrade(ctx, run.session, ordinal), checkScheduling(ctx, run.session, observed.NodeStates, ordinal))
		if fault.HasCode(err, fault.Refused) {
			run.lastWarning = remedy.New("%s: %s", Describe(run.record.Name, run.record.Height), step.ErrorAdvice(err))
			break
		}
	}
	if !run.lastWarning.IsEmpty() && run.lastWarning != previous {
		run.session.Warn(run.lastWarning)
		run.session.RecordEvent(ctx, network.EventWarning, v1alpha1.ConditionUpgradeUnprepared, run.lastWarning.String())
	}
}

// checkScheduling returns a fault.Refused if no Kubernetes node would accept a validator's next pod.
func checkScheduling(ctx context.Context, session *step.Session, states *workload.NodeStates, ordinal int) error {
	result, err := session.RestartChecker(states).Check(ctx, diag.Scheduling,
		restartcheck.Restart{Ordinal: ordinal, Revision: states.ByOrdinal[ordinal].PodRevision})
	if result.Severity != diag.Failed || workload.IsKubernetesNodeLost(states.ByOrdinal[ordinal].Pod) {
		return err
	}
	return fault.New(fault.Refused, "%s", result.Text()).
		WithAdvice("make the node schedulable before the height, for example with %s",
			remedy.Kubectl("uncordon %s", states.ByOrdinal[ordinal].Pod.Spec.NodeName).InCluster(states.ByOrdinal[ordinal].Cluster))
}

// missingKeyAdvice returns the advice for the first of the given validators whose Secret lacks its consensus key, or
// holds the private key of its remote signer. It is empty if there is no such validator.
func (run *upgradeRun) missingKeyAdvice(ctx context.Context, ordinals roster.Ordinals) remedy.Advice {
	for _, o := range ordinals.Without(run.unreachableClusterNodes) {
		otherWork := network.TransitionOf(run.session.Network, o) != nil && !run.hasUpgradeTransition(o)
		if otherWork {
			continue
		}
		err := precondition.CheckStakedKeyForUpgrade(ctx, run.session, o)
		if !fault.HasCode(err, fault.Refused) {
			continue
		}
		fix := remedy.RestoreKey.WithText("restore the staked key in the Secret")
		if errors.Is(err, precondition.ErrRemoteSignerKeyInSecret) {
			fix = remedy.RemovePrivateKey.WithText("replace the private key with its public key in the Secret")
		}
		return remedy.New("%s of %s, then run: %s", fix, run.session.Layout.Name(o), remedy.Upgrade())
	}
	return remedy.None
}
