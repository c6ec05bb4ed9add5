//go:build integration

package pdb_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// newChain returns the guard of a stored network whose validators a and b and whose follower c have a StatefulSet each.
func newChain(t *testing.T) (site, pdb.Guard) {
	t.Helper()
	s := site{kubetest.NewSite(t)}
	s.allowWatcher(t)
	s.CreateNetwork(t, "chain", map[string]any{
		"chain": map[string]any{"chainID": "x-1", "rpc": "http://{pod}:26657"}, "stake": map[string]any{"amount": "1stake"},
		"workload": map[string]any{"statefulSet": "{name}", "names": []any{"a", "b"}, "followers": []any{map[string]any{"name": "c", "statefulSet": "c", "rpc": "http://c:26657"}}},
	})
	for name, app := range map[string]string{"a": "validator", "b": "validator", "c": "sentry", "database": "database"} {
		s.CreateStatefulSet(t, name, 1, map[string]string{"app": app, "name": name})
	}
	require.Eventually(t, func() bool {
		pods, err := s.Admin().CoreV1().Pods(s.NS).List(t.Context(), metav1.ListOptions{})
		return err == nil && len(pods.Items) == 4
	}, time.Minute, 20*time.Millisecond)
	g := s.guard(t)
	g.Network, g.HasAllPods = kubetest.Get[v1alpha1.ValidatorNetwork](t, s.Objects(v1alpha1.NetworkResource), "chain"), true
	return s, g
}

// selectors returns each budget's selector, after "closed:" if it is closed.
func (s site) selectors(t *testing.T) map[string]string {
	t.Helper()
	budgets, err := s.Admin().PolicyV1().PodDisruptionBudgets(s.NS).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	all := map[string]string{}
	for _, budget := range budgets.Items {
		all[budget.Name] = metav1.FormatLabelSelector(budget.Spec.Selector)
		if budget.Spec.MaxUnavailable == nil && budget.Spec.MinAvailable == nil {
			all[budget.Name] = "closed:" + all[budget.Name]
		}
	}
	return all
}

func (s site) applyWith(t *testing.T, name, annotations, selector string) {
	t.Helper()
	_, err := s.Admin().PolicyV1().PodDisruptionBudgets(s.NS).Patch(t.Context(), name, types.ApplyPatchType, []byte(`{apiVersion: policy/v1, kind: PodDisruptionBudget,
		metadata: {name: `+name+`, annotations: {`+annotations+`}}, spec: {selector: `+selector+`, maxUnavailable: 1}}`), metav1.PatchOptions{FieldManager: "kubectl"})
	require.NoError(t, err)
}

const byPod = "statefulset.kubernetes.io/pod-name in "

func TestEachPodGetsExactlyOneBudget(t *testing.T) {
	t.Parallel()
	s, g := newChain(t)
	reconcile(t, g, tolerating(9))
	require.Equal(t, map[string]string{"rollcall-chain-validators": byPod + "(a-0,b-0)", "rollcall-chain-followers": byPod + "(c-0)"}, s.selectors(t))
	require.Equal(t, g.Network.UID, s.get(t, "rollcall-chain-validators").OwnerReferences[0].UID, "the budget is deleted with the network")

	s.applyWith(t, "a", "", "{matchLabels: {name: a}}")
	s.applyWith(t, "sentries", "", "{matchLabels: {app: sentry}}")
	s.applyWith(t, "database", "", "{matchLabels: {app: database}}")
	reconcile(t, g, tolerating(9))
	_, err := g.Close(t.Context(), "a run is in progress")
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"rollcall-chain-validators": "closed:" + byPod + "(b-0)", "a": "closed:name=a", "sentries": "closed:app=sentry", "database": "app=database",
	}, s.selectors(t))

	g.Network.Annotations = map[string]string{v1alpha1.DrainGuardAnnotation: "off"}
	reconcile(t, g, tolerating(0))
	require.Equal(t, map[string]string{"a": "name=a", "sentries": "app=sentry", "database": "app=database"}, s.selectors(t))
}

func TestABudgetWithOtherPodsIsClosedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s, g := newChain(t)
	s.applyWith(t, "all", "", "{}")
	reconcile(t, g, tolerating(0))
	require.Equal(t, map[string]string{"all": "<none>"}, s.selectors(t))
	coverage, err := pdb.ReadCoverage(t.Context(), g.Clients, g.Network)
	require.NoError(t, err)
	require.Len(t, coverage.Gaps(t.Context()), 1)
	require.Contains(t, coverage.Gaps(t.Context())[0].Advice.String(), "annotate pdb all rollcall.dev/guard=on")

	s.applyWith(t, "all", `rollcall.dev/guard: "on"`, "{}")
	reconcile(t, g, tolerating(0))
	require.Equal(t, map[string]string{"all": "closed:<none>"}, s.selectors(t))
}

func TestABudgetThatWaitsForItsTurnAcceptsItsManifest(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	reconcile(t, f.process(t, func() {}), tolerating(1))
	for _, name := range validators {
		require.NoError(t, f.apply(t, name, "maxUnavailable: 1"))
	}
}
