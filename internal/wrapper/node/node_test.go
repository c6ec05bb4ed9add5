package node

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

func TestMain(m *testing.M) {
	// The chain's program of these tests is this one, called by another name.
	if filepath.Base(os.Args[0]) == "testd" {
		os.Exit(testd(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// testd writes default files as a chain's program does, and starts by telling what it has found.
func testd(args []string) int {
	home := args[len(args)-1]
	config := filepath.Join(home, "config")
	if args[0] != "init" {
		for _, name := range []string{"config.toml", "app.toml"} {
			text, err := os.ReadFile(filepath.Join(config, name))
			if err != nil {
				return 1
			}
			if err := os.WriteFile(filepath.Join(home, "saw-"+name), text, 0o600); err != nil {
				return 1
			}
		}
		if text, err := os.ReadFile(filepath.Join(home, "last-words")); err == nil {
			fmt.Fprintln(os.Stderr, string(text))
		}
		return 42
	}
	for name, text := range map[string]string{
		"config.toml":  "moniker = \"x\"\ndb_backend = \"goleveldb\"\n[p2p]\naddr-book-strict = true\n[consensus]\ntimeout_commit = \"5s\"\n[tx_index]\nindexer = \"null\"\n",
		"app.toml":     "minimum-gas-prices = \"1x\"\nrate = 1.0\n",
		"genesis.json": `{"chain_id":"new-1"}`,
	} {
		if os.MkdirAll(config, 0o700) != nil || os.WriteFile(filepath.Join(config, name), []byte(text), 0o600) != nil {
			return 1
		}
	}
	return 0
}

// site is a pod's folders, with the keys and the genesis of a network of its own.
func site(t *testing.T) Config {
	t.Helper()
	dir := t.TempDir()
	c := Config{
		Name: "validator-0", IP: "192.0.2.7", ListenAddress: "0.0.0.0", Home: dir + "/home", MemoryDir: dir + "/memory", SecretsDir: dir + "/secrets", GenesisDir: dir + "/genesis", SettingsDir: dir + "/settings",
		BinaryName: dir + "/bin/testd", InitArgs: []string{"init"}, StartArgs: []string{"start"}, ReadyAddress: "127.0.0.1:0", PeerTimeout: time.Second, DNSSettleTime: time.Second,
	}
	for _, d := range []string{"home", "memory", "secrets", "genesis", "settings", "bin"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, d), 0o700))
	}
	self, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, os.Symlink(self, c.BinaryName))
	giveKeys(t, c)
	id, err := genesis.NodeID(read(t, c.SecretsDir, genesis.NodeEntry))
	require.NoError(t, err)
	write(t, c.GenesisDir+"/genesis.json", `{"chain_id":"test-1"}`)
	write(t, c.GenesisDir+"/persistent_peers", id+"@validator-0.invalid:26656\n")
	write(t, c.GenesisDir+"/later_peers", "\n")
	write(t, c.SettingsDir+"/config.toml", "consensus.timeout_commit = \"1s\"\nmoniker = \"mine\"\n")
	write(t, c.SettingsDir+"/app.toml", "minimum_gas_prices = \"0x\"\n")
	return c
}

