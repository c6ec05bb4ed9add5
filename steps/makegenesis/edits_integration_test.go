//go:build integration

package makegenesis_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAnEditAfterTheGenesisIsReportedUntilANewGenesisHasIt(t *testing.T) {
	const unedited = "chain pocket-devnet-1 has 5 accounts, and 4 validators in its genesis"
	p := newPlace(t)
	t.Setenv("ROLLCALL_GENESIS_FUNDS", p.Funds)
	_, err := p.run(t.Context(), nil)
	require.NoError(t, err)
	secrets := p.secrets(t)

	p.Funds = "700000000000upokt"
	t.Setenv("ROLLCALL_GENESIS_FUNDS", p.Funds)
	require.NoError(t, os.WriteFile(filepath.Join(p.Settings, "genesis.yaml"), []byte("staking: {params: {unbonding_time: 90s}}"), 0o600))
	for _, stage := range []string{"draft", "store"} {
		rerun := p
		rerun.Stage = stage
		message, err := rerun.run(t.Context(), nil)
		require.NoError(t, err)
		require.Contains(t, message, "staking.params.unbonding_time in genesis.yaml is 90s, but was 60s", stage)
		require.Contains(t, message, "ROLLCALL_GENESIS_FUNDS is 700000000000upokt, but was 100000000000upokt", stage)
	}

	p.stopAndDeleteClaims(t)
	configMaps := p.Admin().CoreV1().ConfigMaps(p.NS)
	require.NoError(t, configMaps.Delete(t.Context(), "chain-genesis", metav1.DeleteOptions{}))
	for range 2 {
		message, err := p.run(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, unedited, message)
	}
	stored, err := configMaps.Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.NoError(t, err)
	require.Contains(t, stored.Data["genesis.json"], `"unbonding_time": "90s"`)
	require.Contains(t, stored.Data["genesis.json"], `"amount": "700000000000"`)
	require.Equal(t, secrets, p.secrets(t), "the keys stay")
}
