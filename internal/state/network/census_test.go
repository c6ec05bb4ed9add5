package network_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func signingCensus() *census.Census { return found("SSSSSSSSSS", chain.Bonded, true, true) }

func haltedCensus() *census.Census {
	c := signingCensus()
	c.Progress = census.ChainHalted
	return c
}

func TestReadyRestsOnPresentFacts(t *testing.T) {
	t.Parallel()
	type net = *v1alpha1.ValidatorNetwork
	fail := func(n net) { network.FailOperation(n, "a", "roll", "TimedOut", remedy.Text("not after 10m"), t0) }
	for name, c := range map[string]struct {
		happens func(net)
		reason  string
	}{
		"the chain halts":  {func(n net) { network.RecordCensus(n, haltedCensus()) }, "ChainHalted"},
		"no node responds": {func(n net) { network.RecordUnreachable(n, "no answer") }, network.ReasonUnreachable},
		"a transition is pending": {func(n net) {
			n.Status.Roster[0].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}
			network.RecordCensus(n, signingCensus())
		}, network.ReasonTransitionPending},
		"a run fails without a census":  {fail, network.ReasonUnverified},
		"a run fails on a known halt":   {func(n net) { network.RecordCensus(n, haltedCensus()); fail(n) }, "ChainHalted"},
		"a run fails and finds a halt":  {func(n net) { fail(n); network.RecordSigningState(n, haltedCensus()) }, "ChainHalted"},
		"a run fails and finds silence": {func(n net) { fail(n); network.RecordSigningState(n, found("SSSSSAAAAA", chain.Bonded, true, true)) }, network.ReasonNotAllSigning},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := begun("a")
			n.Spec.Validators = 1
			network.RecordCensus(n, signingCensus())
			requireCondition(t, n, v1alpha1.ConditionReady, metav1.ConditionTrue, network.ReasonAllSigning)
			later := signingCensus()
			later.Height += 100
			require.False(t, network.CensusChangesStatus(n, later), "a new height alone is not written")

			c.happens(n)
			requireCondition(t, n, v1alpha1.ConditionReady, metav1.ConditionFalse, c.reason)

			n.Status.Roster[0].Transition = nil
			require.True(t, network.CensusChangesStatus(n, later), "the recovery is written")
			network.RecordCensus(n, later)
			requireCondition(t, n, v1alpha1.ConditionReady, metav1.ConditionTrue, network.ReasonAllSigning)
		})
	}
}

func TestAnUnreachableChainIsRecordedOnce(t *testing.T) {
	t.Parallel()
	n := begun("a")
	network.RecordCensus(n, signingCensus())
	require.True(t, network.RecordUnreachable(n, "connection refused"))
	require.Zero(t, n.Status.Signing)
	require.False(t, network.RecordUnreachable(n, "no route to host"))
}
