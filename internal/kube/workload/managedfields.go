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

// This file removes Rollcall from metadata.managedFields after it has written a workload, so that the user's deployment
// tool can still change the same fields.

// releaseOwnership removes Rollcall as a field manager of the update strategy and the pod template. A server-side apply
// that changes them, such as Helm 4's, would otherwise fail with a conflict.
//
// rolledBack is true if Rollcall has restored an earlier template. If a GitOps tool applies the StatefulSet, Rollcall
// then hands its template fields over to that tool, so that a later commit can remove them.
func (w *statefulSet) releaseOwnership(ctx context.Context, set *appsv1.StatefulSet, rolledBack bool, auth WriteAuth) error {
	return w.object().setManagers(ctx, set, auth, func(set *appsv1.StatefulSet) ([]metav1.ManagedFieldsEntry, bool) {
		if usesOnDelete(set) && set.Annotations[OnDeleteAnnotation] == "" && onDeleteReasonOf(set) != "" {
			// Rollcall has set this OnDelete, but OnDeleteAnnotation is missing. Its managedFields entry is then the
			// only evidence that the user did not choose OnDelete, so keep the entry.
			return nil, false
		}
		fields := set.ManagedFields
		if rolledBack {
			fields = fieldmanager.ShareWithGitOps(fields, "spec", "template")
		}
		return fieldmanager.ReleaseSubtrees(fields, []string{"spec", "updateStrategy"}, []string{"spec", "template"})
	})
}

// setManagers replaces metadata.managedFields with what edit returns, if edit reports a change.
func (w tokenCheckedObject[T]) setManagers(ctx context.Context, current T, auth WriteAuth, edit func(T) ([]metav1.ManagedFieldsEntry, bool)) error {
	for attempt := range conflictRetries {
		fields, changed := edit(current)
		if !changed {
			return nil
		}
		if err := auth.CheckLock(ctx); err != nil {
			return err
		}
		patch, err := json.Marshal(map[string]any{
			"metadata": map[string]any{"resourceVersion": current.GetResourceVersion(), "uid": string(current.GetUID()), "managedFields": fields},
		})
		if err != nil {
			return err
		}
		// A conflict is likely, because the controller writes the status concurrently.
		_, err = w.patch(ctx, types.MergePatchType, patch)
		retryable := apierrors.IsConflict(err) || (kube.IsBriefFailure(err) && attempt+1 < conflictRetries)
		if !retryable {
			return w.wrapAPIError(err)
		}
		if current, err = w.get(ctx); err != nil {
			return err
		}
	}
	return nil // give up; the next change of the workload tries again
}
