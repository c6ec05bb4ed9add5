package makegenesis

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/hex"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A ConfigMap holds a megabyte.
func TestALargeGenesisIsPacked(t *testing.T) {
	t.Parallel()
	noise := make([]byte, maxUncompressedSize/2)
	_, err := rand.Read(noise)
	require.NoError(t, err)
	small, large := []byte(hex.EncodeToString(noise)), []byte(hex.EncodeToString(noise)+" ")

	c, err := ConfigMap("demo", nil, &genesis.Summary{}, small)
	require.NoError(t, err)
	require.Equal(t, string(small), c.Data["genesis.json"])
	require.Empty(t, c.BinaryData)

	c, err = ConfigMap("demo", nil, &genesis.Summary{}, large)
	require.NoError(t, err)
	require.NotContains(t, c.Data, "genesis.json")
	z, err := gzip.NewReader(bytes.NewReader(c.BinaryData["genesis.json.gz"]))
	require.NoError(t, err)
	text, err := io.ReadAll(z)
	require.NoError(t, err)
	require.True(t, bytes.Equal(large, text))
}

func TestFunds(t *testing.T) {
	t.Parallel()
	all, err := parseFunds("1000stake, 500ibc/ABC")
	require.NoError(t, err)
	require.Equal(t, []genesis.Coin{{Denom: "stake", Amount: "1000"}, {Denom: "ibc/ABC", Amount: "500"}}, all)
	for _, text := range []string{"", "5", "stake", "-5stake", "5stake,"} {
		_, err := parseFunds(text)
		require.ErrorContains(t, err, "is not an amount such as 1000000000stake")
	}
}

func TestWhoAValidatorIsByItsSecret(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	n.Spec.Keys = v1alpha1.KeysSpec{Secret: "{pod}-keys", ConsensusEntry: genesis.ConsensusEntry, OperatorEntry: genesis.OperatorEntry} // the API server's defaults
	m := genesisMaker{session: &step.Session{Collector: census.Collector{Clients: &kube.Clients{Namespace: "mine"}, Network: n}}}
	adapter, err := cosmos.New(map[string]string{"bech32Prefix": "pokt"}, "test-1", []chain.Endpoint{"http://x"})
	require.NoError(t, err)
	content, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	v, err := m.parseValidator(t.Context(), adapter, "validator-3-keys", content, 3)
	require.NoError(t, err)
	require.Equal(t, "validator-3", v.Name)
	require.Equal(t, keys.Address(v.Keys.Consensus), v.ConsensusAddress)
	require.Regexp(t, "^poktvaloper1", v.Operator)
	require.Regexp(t, "^[0-9a-f]{40}$", v.NodeID)

	delete(content, genesis.OperatorEntry)
	_, err = m.parseValidator(t.Context(), adapter, "validator-3-keys", content, 3)
	require.ErrorContains(t, err, "Secret mine/validator-3-keys")
}
