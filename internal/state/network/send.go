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

// send sends a merge patch to one cluster.
func (s *Store) send(ctx context.Context, c *replica, patch []byte, sub ...string) error {
	options := metav1.PatchOptions{FieldManager: fieldManager}
	if c.nextStamp != "" && len(sub) == 0 {
		options.FieldValidation = metav1.FieldValidationStrict // a field that an older CRD prunes would look like an edit
	}
	u, err := s.patchWithRetry(ctx, c, patch, options, sub...)
	switch {
	case err != nil && strings.Contains(err.Error(), "strict decoding error"):
		_, fields, _ := strings.Cut(err.Error(), "strict decoding error")
		return fault.New(fault.Config, "patch network %s: the CRD %s is outdated%s", s.name, resource, fields).
			Hint("update the CRDs: %s", remedy.UpdateCRDs().InCluster(c.cluster))
	case apierrors.IsConflict(err):
		return err
	case err != nil:
		return explain(err, "patch", s.clients.Namespace, s.name)
	}
	s.decode(c, u)
	return c.err
}

// patchWithRetry retries a patch after a transient failure. The patch requires a resourceVersion, so a retry
// conflicts with the first attempt if only the response was lost. That case is detected, and counts as
// success.
func (s *Store) patchWithRetry(ctx context.Context, c *replica, patch []byte, options metav1.PatchOptions, sub ...string) (u *unstructured.Unstructured, err error) {
	attempts := 0
	err = kube.Repeat(ctx, func() (patchErr error) {
		attempts++
		u, patchErr = c.objects.Patch(ctx, s.name, types.MergePatchType, patch, options, sub...)
		if attempts == 1 || !apierrors.IsConflict(patchErr) {
			return patchErr
		}
		var getErr error
		u, getErr = c.objects.Get(ctx, s.name, metav1.GetOptions{})
		if getErr != nil || resultOf(u.Object, c.stored, patch) {
			return getErr
		}
		return patchErr
	})
	return u, err
}

// resultOf reports whether a patch, and no other change, has turned an object into the current one.
// The next write builds on the current version, and would overwrite an edit that its caller has not seen.
func resultOf(current, before document, patch []byte) bool {
	var changes document
	if utiljson.Unmarshal(patch, &changes) != nil {
		return false
	}
	byServer := document{"resourceVersion": nil, "generation": nil}
	if part(changes, "metadata")["managedFields"] == nil {
		byServer["managedFields"] = nil
	}
	ignore := document{"metadata": byServer}
	return reflect.DeepEqual(merged(current, ignore), merged(merged(before, changes), ignore))
}
