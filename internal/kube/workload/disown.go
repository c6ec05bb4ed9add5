package workload

import (
	"context"
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// disown removes Rollcall as a field manager of the update strategy and the pod template. A server-side apply that
// changes them, such as Helm 4's, would otherwise fail with a conflict. After a rollback (restored), the GitOps tool
// becomes the manager of the template.
func (w *statefulSet) disown(ctx context.Context, s *appsv1.StatefulSet, restored bool, c Change) error {
	return w.object().setManagers(ctx, s, c, func(s *appsv1.StatefulSet) ([]metav1.ManagedFieldsEntry, bool) {
		if onDelete(s) && s.Annotations[OverrideAnnotation] == "" && override(s) != "" {
			return nil, false // only the ownership shows that this OnDelete is Rollcall's
		}
		fields := s.ManagedFields
		if restored {
			fields = fieldmanager.ShareWithGitOps(fields, "spec", "template")
		}
		return fieldmanager.Release(fields, []string{"spec", "updateStrategy"}, []string{"spec", "template"})
	})
}

// setManagers replaces metadata.managedFields with what edit returns, if edit reports a change.
func (w object[T]) setManagers(ctx context.Context, s T, c Change, edit func(T) ([]metav1.ManagedFieldsEntry, bool)) error {
	for attempt := range conflictRetries {
		fields, changed := edit(s)
		if !changed {
			return nil
		}
		if err := c.Check(ctx); err != nil {
			return err
		}
		patch, err := json.Marshal(map[string]any{
			"metadata": map[string]any{"resourceVersion": s.GetResourceVersion(), "uid": string(s.GetUID()), "managedFields": fields},
		})
		if err != nil {
			return err
		}
		// The controller writes the status concurrently.
		_, err = w.patch(ctx, types.MergePatchType, patch)
		retryable := apierrors.IsConflict(err) || (kube.BriefFailure(err) && attempt+1 < conflictRetries)
		if !retryable {
			return w.explain(err)
		}
		if s, err = w.get(ctx); err != nil {
			return err
		}
	}
	return nil // the next change tries again
}
