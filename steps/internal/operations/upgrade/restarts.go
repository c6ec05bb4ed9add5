package upgrade

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
)

// This file runs the safety checks of package restartcheck for the pods of a halted chain. Some checks are skipped,
// because a halted node has less to lose from a restart than a node that is signing.

// RestartsToCheck describes the restarts of an upgrade or a recovery for package restartcheck. bases is the result of
// BaseRevisions. The scheduling check normally protects a working pod from being replaced by a pod that cannot be
// scheduled. It is skipped here, because a halted node does no work even if it keeps its pod.
func RestartsToCheck(
	session *step.Session, states *workload.NodeStates, ordinals roster.Ordinals, image string, bases map[string]string,
) (restarts []restartcheck.Restart) {
	desired := session.DesiredNodes()
	for _, ordinal := range ordinals {
		state := states.ByOrdinal[ordinal]
		nodeRestart := restartcheck.Restart{
			Ordinal: ordinal, Revision: cmp.Or(bases[state.TemplateRevision], state.TemplateRevision), Image: image,
			EditsWorkload: image != "" && state.TemplateImage != image,
			SkippedChecks: []diag.Check{diag.Scheduling, diag.Rollback, diag.ImageDigests},
		}
		if !desired.Has(ordinal) && !roster.IsFollower(ordinal) { // the keys of a removed validator may have been destroyed
			nodeRestart.SkippedChecks = append(nodeRestart.SkippedChecks, diag.References)
		}
		restarts = append(restarts, nodeRestart)
	}
	return restarts
}

// refersToMissingObject reports whether a StatefulSet revision refers to an object, such as a ConfigMap, that no longer
// exists. A halted node then gets the current pod template instead of that revision.
func refersToMissingObject(ctx context.Context, session *step.Session, states *workload.NodeStates, ordinal int, revision string) (bool, error) {
	result, err := session.RestartChecker(states).Check(ctx, diag.References, restartcheck.Restart{Ordinal: ordinal, Revision: revision})
	return result.Severity == diag.Failed && !guardswitch.DisabledByTest("pruned-reference"), err
}

// checkHaltedPodReplaceable returns an error if the pod of a halted node must stay: its data would be lost, or the
// Kubernetes operator that owns it would revert the image. Missing objects and admission errors are not checked,
// because they can still be fixed after the deletion.
func checkHaltedPodReplaceable(ctx context.Context, session *step.Session, states *workload.NodeStates, ordinal int, image string) error {
	nodeRestart := RestartsToCheck(session, states, roster.Ordinals{ordinal}, image, nil)[0]
	nodeRestart.SkippedChecks = append(nodeRestart.SkippedChecks, diag.References, diag.PodCreation)
	err := session.RestartChecker(states).RequireRestartable(ctx, nodeRestart)
	if err == nil {
		return nil
	}
	// The current template fails the checks. If the upgrade would revert it to an earlier revision, check that revision
	// instead.
	nodeRestart.Revision = rollout.NewPlanner(session.Network, states).BaseForImage(ordinal, image)
	if nodeRestart.Revision != "" {
		err = session.RestartChecker(states).RequireRestartable(ctx, nodeRestart)
	}
	return err
}

// requireAnyPodReplaceable returns an error if the chain has halted for an upgrade, and not a single pod may be
// replaced.
func requireAnyPodReplaceable(ctx context.Context, session *step.Session, states *workload.NodeStates, upgradePlan *plan.Plan) (firstRefusal error) {
	beforeHeight := upgradePlan.EstimatedDuration != "" // a plan has a time estimate only before the height
	if beforeHeight || upgradePlan.RollingRestart.Upgrade.SwitchesInPlace {
		return nil
	}
	for _, change := range upgradePlan.Changes {
		o, image := change.Ordinal, upgradePlan.RollingRestart.Upgrade.RequestedImage
		// A Subject without a Plan gets only the checks that still apply on a halted chain.
		subject := precondition.Subject{
			Session: session, Ordinal: o, Purpose: precondition.Upgrade, Action: precondition.Replace,
			NodeStates: states, Revision: cmp.Or(rollout.NewPlanner(session.Network, states).BaseForImage(o, image), states.ByOrdinal[o].TemplateRevision),
		}
		err := cmp.Or(checkHaltedPodReplaceable(ctx, session, states, o, image), precondition.CheckAll(ctx, subject))
		if !fault.HasCode(err, fault.Refused) {
			return nil
		}
		firstRefusal = cmp.Or(firstRefusal, err)
	}
	return firstRefusal
}
