package precondition

import (
	"cmp"
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkRevision returns an error if the workload cannot create a pod from subject.Revision, a revision of its pod
// template, or if that revision cannot run at the chain's height.
func checkRevision(ctx context.Context, subject Subject) error {
	if subject.Plan.RevisionChecked {
		return nil
	}
	err := plan.CheckRevision(subject.Session.Network, subject.NodeStates, subject.Ordinal, subject.Revision, subject.Plan.NextUpgrade)
	if err != nil {
		return err
	}
	return checkRevisionNotBeforeUpgrade(ctx, subject.Session, subject.NodeStates, subject.Ordinal, subject.Revision)
}

// checkRevisionNotBeforeUpgrade returns an error if a pod template would bring back an image from before the last chain
// upgrade, as when an old manifest is applied again. The pod template counts as outdated if it changes the image, and
// its revision was created before the revision that the upgrade replaced.
//
// Comparing image names would not be enough. Suppose that the nodes ran v1.0, then v1.1, and the upgrade replaced v1.1
// with v2. status.upgrades lists only v1.1 as the previous image, so a manifest with v1.0 would pass.
func checkRevisionNotBeforeUpgrade(ctx context.Context, s *step.Session, workloads *workload.NodeStates, ordinal int, revision string) error {
	state, upgrades := workloads.ByOrdinal[ordinal], s.Network.Status.Upgrades
	deploysTemplate := state.IsOutdated && revision == state.TemplateRevision
	if len(upgrades) == 0 || !deploysTemplate {
		return nil
	}
	if state.TemplateImage == workload.NodeContainer(state.Pod).Image || state.TemplateImage == upgrades[0].Image {
		return nil
	}
	// A revision is named WORKLOAD-HASH. upgrades[0] is the latest upgrade.
	workloadPrefix := func(revision string) string { return revision[:strings.LastIndex(revision, "-")+1] }
	// The upgrade can list several previous revisions of this workload. Use the first, which a pod has actually run.
	// The others might never have been deployed.
	i := slices.IndexFunc(upgrades[0].PreviousRevisions, func(name string) bool { return workloadPrefix(name) == workloadPrefix(revision) })
	if i < 0 {
		return nil
	}
	replacedCreatedAt, errReplaced := workload.RevisionCreated(ctx, s.ClientsOf(ordinal), upgrades[0].PreviousRevisions[i])
	templateCreatedAt, errTemplate := workload.RevisionCreated(ctx, s.ClientsOf(ordinal), revision)
	switch err := cmp.Or(errReplaced, errTemplate); {
	// The check passes if a revision cannot be read. docs/development/spec/unanswered-checks.md explains why.
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err):
		return nil
	case err != nil:
		return err
	case !templateCreatedAt.Before(replacedCreatedAt):
		return nil
	}
	return fault.New(fault.Refused, "the pod template of %s, with image %s, is older than the one that upgrade %q has replaced",
		workloads.Layout.DisplayName(ordinal), state.TemplateImage, upgrades[0].Name).
		WithAdvice("%s of %s, apply it, and %s; if this image can run above height %d, add an annotation to the pod template",
			remedy.UseCurrentImage.WithText("put the upgraded image into the manifest"), workloads.Layout.Workload(ordinal),
			remedy.RunCommandAgain, upgrades[0].Height)
}
