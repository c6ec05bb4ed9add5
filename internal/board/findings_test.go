package board

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestTheBoardDoesNotAdviseRepeatingAFailedRestart(t *testing.T) {
	t.Parallel()
	f := facts(many(5))
	f.Network.Status.LastOperation = &v1alpha1.Operation{
		Type: "roll", Phase: v1alpha1.OperationFailed, Message: "validator-0 did not sign after the restart, which cannot be undone",
		Plan: `{"rolling": {"ordinals": [0, 1, 2, 3, 4], "fresh": true, "noRollback": true}}`,
	}
	f.Network.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionStalled, Status: "True", Reason: "TimedOut"}}
	advice := Render(f).Advice[0]
	require.NotContains(t, advice.Reason, "again")
	require.Equal(t, "kubectl rollcall -n ns history", advice.Command)
}

func TestTheHeadlineNamesTheHaltForAnUpgrade(t *testing.T) {
	t.Parallel()
	f := facts(many(4, gone))
	f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Height: f.Chain.Height}}
	require.Equal(t, `The chain is halted at height 187 for upgrade "v2"`, Render(f).Headline)
	f.Chain.Height++
	require.Contains(t, Render(f).Headline, "3 of 4 validators are signing")
}

func TestASilentValidatorIsNoRiskBesideAStrongExternalOne(t *testing.T) {
	t.Parallel()
	require.Equal(t, "validator-0 is not signing. The chain continues unless its external validator fails.", Render(facts(many(1, gone), 10).others(1, all)).Detail)
}

func TestARecordedForeignKeyIsShownWithoutAFullCensus(t *testing.T) {
	t.Parallel()
	f := facts(many(5))
	f.Network.Status.Roster[2].KeyMismatch = "OTHER"
	p := Render(f)
	require.Equal(t, "All 5 validators are signing, but 1 needs attention", p.Headline)
	require.Contains(t, p.Advice[0].Reason, "holds consensus key OTHER")
}
