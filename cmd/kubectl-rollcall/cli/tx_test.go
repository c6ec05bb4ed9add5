package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const offlineFiles = "../../../internal/chain/cosmos/testdata/offline/"

// networkWithUnjail returns a network that has prepared the transaction of multi-signed.json.
func networkWithUnjail(t *testing.T) *v1alpha1.ValidatorNetwork {
	t.Helper()
	unsigned, err := os.ReadFile(offlineFiles + "multi-unsigned.json")
	require.NoError(t, err)
	signed, err := readSignedFile(nil, offlineFiles+"multi-signed.json")
	require.NoError(t, err)
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Namespace: "live", Name: "main"}}
	n.Spec.Chain.ChainID, n.Spec.Workload.StatefulSet, n.Spec.Safety.MaxValidators = "test-1", "validator", 4
	n.Status.Roster = []v1alpha1.RosterEntry{{Operator: signed.Operator(), Prepared: &v1alpha1.PreparedTx{
		Kind: v1alpha1.TxUnjail, JSON: string(unsigned), Account: "cosmos1account", AccountNumber: "7", Sequence: "3",
		Operation: operation.Unjail, Names: []string{"validator-0"},
	}}}
	return n
}

func TestTxShowPrintsOnlyTheTransactionToStandardOutput(t *testing.T) {
	n := networkWithUnjail(t)
	for _, names := range [][]string{nil, {" Validator-0 "}} {
		var out, commands strings.Builder
		require.NoError(t, showPreparedTx(&out, &commands, remedy.Caller{}, n, names))
		require.JSONEq(t, n.Status.Roster[0].Prepared.JSON, out.String())
		require.Contains(t, commands.String(), "--chain-id test-1 --account-number 7 --sequence 3")
		require.Contains(t, commands.String(), "kubectl rollcall -n live --network main tx submit signed.json")
	}
	require.ErrorContains(t, showPreparedTx(nil, nil, remedy.Caller{}, n, []string{"validator-1"}), "no transaction is prepared for validator-1")
	require.ErrorContains(t, showPreparedTx(nil, nil, remedy.Caller{}, n, []string{"other"}), `no validator "other"`)
	n.Status.Roster[0].Prepared.Hash = "AB"
	require.ErrorContains(t, showPreparedTx(nil, nil, remedy.Caller{}, n, nil), "no transaction waits")
}

func TestTxSubmitRefusesBeforeItStartsARun(t *testing.T) {
	file, err := readSignedFile(nil, offlineFiles+"multi-signed.json")
	require.NoError(t, err)
	_, err = findMatchingPreparedTx(networkWithUnjail(t), file)
	require.NoError(t, err)
	for cause, change := range map[string]func(*v1alpha1.ValidatorNetwork){
		"for another chain":           func(n *v1alpha1.ValidatorNetwork) { n.Spec.Chain.ChainID = "test-2" },
		"was not prepared by network": func(n *v1alpha1.ValidatorNetwork) { n.Status.Roster[0].Operator = "other" },
		"was already used":            func(n *v1alpha1.ValidatorNetwork) { n.Status.Roster[0].Prepared.Hash = "AB" },
		"is stale":                    func(n *v1alpha1.ValidatorNetwork) { n.Status.Roster[0].Prepared.Obsolete = true },
		"prepared for sequence 4":     func(n *v1alpha1.ValidatorNetwork) { n.Status.Roster[0].Prepared.Sequence = "4" },
	} {
		n := networkWithUnjail(t)
		change(n)
		_, err := findMatchingPreparedTx(n, file)
		require.ErrorContains(t, err, cause)
		require.Equal(t, fault.Refused, fault.CodeOf(err), cause)
	}
	_, err = readSignedFile(nil, t.TempDir())
	require.Equal(t, fault.Config, fault.CodeOf(err), "a directory")
}
