package workload

import (
	"cmp"
	"context"
	"maps"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the annotations that Rollcall sets on a StatefulSet that Flux or Argo CD applies. Rollcall's admission
// policy reads them to reject unsafe changes by those tools, and the tools' health checks read them too.

const (
	// HoldAnnotation makes the admission policy reject the GitOps tool's changes of the spec. Rollcall sets it in the
	// same patch as the change that it protects.
	HoldAnnotation = "rollcall.dev/hold"

	// These annotations store the fields ScaledBy, OutdatedImages and ReportedRevision of GitOpsAnnotations.
	scaledByAnnotation = "rollcall.dev/scaled-by"
	outdatedAnnotation = "rollcall.dev/outdated-images"
	reportedAnnotation = "rollcall.dev/reported-revision"

	// plainHold is the value of HoldAnnotation unless a rollback has set it. After a rollback, the value is the
	// replaced revision.
	plainHold = "true"
)

// GitOpsAnnotations are the values of Rollcall's GitOps annotations on a StatefulSet.
type GitOpsAnnotations struct {
	// Hold is the value of HoldAnnotation; empty if the GitOps tool may change the spec.
	Hold string
	// ScaledBy is the name of the ValidatorNetwork whose validator count determines the replicas.
	ScaledBy string
	// OutdatedImages lists the images from before the last chain upgrade, separated by commas. They must not return to
	// the pod template.
	OutdatedImages string
	// ReportedRevision is the revision of a pod template that Rollcall has seen, but will not deploy automatically. The
	// ValidatorNetwork's conditions report why not.
	ReportedRevision string
}

// RolledBackRevision returns the revision that the GitOps tool had applied before Rollcall rolled it back; empty
// if there was no rollback.
func (m GitOpsAnnotations) RolledBackRevision() string {
	if m.Hold == plainHold {
		return ""
	}
	return m.Hold
}

// GitOpsState describes a StatefulSet that Flux or Argo CD applies; it is zero for any other workload.
type GitOpsState struct {
	Tool      string
	AppliedAt time.Time
	// HasToken is true once the StatefulSet has TokenAnnotation, by which the admission policy and the health checks
	// recognize the StatefulSets that Rollcall manages. Token is the annotation's value: the lock's fencing token
	// at the time of Rollcall's last write.
	HasToken bool
	Token    int64
	GitOpsAnnotations
}

// HasAnnotations reports whether the StatefulSet already has these annotations, so that SetGitOpsAnnotations would
// change nothing.
func (g GitOpsState) HasAnnotations(m GitOpsAnnotations) bool {
	return g.HasToken && g.GitOpsAnnotations == m
}

func gitOpsOf(set *appsv1.StatefulSet) GitOpsState {
	tool, annotations := fieldmanager.GitOpsTool(set), set.Annotations
	// GitOpsTool also trusts managedFields, but an entry there remains after a tool has stopped managing an object. So
	// for Flux, additionally require the label with which Flux marks its objects. For Argo CD, there is no such check,
	// because its tracking label is configurable.
	tracked := tool == "Argo CD" || fieldmanager.GitOpsTool(&metav1.ObjectMeta{Labels: set.Labels}) != ""
	if !tracked || controllerOf(set) != "" || SourceWorkload(set).Kind != roster.StatefulSet {
		return GitOpsState{}
	}
	current := GitOpsAnnotations{
		Hold: annotations[HoldAnnotation], ScaledBy: annotations[scaledByAnnotation],
		OutdatedImages: annotations[outdatedAnnotation], ReportedRevision: annotations[reportedAnnotation],
	}
	return GitOpsState{Tool: tool, AppliedAt: fieldmanager.GitOpsAppliedAt(set), HasToken: annotations[TokenAnnotation] != "",
		Token: fencingRecordOf(set).Token, GitOpsAnnotations: current}
}

// withHold adds HoldAnnotation to the annotations of a write, if a GitOps tool applies the StatefulSet.
// rolledBackRevision is the revision that the write rolls back, or empty.
func withHold(annotations map[string]string, set *appsv1.StatefulSet, rolledBackRevision string) map[string]string {
	if gitOpsOf(set).Tool == "" {
		return annotations
	}
	result := map[string]string{HoldAnnotation: cmp.Or(rolledBackRevision, plainHold)}
	maps.Copy(result, annotations)
	return result
}

// SetGitOpsAnnotations replaces Rollcall's GitOps annotations on a StatefulSet.
func SetGitOpsAnnotations(ctx context.Context, clients *kube.Clients, name string, values GitOpsAnnotations, auth WriteAuth) error {
	_, err := (&statefulSet{clients, name}).change(ctx, "annotate", auth, func(*appsv1.StatefulSet) (map[string]any, map[string]string) {
		return map[string]any{}, map[string]string{
			HoldAnnotation: values.Hold, scaledByAnnotation: values.ScaledBy,
			outdatedAnnotation: values.OutdatedImages, reportedAnnotation: values.ReportedRevision,
		}
	})
	return err
}

// DescribeOtherWriter names, for a message, the client that has probably reverted a change of the workload.
func (s Settings) DescribeOtherWriter() string {
	if s.GitOps.Tool == "" {
		return "another writer"
	}
	return "another writer (probably " + s.GitOps.Tool + ")"
}
