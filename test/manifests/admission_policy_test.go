//go:build integration

// Package manifests tests what the manifests promise, on a real API server.
package manifests

import (
	"context"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"

	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// With the admission policy, validators are taken away by Rollcall, or in an
// emergency with a reason; by nobody else, however they try.
func TestOnlyRollcallLowersTheNumberOfValidators(t *testing.T) {
	t.Parallel()
	s := kubetest.NewSite(t)
	admin, ns := s.Admin(), s.NS
	applyPolicy(t, s, "admission-policy")
	s.CreateStatefulSet(t, "validator", 5, map[string]string{"rollcall.dev/network": "demo"})
	s.CreateStatefulSet(t, "other", 5, map[string]string{"app": "other"})
	allowRollcall(t, admin, ns)

	// The policy is in force some moments after it was created; until then the
	// change goes through and is taken back.
	var refusal error
	require.Eventually(t, func() bool {
		refusal = scale(t, admin, ns, "validator", 4)
		if refusal != nil {
			return true
		}
		require.NoError(t, scale(t, admin, ns, "validator", 5))
		return false
	}, 30*time.Second, 200*time.Millisecond)
	require.ErrorContains(t, refusal, "run instead: argo submit -n "+ns+" --from workflowtemplate/scale-down -p validators=4")

	require.NoError(t, scale(t, admin, ns, "validator", 6), "everybody may start more pods")
	require.ErrorContains(t, patch(t, admin, ns, "validator", `{"spec":{"replicas":5}}`), "from 6 to 5", "an apply is refused like a scale")
	require.NoError(t, scale(t, admin, ns, "other", 1), "other StatefulSets are nobody's business")
	for _, account := range []string{"rollcall-reconcile", "rollcall-watch", "rollcall"} {
		rollcall := as(t, s.Config(), "system:serviceaccount:"+ns+":"+account)
		require.NoError(t, patch(t, rollcall, ns, "validator", `{"spec":{"replicas":5}}`), "Rollcall may, as %s", account)
		require.NoError(t, scale(t, admin, ns, "validator", 6))
	}
	stranger := as(t, s.Config(), "system:serviceaccount:"+ns+":else")
	require.ErrorContains(t, patch(t, stranger, ns, "validator", `{"spec":{"replicas":5}}`), "from 6 to 5")
	require.ErrorContains(t, patch(t, admin, ns, "validator", `{"metadata":{"annotations":{"rollcall.dev/break-glass":""}},"spec":{"replicas":4}}`),
		"from 6 to 4", "breaking the glass needs a reason")
	require.NoError(t, patch(t, admin, ns, "validator", `{"metadata":{"annotations":{"rollcall.dev/break-glass":"the data centre burns"}},"spec":{"replicas":4}}`))
	require.ErrorContains(t, patch(t, admin, ns, "validator", `{"spec":{"replicas":3}}`), "from 4 to 3", "a reason permits one change")
	require.NoError(t, patch(t, admin, ns, "validator", emergencyPatch(t, scale(t, admin, ns, "validator", 3))))
	requireReplicas(t, admin, ns, "validator", 3)

	genesis := as(t, s.Config(), "system:serviceaccount:"+ns+":genesis")
	s.CreateStatefulSet(t, "devnet", 1, map[string]string{"rollcall.dev/network": "devnet"})
	require.NoError(t, patch(t, genesis, ns, "devnet", `{"spec":{"replicas":0}}`), "the genesis Job stops the pod that waits for it")
	runValidators(t, s, "validator")
	require.ErrorContains(t, patch(t, genesis, ns, "validator", `{"spec":{"replicas":0}}`), "from 3 to 0", "but no validator that runs")
}

// runValidators marks the pods of a StatefulSet ready, in place of a kubelet.
func runValidators(t *testing.T, s kubetest.Site, name string) {
	t.Helper()
	pods := s.Admin().CoreV1().Pods(s.NS)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := pods.Patch(t.Context(), name+"-0", types.MergePatchType,
			[]byte(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`), metav1.PatchOptions{}, "status")
		require.NoError(c, err)
		set, err := s.Admin().AppsV1().StatefulSets(s.NS).Get(t.Context(), name, metav1.GetOptions{})
		require.NoError(c, err)
		require.Positive(c, set.Status.ReadyReplicas)
	}, time.Minute, 200*time.Millisecond)
}

// emergencyPatch returns the patch of the kubectl command in a refusal.
func emergencyPatch(t *testing.T, refusal error) string {
	t.Helper()
	require.Error(t, refusal)
	command := regexp.MustCompile(`kubectl -n \S+ patch statefulset \S+ --type=merge -p '(.*)'`).FindStringSubmatch(refusal.Error())
	require.NotNil(t, command, refusal.Error())
	return command[1]
}

func requireReplicas(t *testing.T, c kubernetes.Interface, ns, name string, want int32) {
	t.Helper()
	s, err := c.AppsV1().StatefulSets(ns).GetScale(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, want, s.Spec.Replicas)
}

// applyPolicy creates the policy of a component, and its binding.
func applyPolicy(t *testing.T, s kubetest.Site, component string) {
	t.Helper()
	objects := kubetest.ReadManifest(t, root, "manifests", "components", component, "policy.yaml")
	require.Len(t, objects, 2)
	s.NS = "" // they are the whole cluster's
	for _, o := range objects {
		s.Create(t, o)
	}
}

func allowRollcall(t *testing.T, c kubernetes.Interface, ns string) {
	t.Helper()
	_, err := c.RbacV1().Roles(ns).Create(t.Context(), &rbacv1.Role{
		ObjectMeta: metav1.ObjectMeta{Name: "rollcall"},
		Rules:      []rbacv1.PolicyRule{{APIGroups: []string{"apps"}, Resources: []string{"statefulsets"}, Verbs: []string{"patch"}}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = c.RbacV1().RoleBindings(ns).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "rollcall"},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: "rollcall"},
		Subjects:   []rbacv1.Subject{{Kind: "Group", APIGroup: rbacv1.GroupName, Name: "system:serviceaccounts"}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
}

func as(t *testing.T, c *rest.Config, user string) kubernetes.Interface {
	t.Helper()
	c.Impersonate = rest.ImpersonationConfig{UserName: user}
	k, err := kubernetes.NewForConfig(c)
	require.NoError(t, err)
	return k
}

func scale(t *testing.T, c kubernetes.Interface, ns, name string, replicas int32) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		s, err := c.AppsV1().StatefulSets(ns).GetScale(ctx, name, metav1.GetOptions{})
		require.NoError(t, err)
		s.Spec.Replicas = replicas
		_, err = c.AppsV1().StatefulSets(ns).UpdateScale(ctx, name, s, metav1.UpdateOptions{})
		return err
	})
}

func patch(t *testing.T, c kubernetes.Interface, ns, name, body string) error {
	t.Helper()
	_, err := c.AppsV1().StatefulSets(ns).Patch(t.Context(), name, types.MergePatchType, []byte(body), metav1.PatchOptions{})
	return err
}
