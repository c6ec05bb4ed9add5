package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// This file tests the images in spec.upgrades in a helper pod, long before their upgrade. It is part of the periodic
// reconciliation, and reports an unusable image in the ValidatorNetwork's condition UpgradeUnprepared.
//
// An image that passes the test is added to status.triedImages. Despite its name, that list has only images that have
// passed. An image that has failed is not listed, so its test continues.

// withImageFailure advances the image tests, and returns the reason and the message for the condition UpgradeUnprepared.
// The arguments reason and message are the result of the caller's other checks. The condition can report only one
// finding, so the first of these is returned:
//  1. A problem that the other checks have found. No image is tested in that case.
//  2. An image that has failed its test.
//  3. The caller's reminder about Cosmovisor (ReasonCosmovisor), or its empty reason.
func withImageFailure(
	ctx context.Context, session *step.Session, snapshot *census.Census, upgrades *drift.Upgrades, reason string, message remedy.Advice,
) (string, remedy.Advice) {
	if reason == "" || reason == v1alpha1.ReasonCosmovisor {
		if failure := checkDeclaredImages(ctx, session, snapshot, upgrades); !failure.IsEmpty() {
			return v1alpha1.ReasonImageFailed, failure
		}
	}
	return reason, message
}

// checkDeclaredImages tests the images of spec.upgrades that have not passed yet, one at a time. It returns the message
// for an image that has failed. It starts no test while an upgrade is due, because the upgrade pulls its image itself.
func checkDeclaredImages(ctx context.Context, session *step.Session, snapshot *census.Census, upgrades *drift.Upgrades) remedy.Advice {
	const maxCauseLength = 400
	previousFailure := imageFailureMessage(session.Network)
	for _, entry := range rollout.FutureUpgrades(session.Network) {
		if entry.Image == "" || slices.Contains(session.Network.Status.TriedImages, entry.Image) {
			continue
		}
		var test imagepull.ImageTest
		if snapshot != nil && !upgrades.IsDue {
			test = testImage(ctx, session, snapshot.NodeStates, entry)
		}
		switch subject := fmt.Sprintf("image %s of upgrade %q is unusable", entry.Image, entry.Name); {
		case slices.Contains(session.Network.Status.TriedImages, entry.Image): // the test has just passed
			continue
		// Keep the first message, because the kubelet alternates between the cause and a back-off message.
		case !test.Passed && strings.HasPrefix(previousFailure.String(), subject):
			return previousFailure
		case test.Cause != "":
			return remedy.New("%s: %s; publish the image, or correct the entry or the pull secret: %s",
				subject, fault.Truncate(test.Cause, maxCauseLength), edit.Network(session.Network))
		case test.Running:
			upgrades.ImageUnderTest = entry.Image
		}
		return remedy.None
	}
	if !previousFailure.IsEmpty() && snapshot != nil {
		imagepull.EndImageTest(ctx, session, snapshot.NodeStates)
	}
	return remedy.None
}

// testImage starts or polls the test of an entry's image. A failed request is only logged, so that the reconciliation
// continues with its other work.
func testImage(ctx context.Context, session *step.Session, states *workload.NodeStates, entry v1alpha1.UpgradeSpec) imagepull.ImageTest {
	test, err := imagepull.PollImageTest(ctx, session, states, entry.Image)
	if test.Passed {
		err = recordTestedImage(ctx, session, entry.Image)
	}
	if slices.Contains(session.Network.Status.TriedImages, entry.Image) {
		imagepull.EndImageTest(ctx, session, states)
	}
	if err != nil {
		session.Log.Warn("the image of upgrade "+entry.Name+" has not been tried", "error", err)
	}
	return test
}

// imageFailureMessage returns the message about an unusable image that the condition UpgradeUnprepared holds, if any.
func imageFailureMessage(vnet *v1alpha1.ValidatorNetwork) remedy.Advice {
	condition := meta.FindStatusCondition(vnet.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	if condition != nil && condition.Reason == v1alpha1.ReasonImageFailed {
		return network.AdviceFromMessage(vnet, condition.Message)
	}
	return remedy.None
}

// recordTestedImage adds an image that has passed its test to status.triedImages. It also removes the images that no
// future upgrade uses.
func recordTestedImage(ctx context.Context, session *step.Session, image string) error {
	// Token is the lock's fencing token, which rises with each acquisition. This write reuses the latest recorded token.
	vnet, err := session.Store.UpdateStatus(ctx, max(session.Network.Status.Token, session.Network.Spec.Token),
		func(vnet *v1alpha1.ValidatorNetwork) bool {
			var passed []string
			for _, entry := range rollout.FutureUpgrades(vnet) {
				if entry.Image == image || slices.Contains(vnet.Status.TriedImages, entry.Image) {
					passed = append(passed, entry.Image)
				}
			}
			vnet.Status.TriedImages = passed
			return true
		})
	if err == nil {
		session.Network = vnet
	}
	return err
}
