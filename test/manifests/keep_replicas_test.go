//go:build integration

package manifests

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// Whatever is applied, with the line or without, by force or not: the number of pods is
// the one that Rollcall has ordered, and nobody meets a conflict.
func TestTheNumberOfPodsStaysWhateverIsApplied(t *testing.T) {
	t.Parallel()
	s := kubetest.NewSite(t, kubetest.Dedicated()) // the policy is for the whole cluster
	admin, ns := s.Admin(), s.NS
	if apierrors.IsNotFound(admin.AdmissionregistrationV1().RESTClient().Get().Resource("mutatingadmissionpolicies").Do(t.Context()).Error()) {
		t.Skip("this Kubernetes has no MutatingAdmissionPolicy")
	}
	wholeCluster := s
	wholeCluster.NS = ""
	for _, object := range kubetest.ReadManifest(t, root, "manifests", "components", "keep-replicas", "policy.yaml") {
		wholeCluster.Create(t, object)
	}
	labels := map[string]string{"rollcall.dev/network": "demo"}
	sets := admin.AppsV1().StatefulSets(ns)
	is := func() int { return workload.Replicas(s.StatefulSet(t, "validator")) }
	manifest := func(replicas int) []byte {
		spec := map[string]any{"serviceName": "validator", "selector": map[string]any{"matchLabels": labels},
			"template": map[string]any{"metadata": map[string]any{"labels": labels}, "spec": map[string]any{"containers": []any{map[string]any{"name": "node", "image": "none"}}}}}
		if replicas > 0 {
			spec["replicas"] = replicas
		}
		b, err := json.Marshal(map[string]any{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": map[string]any{"name": "validator", "labels": labels}, "spec": spec})
		require.NoError(t, err)
		return b
	}
	apply := func(manager string, replicas int, force bool) error {
		_, err := sets.Patch(t.Context(), "validator", types.ApplyPatchType, manifest(replicas), metav1.PatchOptions{FieldManager: manager, Force: &force})
		return err
	}
	put := func(replicas int) error {
		var next appsv1.StatefulSet // without a resourceVersion, which the controller's writes would outdate
		require.NoError(t, json.Unmarshal(manifest(replicas), &next))
		_, err := sets.Update(t.Context(), &next, metav1.UpdateOptions{FieldManager: "kubectl-replace"})
		return err
	}
	require.NoError(t, apply("kustomize-controller", 4, true))
	require.Eventually(t, func() bool { // a policy is in force some moments after it was made
		require.NoError(t, apply("kustomize-controller", 5, true))
		if is() == 4 {
			return true
		}
		require.NoError(t, scale(t, admin, ns, "validator", 4))
		return false
	}, time.Minute, 200*time.Millisecond)
	require.NoError(t, apply("kustomize-controller", 4, true))

	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	w := workload.NewSingle(s.Clients(t, "rollcall"), roster.LayoutOf(n))
	order := func(replicas int, token int64) {
		t.Helper()
		_, err := w.Scale(t.Context(), replicas, token, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.Equal(t, replicas, is())
		set, err := w.Get(t.Context())
		require.NoError(t, err)
		for _, o := range fieldmanager.Writers(set.ManagedFields, "spec", "replicas") {
			require.NotEqual(t, fieldmanager.KindRollcall, o.Kind, "Rollcall leaves the field to manifests")
		}
	}
	order(5, 1)
	// Who was the last to ask for a number owns the field, so those without force come first.
	for _, c := range []struct {
		name  string
		again func() error
	}{
		{"server-side", func() error { return apply("kustomize-controller", 4, false) }},
		{"server-side, by force", func() error { return apply("kustomize-controller", 4, true) }},
		{"server-side, without the line", func() error { return apply("kustomize-controller", 0, false) }},
		{"a whole object", func() error { return put(4) }},
		{"a whole object without it", func() error { return put(0) }},
		{"a merge patch", func() error { return patch(t, admin, ns, "validator", `{"spec":{"replicas":1}}`) }},
		{"a merge patch without it", func() error { return patch(t, admin, ns, "validator", `{"spec":{"replicas":null}}`) }},
		{"a copy of an old order", func() error {
			return patch(t, admin, ns, "validator", `{"metadata":{"annotations":{"rollcall.dev/replicas":"4","rollcall.dev/token":"9"}},"spec":{"replicas":4}}`)
		}},
	} {
		require.NoError(t, c.again(), c.name)
		require.Equal(t, 5, is(), c.name)
	}
	require.NoError(t, put(4)) // without the annotations of that copy
	order(6, 2)
	order(4, 3)
	require.NoError(t, scale(t, admin, ns, "validator", 5))
	set, err := w.Get(t.Context())
	require.NoError(t, err)
	by, means := network.ReplicasWriter(set)
	require.True(t, means, "a hand, though Kubernetes has no trace of it: %s", by)
	order(4, 4)
	require.NoError(t, apply("kustomize-controller", 6, false))
	require.Equal(t, 4, is())

	require.NoError(t, scale(t, admin, ns, "validator", 5), "kubectl scale means it")
	require.Equal(t, 5, is())
	const glass = `{"metadata":{"annotations":{"rollcall.dev/break-glass":"fire"}},"spec":{"replicas":4}}`
	require.NoError(t, patch(t, admin, ns, "validator", glass))
	require.Equal(t, 4, is(), "an emergency")
	require.NoError(t, scale(t, admin, ns, "validator", 5))
	require.NoError(t, patch(t, admin, ns, "validator", glass))
	require.Equal(t, 5, is(), "an old emergency is none")
}
