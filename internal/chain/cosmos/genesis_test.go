package cosmos

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func mustAdapter(t *testing.T, options map[string]string) *Adapter {
	t.Helper()
	a, err := New(options, "test-1", []chain.Endpoint{"http://127.0.0.1:1"})
	require.NoError(t, err)
	return a
}

// The demo chain has started from a genesis with this transaction. It signs what its own
// encoder makes of the JSON, so that any change here could be one that no chain takes.
func TestGenesisTxIsTheOneThatAChainHasTaken(t *testing.T) {
	t.Parallel()
	tx, err := mustAdapter(t, nil).GenesisTx(mustValidator(t, words12), GenesisStake{
		Moniker: "validator-4", Amount: "100000000stake", Fee: "500stake", MinCommission: "0.250000000000000000",
	})
	require.NoError(t, err)
	want, err := os.ReadFile(filepath.Join("testdata", "genesis_tx.json"))
	require.NoError(t, err)
	require.JSONEq(t, string(want), string(tx))
}

func TestWhatNoGenesisTxIsMadeOf(t *testing.T) {
	t.Parallel()
	for want, scene := range map[string]struct {
		options map[string]string
		stake   GenesisStake
	}{
		"cannot generate a genesis for operators with Ethereum keys; set the chain option operatorKey to secp256k1 if the chain also accepts that key type": {
			map[string]string{"operatorKey": "ethsecp256k1"}, GenesisStake{Amount: "1stake"}},
		`the genesis transaction fee "0.5stake" is not an amount such as 500utia`:             {nil, GenesisStake{Amount: "1stake", Fee: "0.5stake"}},
		`stake amount "1atom" has the denomination atom, but the chain option denom is stake`: {nil, GenesisStake{Amount: "1atom"}},
	} {
		_, err := mustAdapter(t, scene.options).GenesisTx(mustValidator(t, words12), scene.stake)
		require.EqualError(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}

func TestAGenesisTxOfAnOperatorWithAnEthereumKey(t *testing.T) {
	t.Parallel()
	const keyType = "/cosmos.evm.crypto.v1.ethsecp256k1.PubKey"
	raw, err := mustAdapter(t, ethereumOptions()).GenesisTx(mustValidator(t, hardhat), GenesisStake{Amount: "1stake", KeyType: keyType})
	require.NoError(t, err)
	var tx struct {
		AuthInfo struct {
			Signers []struct {
				Key struct {
					Type string `json:"@type"`
				} `json:"public_key"`
			} `json:"signer_infos"`
		} `json:"auth_info"`
		Signatures [][]byte
	}
	require.NoError(t, json.Unmarshal(raw, &tx))
	require.Equal(t, keyType, tx.AuthInfo.Signers[0].Key.Type)
	require.Len(t, tx.Signatures[0], 65)
}
