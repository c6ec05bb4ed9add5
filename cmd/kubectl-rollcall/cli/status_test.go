package cli

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// recorded is a network whose last run was refused after one that succeeded.
func recorded() *v1alpha1.ValidatorNetwork {
	at := func(minute int) *metav1.Time { return new(metav1.Date(2026, 12, 1, 10, minute, 0, 0, time.UTC)) }
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "chain"}}
	n.Spec.Validators, n.Spec.Chain.ChainID, n.Spec.Workload.StatefulSet = 2, "demo-1", "validator"
	n.Status = v1alpha1.ValidatorNetworkStatus{
		Height: 42, Validators: 2, Bonded: 2, Signing: 1,
		Conditions: []metav1.Condition{
			{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Message: "validator-1 doesn't sign"},
			{Type: v1alpha1.ConditionDrifted, Status: metav1.ConditionTrue, Message: "Silent: validator-1"},
			{Type: v1alpha1.ConditionStalled, Status: metav1.ConditionFalse, Message: "never shown"},
		},
		Roster: []v1alpha1.RosterEntry{
			{Ordinal: 0, State: "Bonded", Signing: true, Power: 100, JoinedHeight: 7, Address: "AA", Operator: "opaa", Tx: "t0"},
			{Ordinal: 1, State: "Bonded", Power: 100, Address: "BB", Operator: "opbb"},
		},
		LastOperation: &v1alpha1.Operation{
			Type: "scale-down", Validators: 1, Phase: v1alpha1.OperationFailed, Step: "plan", User: "ann", Token: 2,
			Run: v1alpha1.RunReference{Kind: "Workflow", Name: "scale-down-x"}, StartedAt: at(5), FinishedAt: at(6), Message: "below the minimum",
		},
		History: []v1alpha1.Operation{{
			Type: "scale-up", Validators: 2, Phase: v1alpha1.OperationSucceeded, Step: "save-state", User: "ann", Token: 1,
			Run: v1alpha1.RunReference{Kind: "Job", Name: "up"}, StartedAt: at(1), FinishedAt: at(3), Message: "done",
		}},
	}
	return n
}

func TestStatusForPeople(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	free := statusView{Network: recorded(), Lock: &lock.Info{Token: 2}}
	require.NoError(t, free.writeText(&out))
	text := out.String()
	for _, want := range []string{
		"Network chain/demo on chain demo-1, as recorded at height 42",
		"2 desired, 2 running, 2 in consensus, 1 signing, 0 jailed",
		"False: validator-1 doesn't sign",
		"True: Silent: validator-1",
		"free (last token 2)",
		"scale-down to 1 by ann (Workflow scale-down-x, token 2): Failed in step plan, ",
		"below the minimum",
		"validator-0  Bonded  yes     100    7       -     AA\n",
		"validator-1  Bonded  no      100    -       -     BB\n",
	} {
		require.Contains(t, text, want)
	}
	require.NotContains(t, text, "never shown")
	require.NotContains(t, text, "opaa")
	require.NotContains(t, text, "\x1b", "colours are for terminals")

	out.Reset()
	require.NoError(t, statusView{Network: recorded(), wide: true}.writeText(&out))
	require.Contains(t, out.String(), "AA       opaa      t0\n")
	require.Contains(t, out.String(), "never acquired, or not readable")
}

func TestStatusForPrograms(t *testing.T) {
	t.Parallel()
	want := statusView{Network: recorded(), Lock: &lock.Info{Token: 2}}
	for format, parse := range map[string]func([]byte, any) error{
		"json": json.Unmarshal,
		"yaml": func(b []byte, into any) error { return yaml.UnmarshalStrict(b, into) },
	} {
		var out bytes.Buffer
		require.NoError(t, (&outputFlag{format: format}).print(&out, want))
		var got statusView
		require.NoError(t, parse(out.Bytes(), &got), format)
		require.Equal(t, want.Network.Status.Roster, got.Network.Status.Roster, format)
		require.Equal(t, want.Lock.Token, got.Lock.Token, format)
	}
}

func TestHistoryBeginsWithTheNewest(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	require.NoError(t, historyOf(recorded()).writeText(&out))
	require.Regexp(t, `^OPERATION .*\nscale-down .*\nscale-up .*\n$`, out.String())
	out.Reset()
	require.NoError(t, historyOf(&v1alpha1.ValidatorNetwork{}).writeText(&out))
	require.Equal(t, "no operation is recorded\n", out.String())
}

func TestStoredAdviceGetsTheCallersFlags(t *testing.T) {
	t.Parallel()
	n := recorded()
	network.FailOperation(n, "", "plan", v1alpha1.ReasonRefused, remedy.New("run: %s", remedy.Roll()), time.Now())
	p := statusView{Network: n, caller: remedy.Caller{Context: "test", Namespace: "chain"}}
	const line = "kubectl rollcall roll --context test -n chain"
	require.Regexp(t, "Stalled.*True: run: "+line, statusText(t, p))
	require.Equal(t, []remedy.Remedy{{Reason: v1alpha1.ReasonRefused, Line: line, Command: remedy.Roll()}}, p.withLiveValues().Remedies)
}
