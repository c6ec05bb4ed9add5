package admission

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

// refuseRevision refuses a revision that the workload cannot create, or that cannot run at the chain's height.
func refuseRevision(ctx context.Context, subject Subject) error {
	if subject.Plan.OwnRevision {
		return nil
	}
	err := plan.RefuseRevision(subject.Session.Network, subject.Units, subject.Ordinal, subject.Revision, subject.Plan.NextUpgrade)
	if err != nil {
		return err
	}
	return refuseOlderRevision(ctx, subject.Session, subject.Units, subject.Ordinal, subject.Revision)
}

// refuseOlderRevision refuses a pod template that changes the image and predates the revisions that the last upgrade
// replaced. It compares creation times, because status.upgrades lists only the images that were in use at the upgrade
// height.
func refuseOlderRevision(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, revision string) error {
	unit, upgrades := u.Each[ordinal], s.Network.Status.Upgrades
	deploysTemplate := unit.Old && revision == unit.Template
	if len(upgrades) == 0 || !deploysTemplate {
		return nil
	}
	if unit.Image == workload.NodeContainer(unit.Pod).Image || unit.Image == upgrades[0].Image {
		return nil
	}
	workloadPrefix := func(revision string) string { return revision[:strings.LastIndex(revision, "-")+1] }
	// The workload's first listed revision has run. A later one may only have been pending.
	i := slices.IndexFunc(upgrades[0].PreviousRevisions, func(name string) bool { return workloadPrefix(name) == workloadPrefix(revision) })
	if i < 0 {
		return nil
	}
	replaced, errReplaced := workload.RevisionCreated(ctx, s.ClientsOf(ordinal), upgrades[0].PreviousRevisions[i])
	written, errWritten := workload.RevisionCreated(ctx, s.ClientsOf(ordinal), revision)
	switch err := cmp.Or(errReplaced, errWritten); {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err): // an exception of docs/development/spec/unanswered-checks.md
		return nil
	case err != nil:
		return err
	case !written.Before(replaced):
		return nil
	}
	return fault.New(fault.Refused, "the pod template of %s, with image %s, is older than the one that upgrade %q has replaced",
		u.Order.Title(ordinal), unit.Image, upgrades[0].Name).
		Hint("%s of %s, apply it, and %s; if this image can run above height %d, add an annotation to the pod template",
			remedy.UseCurrentImage.As("put the upgraded image into the manifest"), u.Order.Workload(ordinal), remedy.CommandAgain, upgrades[0].Height)
}
