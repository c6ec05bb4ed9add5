package network

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// failTransiently records one attempt of a run, and reports whether the network is stalled afterwards.
func failTransiently(n *v1alpha1.ValidatorNetwork, kind string, now time.Time) bool {
	BeginOperation(n, v1alpha1.Operation{Type: "scale-down", Run: v1alpha1.RunReference{Kind: kind, UID: "a"}}, now)
	FailOperation(n, "a", "plan", fault.Transient.String(), remedy.Text("no node responded"), now)
	ExpectRetry(n)
	return meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled)
}

func TestOnlyTheLastAttemptStallsTheNetwork(t *testing.T) {
	t.Parallel()
	for kind, stalls := range map[string][]bool{"Workflow": {false, false, true}, "Job": {false, false, false, true}, "Pod": {true}} {
		n := &v1alpha1.ValidatorNetwork{}
		for attempt, want := range stalls {
			require.Equal(t, want, failTransiently(n, kind, time.Now()), "attempt %d of a %s", attempt, kind)
			require.Equal(t, !want, IsRetryPending(n))
		}
		require.Empty(t, n.Status.History, "the attempts are one operation")
	}
}

func TestARetryThatDoesNotComeIsGivenUp(t *testing.T) {
	t.Parallel()
	n, now := &v1alpha1.ValidatorNetwork{}, time.Now()
	require.False(t, failTransiently(n, "Job", now))
	require.False(t, FinalizeFailureIfRetryOverdue(n, now.Add(retryTimeout/2)))
	require.True(t, FinalizeFailureIfRetryOverdue(n, now.Add(2*retryTimeout)))
	require.True(t, meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled))
	require.False(t, meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionReconciling))
}