func giveKeys(t *testing.T, c Config) {
	t.Helper()
	made, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	for name, content := range made {
		require.NoError(t, os.WriteFile(filepath.Join(c.SecretsDir, name), content, 0o600))
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func read(t *testing.T, parts ...string) []byte {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(parts...))
	require.NoError(t, err)
	return raw
}

func run(t *testing.T, c Config) (int, error) {
	t.Helper()
	return Run(t.Context(), c, slog.New(slog.DiscardHandler))
}

func settings(t *testing.T, path ...string) map[string]any {
	t.Helper()
	all := map[string]any{}
	require.NoError(t, toml.Unmarshal(read(t, path...), &all))
	return all
}

func TestTheProgramFindsDefaultsThenSettingsThenThePodsOwn(t *testing.T) {
	t.Parallel()
	c := site(t)
	code, err := run(t, c)
	require.NoError(t, err)
	require.Equal(t, 42, code, "the program's own exit code")
	keys := c.MemoryDir + "/keys/"
	require.Equal(t, map[string]any{
		"moniker": "validator-0", "db_backend": "goleveldb", "priv_validator_key_file": keys + "priv_validator_key.json", "node_key_file": keys + "node_key.json",
		"consensus": map[string]any{"timeout_commit": "1s"},
		"p2p": map[string]any{
			"laddr": "tcp://0.0.0.0:26656", "external_address": "192.0.2.7:26656", "persistent_peers": "", "addr-book-strict": false, "allow_duplicate_ip": true,
			"addr_book_file": filepath.Join(c.MemoryDir, "addrbook.json"),
		},
		"rpc": map[string]any{"laddr": "tcp://0.0.0.0:26657"}, "tx_index": map[string]any{"indexer": "kv"}, "storage": map[string]any{"discard_abci_responses": false},
		"instrumentation": map[string]any{"prometheus": true, "prometheus_listen_addr": "0.0.0.0:26660"},
	}, settings(t, c.Home, "saw-config.toml"))
	require.Equal(t, map[string]any{"minimum-gas-prices": "0x", "rate": 1.0}, settings(t, c.Home, "saw-app.toml"))

	require.Equal(t, read(t, c.SecretsDir, "priv_validator_key.json"), read(t, keys, "priv_validator_key.json"))
	require.NoFileExists(t, c.Home+"/config/priv_validator_key.json", "keys aren't on the volume")
	code, err = run(t, c)
	require.NoError(t, err, "again, on the same volume")
	require.Equal(t, 42, code)
}

func TestARestartedContainerStartsWithoutAnAddressBook(t *testing.T) {
	t.Parallel()
	c := site(t)
	_, err := run(t, c)
	require.NoError(t, err)
	book := filepath.Join(c.MemoryDir, "addrbook.json")
	write(t, book, `{"addrs": [{"addr": {"ip": "192.0.2.8", "port": 26656}}]}`)
	_, err = run(t, c)
	require.NoError(t, err)
	require.NoFileExists(t, book)
}

func TestAVolumeOfAnotherKeyOrNetwork(t *testing.T) {
	t.Parallel()
	sign := func(t *testing.T, c Config) {
		write(t, signingStateFile(c.Home), `{"height":"7","round":0,"step":3}`)
	}
	for name, scene := range map[string]struct {
		change func(t *testing.T, c Config)
		want   string
	}{
		"another key":           {func(t *testing.T, c Config) { sign(t, c); giveKeys(t, c) }, "but Secret validator-0-keys has key "},
		"another network":       {func(t *testing.T, c Config) { write(t, c.GenesisDir+"/genesis.json", `{"chain_id":"test-2"}`) }, "belongs to another network"},
		"signing state is lost": {func(t *testing.T, c Config) { require.NoError(t, os.Remove(signingStateFile(c.Home))) }, "the signing state of validator-0 is lost"},
		"signing state is cut":  {func(t *testing.T, c Config) { write(t, signingStateFile(c.Home), `{"hei`) }, "the key must not sign without its signing state"},
		"signed by who knows": {func(t *testing.T, c Config) {
			sign(t, c)
			require.NoError(t, os.Remove(identityFile(c.Home)))
		}, "has signed with an unknown key before; run: kubectl rollcall resync validator-0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := site(t)
			_, err := run(t, c)
			require.NoError(t, err)
			scene.change(t, c)
			require.NoError(t, os.RemoveAll(c.Home+"/saw-config.toml"))
			_, err = run(t, c)
			require.ErrorContains(t, err, scene.want)
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.NoFileExists(t, c.Home+"/saw-config.toml", "the program isn't started")
		})
	}
}

func TestTheDefaultGenesis(t *testing.T) {
	t.Parallel()
	c, out := site(t), t.TempDir()
	write(t, c.SettingsDir+"/app.toml", "a = 1\n\nb 2\n")
	err := DefaultGenesis(t.Context(), c, "new-1", out)
	require.ErrorContains(t, err, "ConfigMap chain-settings, entry app.toml, line 3: invalid TOML: ")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.NoFileExists(t, out+"/genesis.json", "no network begins with settings that its nodes can't read")

	write(t, c.SettingsDir+"/app.toml", "a = 1\n")
	require.NoError(t, DefaultGenesis(t.Context(), c, "new-1", out))
	require.JSONEq(t, `{"chain_id":"new-1"}`, string(read(t, out, "genesis.json")))
}

