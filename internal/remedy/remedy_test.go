package remedy_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestACommandReachesTheCallersNetwork(t *testing.T) {
	t.Parallel()
	to := remedy.Caller{Via: remedy.ViaPlugin, Context: "it's", Namespace: "ns", Network: "net"}
	const context = `--context 'it'\''s'`
	for want, c := range map[string]remedy.Command{
		"kubectl rollcall roll a b " + context + " -n ns --network net":                  remedy.Roll("a", "b"),
		"kubectl rollcall -n x --network y status " + context:                            remedy.Status().ForNetwork("x", "y"),
		"kubectl rollcall handover NAME --in":                                            remedy.Handover("").WithParameter(operation.ParamSide, "in").WithoutCallerFlags(),
		"kubectl logs a " + context + " -n ns":                                           remedy.Kubectl("logs a"),
		"kubectl --context west logs a -n ns":                                            remedy.Kubectl("logs a").InCluster("west"),
		"kubectl " + context + " -n ns exec a -- ls":                                     remedy.Kubectl("exec a -- ls"),
		"kubectl rollcall new definitions | kubectl apply --server-side -f - " + context: remedy.UpdateCRDs(),
		"kubectl --context west -n x get a | kubectl replace -f - --context west":        remedy.Kubectl("get a").InNamespace("x").InCluster("west").PipedTo("kubectl replace -f -"),
		"--network NAME": remedy.NetworkSetting,
		"run again":      remedy.RunAgain,
	} {
		assert.Equal(t, want, to.Render(c.Advice()))
	}
}

func TestTextThatResemblesACommandIsNotChanged(t *testing.T) {
	t.Parallel()
	const log = "100%s \x00\x01 kubectl rollcall roll\x00"
	advice := remedy.New("%[2]s%[1]s, %[3]d", remedy.New("; run %s", remedy.Roll()), log, 7)
	require.Equal(t, log+"; run kubectl rollcall roll -n ns, 7", remedy.Caller{Namespace: "ns"}.Render(advice))
}

func TestAdviceSurvivesItsStoredForm(t *testing.T) {
	t.Parallel()
	advice := remedy.New("run %s, %s (or %s); then %s", remedy.Roll("v-10"), remedy.Roll(), remedy.Roll("v-1"), remedy.RunAgainToResume)
	encoded, err := json.Marshal(advice.Commands())
	require.NoError(t, err)
	var commands []remedy.Command
	require.NoError(t, json.Unmarshal(encoded, &commands))
	require.Equal(t, advice.String(), remedy.RestoreAdvice(advice.String(), commands).String())
	require.Empty(t, remedy.RestoreAdvice("kubectl rollcall roll v-10", []remedy.Command{remedy.Roll("v-1"), {Type: "OfALaterRelease"}}).Commands())
}

func TestAConfirmationIsNotRepeated(t *testing.T) {
	t.Parallel()
	interrupted := remedy.Resync("a").WithParameter(operation.ParamYes, true).WithParameter("deleteFirst", true).WithParameter(operation.ParamAllowPause, true)
	advice := remedy.New("%s; %s", remedy.Resync("a"), remedy.Resync("b")).WithConsentFlagsFrom(interrupted)
	require.Equal(t, "kubectl rollcall resync a --allow-pause; kubectl rollcall resync b", advice.String())
}

func TestATaskIsDataWithoutACommandLine(t *testing.T) {
	t.Parallel()
	advice := remedy.New("%s, %s, or %s", remedy.RestoreKey.WithText("restore the key"), remedy.SetFieldTask("set", "spec.a"), remedy.SetFieldTask("lower", "spec.b"))
	to := remedy.Caller{Namespace: "ns"}
	require.Equal(t, "restore the key, set spec.a, or lower spec.b", to.Render(advice))
	require.False(t, advice.HasCommandLine())
	all := to.Remedies("Refused", remedy.RestoreAdvice(advice.String(), advice.Commands()))
	require.Len(t, all, 3)
	require.Equal(t, remedy.RestoreKey, all[0].Task())
	require.Equal(t, "spec.b", all[2].Subject())
}
