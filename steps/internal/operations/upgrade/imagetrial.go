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

// withImageFailure returns the reason and the message of the condition UpgradeUnprepared. It replaces the given ones if
// an image in spec.upgrades is unusable, unless they report another problem.
func withImageFailure(
	ctx context.Context, s *step.Session, c *census.Census, u *drift.Upgrades, reason string, message remedy.Advice,
) (string, remedy.Advice) {
	if reason == "" || reason == v1alpha1.ReasonCosmovisor {
		if failed := checkDeclaredImages(ctx, s, c, u); !failed.Empty() {
			return v1alpha1.ReasonImageFailed, failed
		}
	}
	return reason, message
}

// checkDeclaredImages tests the images of spec.upgrades in a pod, one at a time and each once. It returns the message for
// an image that has failed. It starts no test while an upgrade is due, because that run pulls its image itself.
func checkDeclaredImages(ctx context.Context, s *step.Session, c *census.Census, u *drift.Upgrades) remedy.Advice {
	earlier := failedImage(s.Network)
	for _, entry := range rollout.FutureUpgrades(s.Network) {
		if entry.Image == "" || slices.Contains(s.Network.Status.TriedImages, entry.Image) {
			continue
		}
		var trial imagepull.Trial
		if c != nil && !u.Due {
			trial = testImage(ctx, s, c.Units, entry)
		}
		switch subject := fmt.Sprintf("image %s of upgrade %q is unusable", entry.Image, entry.Name); {
		case slices.Contains(s.Network.Status.TriedImages, entry.Image):
			continue
		// Keep the first message, because the kubelet alternates between the cause and a back-off message.
		case !trial.Passed && strings.HasPrefix(earlier.String(), subject):
			return earlier
		case trial.Cause != "":
			return remedy.New("%s: %s; publish the image, or correct the entry or the pull secret: %s",
				subject, fault.Clip(trial.Cause, 400), edit.Network(s.Network))
		case trial.Running:
			u.Trying = entry.Image
		}
		return remedy.None
	}
	if !earlier.Empty() && c != nil {
		imagepull.EndTrial(ctx, s, c.Units)
	}
	return remedy.None
}

// testImage starts or polls the test of an entry's image. It only logs a failed request, so that reconcile continues with
// its repairs.
func testImage(ctx context.Context, s *step.Session, u *workload.Units, entry v1alpha1.UpgradeSpec) imagepull.Trial {
	trial, err := imagepull.Try(ctx, s, u, entry.Image)
	if trial.Passed {
		err = recordTried(ctx, s, entry.Image)
	}
	if slices.Contains(s.Network.Status.TriedImages, entry.Image) {
		imagepull.EndTrial(ctx, s, u)
	}
	if err != nil {
		s.Log.Warn("the image of upgrade "+entry.Name+" has not been tried", "error", err)
	}
	return trial
}

// failedImage returns the message about an unusable image that the condition UpgradeUnprepared holds, if any.
func failedImage(n *v1alpha1.ValidatorNetwork) remedy.Advice {
	c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	if c != nil && c.Reason == v1alpha1.ReasonImageFailed {
		return network.Advice(n, c.Message)
	}
	return remedy.None
}

func recordTried(ctx context.Context, s *step.Session, image string) error {
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		var tried []string
		for _, e := range rollout.FutureUpgrades(n) {
			if e.Image == image || slices.Contains(n.Status.TriedImages, e.Image) {
				tried = append(tried, e.Image)
			}
		}
		n.Status.TriedImages = tried
		return true
	})
	if err == nil {
		s.Network = n
	}
	return err
}
