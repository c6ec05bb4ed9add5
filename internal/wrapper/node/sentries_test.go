package node

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheUsersTopologyIsKept(t *testing.T) {
	t.Parallel()
	const sentries = "p2p.persistent_peers = \"s0@sentry-0:26656, s1@sentry-1:26656\"\np2p.pex = false\np2p.external_address = \"validator.example.com:26656\"\n"
	for name, c := range map[string]struct {
		join, settings, peers, address string
		pex                            bool
	}{
		"a joined node dials only its sentries":      {"chain-1", sentries, "s0@sentry-0:26656,s1@sentry-1:26656", "validator.example.com:26656", false},
		"a node of a new chain keeps its siblings":   {"", sentries, "s0@sentry-0:26656,s1@sentry-1:26656,f@found:26656", "validator.example.com:26656", false},
		"a name with dashes is the same setting":     {"chain-1", "[p2p]\npersistent-peers = \"s0@sentry-0:26656\"\n", "s0@sentry-0:26656", "10.0.0.1:26656", true},
		"empty settings leave the choice to the pod": {"chain-1", "[p2p]\npersistent_peers = \"\"\nexternal_address = \"\"\n", "f@found:26656", "10.0.0.1:26656", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := Config{Name: "validator-0", IP: "10.0.0.1", Home: t.TempDir(), MemoryDir: t.TempDir(), Join: Join{ChainID: c.join}}
			defaults := filepath.Join(config.defaultsDir(), "config")
			require.NoError(t, os.MkdirAll(defaults, 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(defaults, "config.toml"), []byte("[p2p]\npex = true\npersistent_peers = \"\"\nexternal_address = \"\"\n"), 0o600))
			require.NoError(t, config.writeConfigFiles(settingsFiles{"config.toml": c.settings}, []string{"f@found:26656"}, false))
			written, err := readSettings(filepath.Join(config.Home, "config", "config.toml"), "config.toml")
			require.NoError(t, err)
			p2p := written["p2p"].(map[string]any)
			require.Equal(t, c.peers, p2p["persistent_peers"])
			require.Equal(t, c.address, p2p["external_address"])
			require.Equal(t, c.pex, p2p["pex"])
		})
	}
}

func TestAddressesWithCredentialsComeFromTheEnvironment(t *testing.T) {
	t.Setenv("ROLLCALL_RPC_1", "https://a.example.com/s3cret")
	parse := func(args ...string) (j Join, err error) {
		f := flag.NewFlagSet("", flag.ContinueOnError)
		f.SetOutput(io.Discard)
		j.RegisterFlags(f)
		err = f.Parse(args)
		return j, err
	}
	j, err := parse("--rpc={ROLLCALL_RPC_1},https://b.example.com", "--genesis-url={ROLLCALL_RPC_1}/genesis")
	require.NoError(t, err)
	require.EqualValues(t, "https://a.example.com:443/s3cret", j.RPC[0])
	require.Equal(t, "https://a.example.com/s3cret/genesis", j.GenesisURL)
	_, err = parse("--rpc={ROLLCALL_RPC_1},{ROLLCALL_RPC_2}")
	require.ErrorContains(t, err, "ROLLCALL_RPC_2, which is not set")
	require.NotContains(t, err.Error(), "s3cret")
}
