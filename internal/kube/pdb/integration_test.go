//go:build integration

package pdb_test

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// site is a namespace where the watcher's account has the rights of the component drain-guard.
type site struct{ kubetest.Site }

func newSite(t *testing.T) site {
	t.Helper()
	s := site{kubetest.NewSite(t)}
	raw, err := os.ReadFile("../../../manifests/components/drain-guard/rbac.yaml")
	require.NoError(t, err)
	role := &rbacv1.Role{}
	require.NoError(t, yaml.Unmarshal(raw, role)) // the first document
	_, err = s.Admin().RbacV1().Roles(s.NS).Create(t.Context(), role, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = s.Admin().RbacV1().RoleBindings(s.NS).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: role.Name}, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: role.Name},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: "rollcall-watch", Namespace: s.NS}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	return s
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
func (s site) guard(t *testing.T, names ...string) pdb.Guard {
	t.Helper()
	asWatcher := func(c *rest.Config) { c.Impersonate.UserName = "system:serviceaccount:" + s.NS + ":rollcall-watch" }
	return pdb.Guard{Clients: s.Clients(t, "guard", asWatcher), Budgets: names, Log: slog.New(slog.DiscardHandler), Now: time.Now}
}

// set closes the budgets for a reason, or opens them when there is none.
func (s site) set(t *testing.T, why string, names ...string) (since time.Time, err error) {
	t.Helper()
	if why != "" {
		return s.guard(t, names...).Close(t.Context(), why)
	}
	return s.guard(t, names...).Open(t.Context(), func(context.Context) pdb.SafetyCheck {
		return func(open ...pdb.Budget) string {
			for _, b := range open {
				require.True(t, b.Selector.Matches(labels.Set{"app": "validator"}))
				require.False(t, b.Selector.Matches(labels.Set{"app": "other"}))
			}
			return ""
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
			since, err := s.set(t, "a run is at work", "validator")
			require.NoError(t, err)
			require.WithinRange(t, since, asked, time.Now())
			closed := s.get(t, "validator")
			require.NotEqual(t, before.Spec, closed.Spec)
			require.Contains(t, closed.Annotations[pdb.ClosureAnnotation], "a run is at work")
			err = s.apply(t, "validator", own)
			require.True(t, apierrors.IsConflict(err), "a manifest can't open it unawares: %v", err)

			since, err = s.set(t, "", "validator")
			require.NoError(t, err)
			require.Zero(t, since)
			after := s.get(t, "validator")
			require.Equal(t, before.Spec, after.Spec)
			require.Empty(t, after.Annotations)
			require.NoError(t, s.apply(t, "validator", change), "its owner may change it without force")
			_, err = s.set(t, "", "validator")
			require.NoError(t, err)
		})
	}
}

func TestABudgetThatCantBeGuardedIsNamed(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	require.NoError(t, s.apply(t, "validator", "maxUnavailable: 1"))
	require.NoError(t, s.apply(t, "other", "maxUnavailable: 1"))
	since, err := s.set(t, "a run is at work", "other", "validator")
	require.NotZero(t, since, "the others are guarded all the same")
	require.True(t, fault.HasCode(err, fault.Config))
	require.ErrorContains(t, err, "add the budget to the Role rollcall-guard")

	require.NoError(t, s.Admin().PolicyV1().PodDisruptionBudgets(s.NS).Delete(t.Context(), "validator", metav1.DeleteOptions{}))
	_, err = s.set(t, "", "validator")
	require.ErrorContains(t, err, "PodDisruptionBudget "+s.NS+"/validator does not exist; set ROLLCALL_GUARD to the validators' PodDisruptionBudgets")
}
