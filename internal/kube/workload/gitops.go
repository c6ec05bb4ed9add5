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

// This file has the annotations of a StatefulSet that Flux or Argo CD applies. The admission policy
// gitops-guard and the tools' health checks read them.

const (
	// HoldAnnotation keeps the GitOps tool from changing the spec. Rollcall sets it in the same patch as the change
	// that it protects.
	HoldAnnotation = "rollcall.dev/hold"

	scaledByAnnotation = "rollcall.dev/scaled-by"
	outdatedAnnotation = "rollcall.dev/outdated-images"
	reportedAnnotation = "rollcall.dev/reported-revision"

	// plainHold is the value of HoldAnnotation unless a rollback has set it. After a rollback, the value is the
	// replaced revision.
	plainHold = "true"
)

// Marks are the values of Rollcall's GitOps annotations on a StatefulSet.
type Marks struct {
	Hold string
	// ScaledBy is the network whose count determines the replicas.
	ScaledBy string
	// OutdatedImages, separated by commas, must not return to the pod template.
	OutdatedImages string
	// Reported is a pending revision that no automatic rolling restart will deploy. The network's conditions have the
	// reason.
	Reported string
}

// SetAside returns the tool's revision that a rollback has replaced; empty if there is none.
func (m Marks) SetAside() string {
	if m.Hold == plainHold {
		return ""
	}
	return m.Hold
}

// GitOps describes a StatefulSet that Flux or Argo CD applies; it is zero for any other workload.
type GitOps struct {
	Tool      string
	AppliedAt time.Time
	// Known is true once the StatefulSet has TokenAnnotation, by which the admission policy and the health checks
	// recognize it.
	Known bool
	Token int64
	Marks
}

// Has reports whether Mark would change nothing.
func (g GitOps) Has(m Marks) bool { return g.Known && g.Marks == m }

func gitOpsOf(s *appsv1.StatefulSet) GitOps {
	tool, a := fieldmanager.GitOps(s), s.Annotations
	// A field manager remains after the tool has given up an object. Argo CD may track its objects by any label.
	tracked := tool == "Argo CD" || fieldmanager.GitOps(&metav1.ObjectMeta{Labels: s.Labels}) != ""
	if !tracked || controllerOf(s) != "" || Of(s).Kind != roster.StatefulSet {
		return GitOps{}
	}
	marks := Marks{
		Hold: a[HoldAnnotation], ScaledBy: a[scaledByAnnotation], OutdatedImages: a[outdatedAnnotation], Reported: a[reportedAnnotation],
	}
	return GitOps{Tool: tool, AppliedAt: fieldmanager.AppliedAt(s), Known: a[TokenAnnotation] != "", Token: claimOf(s).Token, Marks: marks}
}

// withHold adds the hold to the annotations of a write. setAside is the revision that a rollback replaces.
func withHold(annotations map[string]string, s *appsv1.StatefulSet, setAside string) map[string]string {
	if gitOpsOf(s).Tool == "" {
		return annotations
	}
	held := map[string]string{HoldAnnotation: cmp.Or(setAside, plainHold)}
	maps.Copy(held, annotations)
	return held
}

// Mark replaces the marks of a StatefulSet.
func Mark(ctx context.Context, clients *kube.Clients, name string, m Marks, c Change) error {
	_, err := (&statefulSet{clients, name}).change(ctx, "annotate", c, func(*appsv1.StatefulSet) (map[string]any, map[string]string) {
		return map[string]any{}, map[string]string{
			HoldAnnotation: m.Hold, scaledByAnnotation: m.ScaledBy, outdatedAnnotation: m.OutdatedImages, reportedAnnotation: m.Reported,
		}
	})
	return err
}

// OtherWriter names the cause of a reverted change, for a message.
func (s SetSettings) OtherWriter() string {
	if s.GitOps.Tool == "" {
		return "another writer"
	}
	return "another writer (probably " + s.GitOps.Tool + ")"
}
