//go:build integration

package pdb_test

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// site is a namespace where the watcher's account has its permissions.
type site struct{ kubetest.Site }

// newSite returns a site with the pod of onePod.
func newSite(t *testing.T) site {
	t.Helper()
	s := site{kubetest.NewSite(t)}
	s.allowWatcher(t)
	_, err := s.Admin().CoreV1().Pods(s.NS).Create(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "node", Labels: map[string]string{"app": "validator"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "chain"}}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	return s
}

func onePod() *v1alpha1.ValidatorNetwork {
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "chain"}}
	n.Spec.Workload = v1alpha1.WorkloadSpec{Names: []string{"node"}, Nodes: []v1alpha1.NodeSpec{{Name: "node", Pod: "node"}}}
	return n
}

func (s site) allowWatcher(t *testing.T) {
	t.Helper()
	watcher, err := rbac.ReadManifest("components/watcher")
	require.NoError(t, err)
	shared, err := rbac.SharedRules()
	require.NoError(t, err)
	role := &rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Name: "watcher"}, Rules: append(shared, watcher.Roles["rollcall-watch"]...)}
	_, err = s.Admin().RbacV1().Roles(s.NS).Create(t.Context(), role, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = s.Admin().RbacV1().RoleBindings(s.NS).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: role.Name}, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: role.Name},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: "rollcall-watch", Namespace: s.NS}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
}

// apply applies a budget as kubectl apply --server-side does, without force.
func (s site) apply(t *testing.T, name, spec string) error {
	t.Helper()
	_, err := s.Admin().PolicyV1().PodDisruptionBudgets(s.NS).Patch(t.Context(), name, types.ApplyPatchType,
		[]byte(`{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: `+name+`}, spec: {selector: {matchLabels: {app: validator}}, `+spec+`}}`),
		metav1.PatchOptions{FieldManager: "kubectl"})
	return err
}

func (s site) get(t *testing.T, name string) *policyv1.PodDisruptionBudget {
	t.Helper()
	b, err := s.Admin().PolicyV1().PodDisruptionBudgets(s.NS).Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return b
}

// guard is the guard as the watcher's account runs it.
func (s site) guard(t *testing.T) pdb.Guard {
	t.Helper()
	asWatcher := func(c *rest.Config) { c.Impersonate.UserName = "system:serviceaccount:" + s.NS + ":rollcall-watch" }
	return pdb.Guard{Clients: s.Clients(t, "guard", asWatcher), Network: onePod(), Log: slog.New(slog.DiscardHandler), Now: time.Now}
}

// set closes the budgets for a reason, or opens them when there is none.
func (s site) set(t *testing.T, why string) (since time.Time, err error) {
	t.Helper()
	if why != "" {
		return s.guard(t).Close(t.Context(), why)
	}
	return s.guard(t).Open(t.Context(), func(context.Context, bool) pdb.SafetyCheck {
		return func(open ...pdb.Budget) diag.Finding {
			for _, b := range open {
				require.True(t, b.Selector.Matches(labels.Set{"app": "validator"}))
				require.False(t, b.Selector.Matches(labels.Set{"app": "other"}))
			}
			return diag.Finding{}
		}
	})
}

func TestABudgetIsClosedAndGetsItsSettingBack(t *testing.T) {
	t.Parallel()
	for own, change := range map[string]string{"maxUnavailable: 1": "maxUnavailable: 2", "minAvailable: 75%": "minAvailable: 3"} {
		t.Run(own, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			require.NoError(t, s.apply(t, "validator", own))
			before := s.get(t, "validator")
			asked := time.Now().Truncate(time.Second)
			since, err := s.set(t, "a run is at work")
			require.NoError(t, err)
			require.WithinRange(t, since, asked, time.Now())
			closed := s.get(t, "validator")
			require.NotEqual(t, before.Spec, closed.Spec)
			require.Contains(t, closed.Annotations[pdb.ClosureAnnotation], "a run is at work")
			require.NoError(t, s.apply(t, "validator", own), "a deployment does not fail because of a closed budget")
			require.True(t, pdb.IsReopened(s.get(t, "validator")))
			_, err = s.set(t, "a run is at work")
			require.NoError(t, err)
			require.Equal(t, closed.Spec, s.get(t, "validator").Spec)

			since, err = s.set(t, "")
			require.NoError(t, err)
			require.Zero(t, since)
			after := s.get(t, "validator")
			require.Equal(t, before.Spec, after.Spec)
			require.Empty(t, after.Annotations)
			require.NoError(t, s.apply(t, "validator", change), "its owner may change it without force")
			_, err = s.set(t, "")
			require.NoError(t, err)
		})
	}
}
