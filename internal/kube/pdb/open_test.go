package pdb

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Both budgets cover the only pod of the network.
var (
	names   = []string{"alice", "bob"}
	pod     = &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "node", Namespace: "ns"}, Spec: corev1.PodSpec{Containers: []corev1.Container{{}}}}
	network = &v1alpha1.ValidatorNetwork{Spec: v1alpha1.ValidatorNetworkSpec{
		Workload: v1alpha1.WorkloadSpec{Names: []string{"node"}, Nodes: []v1alpha1.NodeSpec{{Name: "node", Pod: "node"}}},
	}}
)

// The API server is a fake: a real disruption controller would remove the eviction's entry at a
// moment of its own.
func TestTheNextTurnWaitsForAnEvictionThatWasGranted(t *testing.T) {
	t.Parallel()
	client, now := fake.NewClientset(pod), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	budgets := client.PolicyV1().PodDisruptionBudgets("ns")
	g := Guard{Clients: &kube.Clients{Kube: client, Namespace: "ns"}, Network: network, coverage: &Coverage{}, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }}
	for _, name := range names {
		_, err := budgets.Create(t.Context(), &policyv1.PodDisruptionBudget{
			ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}, MaxUnavailable: new(intstr.FromInt32(1))},
		}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	oneAtATime := func(open ...Budget) diag.Finding {
		if len(open) > 1 {
			return diag.Finding{Message: "the chain would halt"}
		}
		return diag.Finding{}
	}
	nextTurn := func(evicted map[string]metav1.Time) (open []string) {
		alice, err := budgets.Get(t.Context(), "alice", metav1.GetOptions{})
		require.NoError(t, err)
		alice.Status.DisruptedPods = evicted
		_, err = budgets.UpdateStatus(t.Context(), alice, metav1.UpdateOptions{})
		require.NoError(t, err)
		now = now.Add(turnDuration)
		_, err = g.Open(t.Context(), func(context.Context, bool) SafetyCheck { return oneAtATime })
		require.NoError(t, err)
		for _, name := range names {
			b, err := g.read(t.Context(), name)
			require.NoError(t, err)
			if b.Spec.MaxUnavailable != nil {
				open = append(open, name)
			}
		}
		return open
	}
	require.Equal(t, []string{"alice"}, nextTurn(nil))
	require.Empty(t, nextTurn(map[string]metav1.Time{"alice-0": {Time: now}}))
	require.Equal(t, []string{"bob"}, nextTurn(nil))
}

func TestABudgetDoesNotStayOpenBesideOneThatCannotBeRead(t *testing.T) {
	t.Parallel()
	client := fake.NewClientset(pod)
	for _, name := range names {
		require.NoError(t, client.Tracker().Add(&policyv1.PodDisruptionBudget{
			ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "ns"}, Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}, MaxUnavailable: new(intstr.FromInt32(1))},
		}))
	}
	client.PrependReactor("get", "poddisruptionbudgets", func(a k8stesting.Action) (bool, runtime.Object, error) {
		return a.(k8stesting.GetAction).GetName() == "bob", nil, apierrors.NewServiceUnavailable("etcd has no leader")
	})
	g := Guard{Clients: &kube.Clients{Kube: client, Namespace: "ns"}, Network: network, coverage: &Coverage{}, Log: slog.New(slog.DiscardHandler), Now: time.Now}
	_, err := g.Open(t.Context(), func(context.Context, bool) SafetyCheck { return func(...Budget) diag.Finding { return diag.Finding{} } })
	require.ErrorContains(t, err, "etcd has no leader")
	alice, err := g.read(t.Context(), "alice")
	require.NoError(t, err)
	require.NotNil(t, alice.closure)
	require.Equal(t, reasonUnknownBudget, alice.closure.Reason)
}
