package pdb

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// The API server is a fake: a real disruption controller would remove the eviction's entry at a
// moment of its own.
func TestTheNextTurnWaitsForAnEvictionThatWasGranted(t *testing.T) {
	t.Parallel()
	client, now := fake.NewClientset(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	budgets := client.PolicyV1().PodDisruptionBudgets("ns")
	g := Guard{Clients: &kube.Clients{Kube: client, Namespace: "ns"}, Budgets: []string{"alice", "bob"}, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }}
	for _, name := range g.Budgets {
		_, err := budgets.Create(t.Context(), &policyv1.PodDisruptionBudget{
			ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt32(1))},
		}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	oneAtATime := func(open ...Budget) string {
		if len(open) > 1 {
			return "the chain would halt"
		}
		return ""
	}
	nextTurn := func(evicted map[string]metav1.Time) (open []string) {
		alice, err := budgets.Get(t.Context(), "alice", metav1.GetOptions{})
		require.NoError(t, err)
		alice.Status.DisruptedPods = evicted
		_, err = budgets.UpdateStatus(t.Context(), alice, metav1.UpdateOptions{})
		require.NoError(t, err)
		now = now.Add(turnDuration)
		_, err = g.Open(t.Context(), func(context.Context) SafetyCheck { return oneAtATime })
		require.NoError(t, err)
		for _, name := range g.Budgets {
			b, err := g.read(t.Context(), name)
			require.NoError(t, err)
			if b.Spec.MaxUnavailable.IntValue() > 0 {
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
	client := fake.NewClientset(&policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Name: "alice", Namespace: "ns"}, Spec: policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt32(1))},
	})
	g := Guard{Clients: &kube.Clients{Kube: client, Namespace: "ns"}, Budgets: []string{"alice", "bob"}, Log: slog.New(slog.DiscardHandler), Now: time.Now}
	aliceAfterOpen := func() *budgetState {
		_, err := g.Open(t.Context(), func(context.Context) SafetyCheck { return func(...Budget) string { return "" } })
		require.Error(t, err)
		alice, err := g.read(t.Context(), "alice")
		require.NoError(t, err)
		return alice
	}
	require.Nil(t, aliceAfterOpen().closure, "a budget that does not exist allows no eviction of its own")

	client.PrependReactor("get", "poddisruptionbudgets", func(a k8stesting.Action) (bool, runtime.Object, error) {
		return a.(k8stesting.GetAction).GetName() == "bob", nil, apierrors.NewServiceUnavailable("etcd has no leader")
	})
	alice := aliceAfterOpen()
	require.NotNil(t, alice.closure)
	require.Equal(t, reasonUnknownBudget, alice.closure.Reason)
}
