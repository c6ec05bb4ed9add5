package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

func TestJoiningAChainThatExists(t *testing.T) {
	t.Parallel()
	const text = `{"chain_id":"recorded-1"}`
	recorded(t, "127.77.9.15", atNine())
	recorded(t, "127.77.9.16", atNine(`"id":"00`, `"id":"11`))
	published := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }))
	defer published.Close()

	c := site(t)
	require.NoError(t, os.Remove(c.GenesisDir+"/genesis.json"))
	c.Join = Join{
		ChainID: "recorded-1", GenesisURL: published.URL, GenesisSHA256: join.Digest([]byte("another")),
		RPC: []chains.Endpoint{"http://127.77.9.15:26657", "http://127.77.9.16:26657"},
	}
	_, err := run(t, c)
	require.ErrorContains(t, err, "the genesis has changed since this network's manifest was generated")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.NoFileExists(t, c.Home+"/config/genesis.json")

	c.Join.GenesisSHA256 = join.Digest([]byte(text))
	code, err := run(t, c)
	require.NoError(t, err)
	require.Equal(t, 42, code)
	require.NoError(t, join.CheckDigest(read(t, c.Home, "config", "genesis.json"), c.Join.GenesisSHA256))
	saw := settings(t, c.Home, "saw-config.toml")
	require.Equal(t, map[string]any{
		"enable": true, "rpc_servers": "http://127.77.9.15:26657,http://127.77.9.16:26657", "temp_dir": c.Home + "/statesync",
		"trust_height": int64(8), "trust_hash": saw["statesync"].(map[string]any)["trust_hash"],
	}, saw["statesync"])
	require.Contains(t, saw["p2p"].(map[string]any)["persistent_peers"], "00326a3fb1aecf2d18025b0a231db406df37f8a3@127.58.216.1:26656,")

	// Once it has followed the chain and signed, it needs nobody's help to go on.
	require.NoError(t, os.Mkdir(c.Home+"/data/cs.wal", 0o700))
	require.NoError(t, os.WriteFile(signingStateFile(c.Home), []byte(`{"height":"7","round":0,"step":3}`), 0o600))
	published.Close()
	c.Join.RPC = []chains.Endpoint{"http://127.77.9.17:26657", "http://127.77.9.18:26657"}
	_, err = run(t, c)
	require.NoError(t, err)
	require.NotContains(t, settings(t, c.Home, "saw-config.toml"), "statesync")
}
