package network

import (
	"context"
	"reflect"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// sendPatch sends a merge patch for the ValidatorNetwork to one Kubernetes cluster, and stores the response in target.
func (s *Store) sendPatch(ctx context.Context, target *replica, patch []byte, subresources ...string) error {
	// Without strict validation, an outdated CRD would silently drop the fields that it lacks.
	options := metav1.PatchOptions{FieldManager: fieldManager, FieldValidation: metav1.FieldValidationStrict}
	object, err := s.patchWithRetry(ctx, target, patch, options, subresources...)
	switch {
	case err != nil && (strings.Contains(err.Error(), "strict decoding error") || strings.Contains(err.Error(), "status.crdRevision: Invalid")):
		return fault.New(fault.Config, "the CRD %s is older than this version of Rollcall", resource).
			WithAdvice("update the CRDs: %s", remedy.ForceCRDs().InCluster(target.cluster))
	case apierrors.IsConflict(err):
		return err
	case err != nil:
		return explainAPIError(err, "patch", s.clients.Namespace, s.name)
	}
	s.decode(target, object)
	return target.err
}

// patchWithRetry retries a patch after a transient failure. If the first attempt was applied and only its response was
// lost, the retry gets a conflict, because the patch names the old resourceVersion. The function then reads the object,
// and reports success if the object is exactly what the patch would have produced.
func (s *Store) patchWithRetry(
	ctx context.Context, target *replica, patch []byte, options metav1.PatchOptions, subresources ...string,
) (object *unstructured.Unstructured, err error) {
	attempts := 0
	err = kube.RetryIdempotentWrite(ctx, func() (patchErr error) {
		attempts++
		object, patchErr = target.objects.Patch(ctx, s.name, types.MergePatchType, patch, options, subresources...)
		if attempts == 1 || !apierrors.IsConflict(patchErr) {
			return patchErr
		}
		var getErr error
		object, getErr = target.objects.Get(ctx, s.name, metav1.GetOptions{})
		if getErr != nil || isResultOfPatch(object.Object, target.stored, patch) {
			return getErr
		}
		return patchErr
	})
	return object, err
}

// isResultOfPatch reports whether current is exactly the result of applying patch to before, with no other change.
//
// The comparison must be exact. Suppose that the patch was applied, and a user then edited the object. If that counted
// as success, the caller would continue with the object's new resourceVersion without having seen the edit. Its next
// write would cause no conflict, and would overwrite the edit.
func isResultOfPatch(current, before document, patch []byte) bool {
	var changes document
	if utiljson.Unmarshal(patch, &changes) != nil {
		return false
	}
	serverSetFields := document{"resourceVersion": nil, "generation": nil}
	if objectField(changes, "metadata")["managedFields"] == nil {
		serverSetFields["managedFields"] = nil
	}
	// In a merge patch, nil removes a field. This patch removes the fields that the comparison must ignore.
	ignore := document{"metadata": serverSetFields}
	expected := applyMergePatch(applyMergePatch(before, changes), ignore)
	if objectField(expected, "status") != nil && objectField(current, "status")["jailed"] == int64(0) {
		expected = applyMergePatch(document{"status": document{"jailed": int64(0)}}, expected) // the CRD's default
	}
	return reflect.DeepEqual(applyMergePatch(current, ignore), expected)
}
