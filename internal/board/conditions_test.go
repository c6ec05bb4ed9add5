package board

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func (f *Facts) withCondition(kind string, status metav1.ConditionStatus, reason, message string) *Facts {
	f.Network.Status.Conditions = append(f.Network.Status.Conditions, metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message})
	return f
}

func TestNoConditionContradictsTheHeadline(t *testing.T) {
	t.Parallel()
	ready := func(f *Facts) *Facts {
		return f.withCondition(v1alpha1.ConditionReady, "True", v1alpha1.ReasonAllSigning, "all sign")
	}
	stale := facts(many(5))
	stale.Chain.RespondedAt = noon.Add(-40 * time.Second)
	paused := facts(many(5)).withCondition(v1alpha1.ConditionReady, "False", v1alpha1.ReasonTransitionPending, "in progress: restart of validator-0")
	paused.Network.Status.Roster[0].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}
	died := facts(many(5)).at("stake", "scale-up", 4, 5).withCondition(v1alpha1.ConditionReconciling, "True", v1alpha1.ReasonOperation, "scale-up is running")
	died.Lock.Info.IsHeld = false
	for name, c := range map[string]struct {
		facts *Facts
		want  []Condition
	}{
		"confirmed":           {ready(facts(many(5))), []Condition{{"Ready", "all sign."}}},
		"a validator stopped": {ready(facts(many(5, gone))), []Condition{{"Not ready", "validator-4 is not signing."}}},
		"the data is stale":   {ready(stale), []Condition{{"Was ready at block 180", "all sign."}}},
		"a validator joins":   {ready(facts(many(5, newer))), []Condition{{"Was ready at block 180", "all sign."}}},
		"the chain has resumed": {
			facts(many(5)).withCondition(v1alpha1.ConditionReady, "False", v1alpha1.ReasonChainHalted, "halted").withCondition(v1alpha1.ConditionDrifted, "True", "ChainHalted", "halted"),
			[]Condition{{"Was not ready at block 180", "halted."}, {"Was drifted at block 180", "halted."}},
		},
		"a transition without a run": {paused, []Condition{{"Not ready", "unfinished: restart of validator-0."}}},
		"a run has died":             {died, []Condition{{"Interrupted", "the last run ended without a result."}}},
	} {
		require.Equal(t, c.want, Render(c.facts).Conditions, name)
	}
}

func TestStaleDataHasNoStatementInThePresentTense(t *testing.T) {
	t.Parallel()
	f := facts(many(5, gone))
	f.Chain.RespondedAt = noon.Add(-40 * time.Second)
	p := Render(f)
	require.Equal(t, []string{"was signing", "was not signing"}, []string{p.Validators[0].Note, p.Validators[4].Note})
	require.Nil(t, p.Power)
	require.EqualValues(t, "Unknown", p.State)
}

func TestAFailureThatWasFollowedByAnotherRunIsSuperseded(t *testing.T) {
	t.Parallel()
	f := afterFailure("no node responded")
	f.Network.Status.History = []v1alpha1.Operation{*f.Network.Status.LastOperation}
	history := Render(f).History
	require.Equal(t, []bool{false, true}, []bool{history[0].Superseded, history[1].Superseded})
}

func TestAHaltWithoutAReadyPodHasABarThatThePageCanDraw(t *testing.T) {
	t.Parallel()
	bar, err := json.Marshal(Render(facts(many(4)).halted()).Power)
	require.NoError(t, err)
	require.Contains(t, string(bar), `"live":[]`)
}

func TestANetworkWithoutARosterHasNoRows(t *testing.T) {
	t.Parallel()
	f := facts(many(5))
	f.Network.Status, f.Chain = v1alpha1.ValidatorNetworkStatus{}, ChainObservation{}
	require.Empty(t, Render(f).Validators)
}

func TestTheOperationIsUnknownWithoutTheAPIServer(t *testing.T) {
	t.Parallel()
	f := facts(many(5))
	f.NetworkReadAt = noon.Add(-40 * time.Second)
	require.Equal(t, "The lock cannot be read.", Render(f).CurrentOperation.Message)
}