func TestWhatIsWrongWithAPod(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct {
		change func(t *testing.T, c *Config)
		want   string
	}{
		"no Secret": {
			func(t *testing.T, c *Config) { require.NoError(t, os.Remove(c.SecretsDir+"/priv_validator_key.json")) },
			"has no priv_validator_key.json: either the pod does not mount the validator's Secret, or that Secret or its entry is missing",
		},
		"a malformed node key": {
			func(t *testing.T, c *Config) { write(t, c.SecretsDir+"/node_key.json", `{"priv_key":"sesame"}`) },
			"invalid key for validator-0 in Secret validator-0-keys: not a CometBFT node key",
		},
		"a malformed consensus key": {
			func(t *testing.T, c *Config) {
				write(t, c.SecretsDir+"/priv_validator_key.json", `{"priv_key":"sesame"}`)
			},
			"invalid key for validator-0 in Secret validator-0-keys: not a CometBFT key file",
		},
		"no genesis": {
			func(t *testing.T, c *Config) { require.NoError(t, os.Remove(c.GenesisDir+"/genesis.json")) },
			"check that ConfigMap chain-genesis is mounted",
		},
		"a malformed list of peers": {
			func(t *testing.T, c *Config) { write(t, c.GenesisDir+"/persistent_peers", "validator-0.validator") },
			`"validator-0.validator" is not id@host:port`,
		},
		"settings that aren't TOML": {
			func(t *testing.T, c *Config) { write(t, c.SettingsDir+"/app.toml", "a = 1\n\nb 2\n") },
			"ConfigMap chain-settings, entry app.toml, line 3: invalid TOML: ",
		},
		"a program that can't init": {
			func(_ *testing.T, c *Config) { c.InitArgs = []string{"start", "--home", "/nowhere"} },
			": exit status 1: ",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := site(t)
			scene.change(t, &c)
			_, err := run(t, c)
			require.ErrorContains(t, err, scene.want)
			require.NotContains(t, err.Error(), "sesame")
			require.Equal(t, fault.Config, fault.CodeOf(err))
		})
	}
}

// The error names any other chain binary on the PATH, and the demo's environment has one.
func TestAPodWithoutItsChainBinary(t *testing.T) {
	c := site(t)
	c.BinaryName = "nosuchd"
	t.Setenv("PATH", t.TempDir())
	_, err := run(t, c)
	require.ErrorContains(t, err, "nosuchd is not in this image (searched ")
	require.NotContains(t, err.Error(), "sesame")
	require.Equal(t, fault.Config, fault.CodeOf(err))
}

// The volume and the ConfigMap are as release 4080499 left them: its network has no list of
// those who may join, and its nodes' settings and keys were elsewhere.
func TestAVolumeOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	c := site(t)
	require.NoError(t, os.Remove(c.GenesisDir+"/later_peers"))
	key, err := keys.ParseConsensus(read(t, c.SecretsDir, genesis.ConsensusEntry))
	require.NoError(t, err)
	left := map[string]string{
		"data/identity.json": fmt.Sprintf(`{"consensus_address":%q,"genesis_sha256":"%x"}`, keys.Address(key), sha256.Sum256(read(t, c.GenesisDir, "genesis.json"))),
		"data/priv_validator_state.json": `{
  "height": "1042",
  "round": 0,
  "step": 3,
  "signature": "fB1Zy0mOZkq0fW0Cq1VvKc0T3T0Zg0pUO2C7pV7K7sQ0dJ8u5gQm5o0l4h1g3sWl5mJw4y0h0V7c9cXb3k1ABg==",
  "signbytes": "0A0B"
}`,
		"config/config.toml": "moniker = \"validator-0\"\npriv_validator_key_file = \"/keys/priv_validator_key.json\"\n",
		"config/app.toml":    "minimum-gas-prices = \"0stake\"\n",
	}
	for name, text := range left {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(c.Home, name)), 0o700))
		write(t, filepath.Join(c.Home, name), text)
	}
	code, err := run(t, c)
	require.NoError(t, err)
	require.Equal(t, 42, code, "the program runs")
	for _, name := range []string{"data/identity.json", "data/priv_validator_state.json"} {
		require.Equal(t, left[name], string(read(t, c.Home, name)), "the key goes on from what it has signed")
	}
	require.Equal(t, c.MemoryDir+"/keys/priv_validator_key.json", settings(t, c.Home, "saw-config.toml")["priv_validator_key_file"])
}

