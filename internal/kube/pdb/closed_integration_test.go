//go:build integration

package pdb_test

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// sharedSet is a network whose validators share StatefulSet validator. The test reports the state of their pods, as a kubelet would.
type sharedSet struct {
	site
	pdb.Guard
}

func newSharedSet(t *testing.T, replicas int) sharedSet {
	t.Helper()
	s := site{kubetest.NewSite(t)}
	s.allowWatcher(t)
	s.CreateNetwork(t, "chain", map[string]any{
		"chain": map[string]any{"chainID": "x-1", "rpc": "http://{pod}:26657"}, "stake": map[string]any{"amount": "1stake"},
		"workload": map[string]any{"statefulSet": "validator"},
	})
	s.CreateStatefulSet(t, "validator", int32(replicas), map[string]string{"app": "validator"}, func(spec *appsv1.StatefulSetSpec) {
		spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
	})
	set := sharedSet{s, s.guard(t)}
	for i := range replicas {
		set.report(t, i, "True")
	}
	set.Network, set.HasAllPods = kubetest.Get[v1alpha1.ValidatorNetwork](t, s.Objects(v1alpha1.NetworkResource), "chain"), true
	return set
}

func (s sharedSet) patchPod(t *testing.T, ordinal int, patch string, subresource ...string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := s.Admin().CoreV1().Pods(s.NS).Patch(t.Context(), fmt.Sprint("validator-", ordinal), types.MergePatchType, []byte(patch),
			metav1.PatchOptions{}, subresource...)
		assert.NoError(c, err)
	}, time.Minute, 20*time.Millisecond)
}

func (s sharedSet) report(t *testing.T, ordinal int, ready string) {
	t.Helper()
	s.patchPod(t, ordinal, `{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"`+ready+`"}]}}`, "status")
}

// awaitCount waits until the disruption controller has counted so many ready pods.
func (s sharedSet) awaitCount(t *testing.T, budget string, ready int) {
	t.Helper()
	require.Eventually(t, func() bool {
		b := s.get(t, budget)
		return b.Status.ObservedGeneration == b.Generation && int(b.Status.CurrentHealthy) == ready
	}, time.Minute, 20*time.Millisecond)
}

func (s sharedSet) mayEvict(t *testing.T, ordinal int) bool {
	t.Helper()
	err := s.Admin().PolicyV1().RESTClient().Post().AbsPath("/api/v1/namespaces", s.NS, "pods", fmt.Sprint("validator-", ordinal), "eviction").
		Param("dryRun", metav1.DryRunAll).MaxRetries(0).Body(&policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("validator-", ordinal)}}).
		Do(t.Context()).Error()
	require.True(t, err == nil || apierrors.IsTooManyRequests(err), "%v", err)
	return err == nil
}

// limits are the settings of a user's budget. Without one, Rollcall creates its own.
var limits = []string{"maxUnavailable: 1", "minAvailable: 75%", "maxUnavailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow", ""}

// openBudget returns the name of the validators' budget.
func (s sharedSet) openBudget(t *testing.T, limit string) string {
	t.Helper()
	name := "rollcall-chain-validators"
	if limit != "" {
		name = "validator"
		require.NoError(t, s.apply(t, name, limit))
	}
	reconcile(t, s.Guard, tolerating(1))
	return name
}

func TestAClosedBudgetAllowsNoEviction(t *testing.T) {
	t.Parallel()
	const replicas = 7
	for situation, provoke := range map[string]func(*testing.T, sharedSet) (ready int){
		"all pods are ready": func(*testing.T, sharedSet) int { return replicas },
		"a pod is not ready": func(t *testing.T, s sharedSet) int {
			t.Helper()
			s.report(t, 0, "False")
			return replicas - 1
		},
		"a scale-down waits for its first pod": func(t *testing.T, s sharedSet) int {
			t.Helper()
			s.patchPod(t, replicas-1, `{"metadata":{"finalizers":["example.com/slow-stop"]}}`)
			s.Shell(t, "kubectl -n "+s.NS+" scale statefulset validator --replicas=3")
			return replicas - 1
		},
	} {
		for _, limit := range limits {
			t.Run(situation+"/"+limit, func(t *testing.T) {
				t.Parallel()
				s := newSharedSet(t, replicas)
				budget := s.openBudget(t, limit)
				s.awaitCount(t, budget, replicas)
				require.True(t, s.mayEvict(t, 0), "while the budget is open")
				_, err := s.Close(t.Context(), "a run is in progress")
				require.NoError(t, err)
				s.awaitCount(t, budget, provoke(t, s))
				for ordinal := range replicas - 1 {
					require.False(t, s.mayEvict(t, ordinal), "validator-%d", ordinal)
				}
			})
		}
	}
}

func TestThePrintedCommandOpensABudget(t *testing.T) {
	t.Parallel()
	for _, limit := range limits {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			s := newSharedSet(t, 4)
			budget := s.openBudget(t, limit)
			before := s.get(t, budget).Spec
			_, err := s.Close(t.Context(), `the pod of "validator-1" isn't ready`)
			require.NoError(t, err)
			shown := s.Shell(t, "kubectl -n "+s.NS+` get pdb -o jsonpath='{.items[*].metadata.annotations.rollcall\.dev/held}'`)
			require.Contains(t, shown, `the pod of "validator-1" isn't ready`)
			s.Shell(t, regexp.MustCompile(`kubectl .*`).FindString(shown))
			require.Equal(t, before, s.get(t, budget).Spec, "without the watcher")
			reconcile(t, s.Guard, tolerating(0))
			require.Equal(t, before, s.get(t, budget).Spec, "and with it")
			s.awaitCount(t, budget, 4)
			require.True(t, s.mayEvict(t, 0))
		})
	}
}

func TestABudgetThatReleaseC3cdd378HasClosedGetsItsSettingBack(t *testing.T) {
	t.Parallel()
	for _, closesFirst := range []bool{false, true} {
		s := newSharedSet(t, 4)
		stored := kubetest.ReadManifest(t, "testdata", "closed-c3cdd378.yaml")[0]
		stored.SetNamespace(s.NS)
		stored.SetResourceVersion("")
		stored.SetOwnerReferences(nil)
		s.Create(t, stored)
		if closesFirst {
			since, err := s.Close(t.Context(), "a run is in progress")
			require.NoError(t, err)
			require.Equal(t, "2027-01-09T22:53:05Z", since.Format(time.RFC3339))
			require.Nil(t, s.get(t, stored.GetName()).Spec.MaxUnavailable)
		}
		reconcile(t, s.Guard, tolerating(1))
		require.Equal(t, 1, s.get(t, stored.GetName()).Spec.MaxUnavailable.IntValue())
		require.Empty(t, s.get(t, stored.GetName()).Annotations)
	}
}
