//go:build integration

package manifests

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// With the guard, a validator's workload goes only after the validator has left consensus.
func TestAWorkloadIsDeletedOnlyAfterItsValidatorHasLeft(t *testing.T) {
	t.Parallel()
	s := kubetest.NewSite(t)
	admin, ns := s.Admin(), s.NS
	applyPolicy(t, s, "delete-guard")

	s.CreateNetwork(t, "pocket", map[string]any{
		"chain": map[string]any{"chainID": "x-1", "rpc": "http://{name}:26657"}, "stake": map[string]any{"amount": "1stake"},
		"workload": map[string]any{"statefulSet": "{name}-pocketd", "names": []any{"alice", "bob", "carol"}},
	})
	_, err := s.Objects(v1alpha1.NetworkResource).Patch(t.Context(), "pocket", types.MergePatchType, []byte(`{"status":{"roster":[
		{"ordinal":0,"name":"alice","state":"Bonded","power":100},{"ordinal":1,"name":"bob","state":"Unstaking"},{"ordinal":2,"name":"carol","state":"Bonded","power":100}]}}`), metav1.PatchOptions{}, "status")
	require.NoError(t, err)
	for _, name := range []string{"alice-pocketd", "bob-pocketd", "carol-pocketd", "database"} {
		s.CreateStatefulSet(t, name, 5, map[string]string{"app": name})
	}
	remove := func(name string) error {
		return admin.AppsV1().StatefulSets(ns).Delete(t.Context(), name, metav1.DeleteOptions{})
	}

	// The policy is in force some moments after it was created.
	var refusal error
	require.Eventually(t, func() bool {
		refusal = admin.AppsV1().StatefulSets(ns).Delete(t.Context(), "alice-pocketd", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
		return refusal != nil
	}, 30*time.Second, 200*time.Millisecond)
	require.ErrorContains(t, refusal, "StatefulSet alice-pocketd runs validator alice, which is in consensus; run first: kubectl rollcall -n "+ns+" remove alice")
	require.ErrorContains(t, scale(t, admin, ns, "alice-pocketd", 0), "remove alice")
	require.ErrorContains(t, patch(t, admin, ns, "alice-pocketd", `{"spec":{"replicas":0}}`), "remove alice")
	require.NoError(t, remove("database"), "others are nobody's business")
	require.NoError(t, remove("bob-pocketd"), "it has left")
	require.NoError(t, patch(t, admin, ns, "alice-pocketd", emergencyPatch(t, scale(t, admin, ns, "alice-pocketd", 0))))
	requireReplicas(t, admin, ns, "alice-pocketd", 0)
	require.NoError(t, patch(t, admin, ns, "carol-pocketd", emergencyPatch(t, remove("carol-pocketd"))))
	require.NoError(t, remove("carol-pocketd"))
	s.CreateStatefulSet(t, "carol-pocketd", 5, map[string]string{"app": "carol-pocketd"})
	require.Error(t, remove("carol-pocketd"), "the guard protects this workload until its namespace is deleted")
	require.NoError(t, admin.CoreV1().Namespaces().Delete(t.Context(), ns, metav1.DeleteOptions{}))
	require.Eventually(t, func() bool {
		l, err := admin.AppsV1().StatefulSets(ns).List(t.Context(), metav1.ListOptions{})
		return err == nil && len(l.Items) == 0
	}, time.Minute, 200*time.Millisecond, "a namespace can be deleted")
}