// takeKey leaves only the public half of the consensus key in the Secret.
func takeKey(t *testing.T, c Config) {
	t.Helper()
	require.NoError(t, os.Remove(filepath.Join(c.SecretsDir, genesis.ConsensusEntry)))
	write(t, filepath.Join(c.SecretsDir, publicKeyEntry), `{}`)
}

func TestARemoteSignerHasTheKey(t *testing.T) {
	t.Parallel()
	c := site(t)
	_, err := run(t, c)
	require.NoError(t, err)
	signed := `{"height":"7","round":0,"step":3}`
	write(t, signingStateFile(c.Home), signed)
	claimed := read(t, identityFile(c.Home))
	takeKey(t, c)
	_, err = run(t, c)
	require.NoError(t, err, "a signer takes over the key of a volume")
	saw := settings(t, c.Home, "saw-config.toml")
	require.Equal(t, "tcp://0.0.0.0:26659", saw["priv_validator_laddr"])
	require.Equal(t, c.MemoryDir+"/keys/unused_state.json", saw["priv_validator_state_file"])
	require.NoFileExists(t, c.MemoryDir+"/keys/priv_validator_key.json", "the node doesn't have the key any more")
	require.Equal(t, signed, string(read(t, signingStateFile(c.Home))), "what the volume's own key has signed isn't forgotten")
	require.Equal(t, claimed, read(t, identityFile(c.Home)))
}

func TestAVolumeOfASignersNodeGetsAKeyOfItsOwn(t *testing.T) {
	t.Parallel()
	c := site(t)
	key := read(t, c.SecretsDir, genesis.ConsensusEntry)
	takeKey(t, c)
	_, err := run(t, c)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(c.SecretsDir, genesis.ConsensusEntry), key, 0o600))
	for range 2 {
		_, err = run(t, c)
		require.NoError(t, err)
	}
	write(t, signingStateFile(c.Home), `{"height":"7","round":0,"step":3}`)
	giveKeys(t, c)
	_, err = run(t, c)
	require.ErrorContains(t, err, "the volume of validator-0 belongs to consensus key")
}

func TestThoseThatJoinedLaterArePeersToo(t *testing.T) {
	t.Parallel()
	c := site(t)
	there, away := strings.Repeat("1", 40)+"@127.0.0.1:26656", strings.Repeat("2", 40)+"@validator-5.invalid:26656"
	write(t, c.GenesisDir+"/later_peers", there+","+away+"\n")
	_, err := run(t, c)
	require.NoError(t, err)
	p2p, ok := settings(t, c.Home, "saw-config.toml")["p2p"].(map[string]any)
	require.True(t, ok)
	require.Equal(t, there, p2p["persistent_peers"])
}

func TestAPackedGenesis(t *testing.T) {
	t.Parallel()
	c := site(t)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(read(t, c.GenesisDir, "genesis.json"))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	require.NoError(t, os.Remove(c.GenesisDir+"/genesis.json"))
	require.NoError(t, os.WriteFile(c.GenesisDir+"/genesis.json.gz", packed.Bytes(), 0o600))
	_, err = run(t, c)
	require.NoError(t, err)
	require.JSONEq(t, `{"chain_id":"test-1"}`, string(read(t, c.Home, "config", "genesis.json")))
}

func TestOnlyTheFirstNodesStartWithoutPeers(t *testing.T) {
	t.Parallel()
	c := site(t)
	write(t, c.GenesisDir+"/persistent_peers", strings.Repeat("0", 40)+"@validator-1.invalid:26656\n")
	_, err := run(t, c)
	require.ErrorContains(t, err, "cannot resolve any of the peers validator-1.invalid")
	require.Equal(t, fault.Transient, fault.CodeOf(err))
}

func TestANodeThatHasJoinedFindsItsChainAgainByItsAddressBook(t *testing.T) {
	t.Parallel()
	c := Config{MemoryDir: "/memory"}
	require.Contains(t, c.podSettings(nil, false)["p2p"], "addr_book_file", "pods get other addresses")
	c.Join.ChainID = "their-1"
	require.NotContains(t, c.podSettings(nil, false)["p2p"], "addr_book_file", "the default is on the volume")
}
