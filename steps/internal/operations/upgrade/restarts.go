package upgrade

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
)

// This file runs the safety checks of package restartcheck for the pods of a halted chain. Some checks are skipped,
// because a halted node has less to lose from a restart than a node that is signing.

// checkHaltedPodReplaceable returns an error if the pod of a halted node must stay: its data would be lost, or the
// Kubernetes operator that owns it would revert the image. Missing objects and admission errors are not checked,
// because they can still be fixed after the deletion.
func checkHaltedPodReplaceable(ctx context.Context, session *step.Session, states *workload.NodeStates, ordinal int, image string) error {
	nodeRestart := haltrestart.RestartsToCheck(session, states, roster.Ordinals{ordinal}, image, nil)[0]
	nodeRestart.SkippedChecks = append(nodeRestart.SkippedChecks, diag.References, diag.PeerServices, diag.PodCreation)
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
	beforeHeight := upgradePlan.EstimatedDuration != ""                                      // a plan has a time estimate only before the height
	mayRetryOthers := !session.Common.Resume && len(nodesBeingUpgraded(session.Network)) > 0 // a user may have fixed what they lack
	if beforeHeight || mayRetryOthers || upgradePlan.RollingRestart.Upgrade.SwitchesInPlace {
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
