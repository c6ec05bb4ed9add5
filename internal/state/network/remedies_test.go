package network_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func failedWith(message remedy.Advice, subject fault.Subject) *v1alpha1.ValidatorNetwork {
	n := &v1alpha1.ValidatorNetwork{}
	n.Namespace, n.Name = "ns", "demo"
	network.BeginOperation(n, v1alpha1.Operation{Type: "roll", Token: 1, Run: v1alpha1.RunReference{Kind: "Job", UID: "a"}}, time.Now())
	network.FailOperation(n, "a", "roll", v1alpha1.ReasonTimedOut, message, time.Now())
	network.RecordFailureSubject(n, subject)
	return n
}

func advised(n *v1alpha1.ValidatorNetwork) (lines []string) {
	for _, r := range network.CurrentRemedies(n) {
		lines = append(lines, r.Condition+" "+r.Reason+": "+r.Command)
	}
	return lines
}

func TestARemedyLastsAsLongAsItsMessage(t *testing.T) {
	t.Parallel()
	const roll, resync = "kubectl rollcall roll -n ns --network demo", "kubectl rollcall resync a -n ns --network demo"
	n := failedWith(remedy.New("run: %s", remedy.Roll()), fault.Subject{})
	require.Equal(t, []string{"Stalled TimedOut: " + roll}, advised(n))
	network.ExpectRetry(n)
	require.Equal(t, []string{"Reconciling Retrying: " + roll}, advised(n))
	require.True(t, network.FinalizeFailureIfRetryOverdue(n, time.Now().Add(time.Hour)))
	require.Equal(t, []string{"Stalled Transient: " + roll}, advised(n))

	for ordinal := range 2 {
		network.SetTransition(n, ordinal, &v1alpha1.Transition{})
		network.MarkTransitionsStalled(n, []int{ordinal}, remedy.Resync("a").Advice())
	}
	network.BeginOperation(n, v1alpha1.Operation{Type: "scale-up", Token: 2}, time.Now())
	require.Equal(t, []string{"Stalled TransitionStalled: " + resync}, advised(n))
	network.CompleteTransition(n, &workload.NodeStates{}, 0)
	network.CompleteTransition(n, &workload.NodeStates{}, 1)
	require.Empty(t, advised(n))
}

func TestACRDThatPrunesRemediesKeepsTheMessageAndCausesNoWrite(t *testing.T) {
	t.Parallel()
	n, message := &v1alpha1.ValidatorNetwork{}, remedy.New("run: %s", remedy.Upgrade())
	require.True(t, network.SetUpgradeUnprepared(n, "NoEntry", message))
	require.Len(t, n.Status.Remedies, 1)
	n.Status.Remedies = nil
	require.False(t, network.SetUpgradeUnprepared(n, "NoEntry", message))
	require.Equal(t, "run: kubectl rollcall upgrade", network.AdviceFromMessage(n, n.Status.Conditions[0].Message).String())
}

func TestAFailureBelongsToItsOwnOperation(t *testing.T) {
	t.Parallel()
	timeout := func(seconds int, awaited, name string) v1alpha1.Operation {
		return *failedWith(remedy.New("timed out after %ds", seconds), fault.Subject{WaitGoal: awaited, Validators: []string{name}}).Status.LastOperation
	}
	first, other := timeout(61, "signatures", "a"), timeout(61, "a pod", "a")
	require.True(t, network.FailedBecauseOf(first, "a", "validator a"))
	require.False(t, network.FailedBecauseOf(other, "b", "validator b"))
}
