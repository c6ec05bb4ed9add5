//go:build chain

package localnet_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/localnet"
)

// Exit codes of rollcall-node.
const (
	exitRefused     = 5
	exitBadSettings = 78
)

func TestACopiedVolumeDoesNotSignBesideItsOriginal(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Accounts: 5, SignedBlocksWindow: 10000})
	const original, clone = 3, 4
	requireSigns(t, n, original, 1)
	require.True(t, n.StopNode(original, syscall.SIGTERM).Success())
	require.NoError(t, os.CopyFS(filepath.Join(n.Node(clone).Home, "data"), os.DirFS(filepath.Join(n.Node(original).Home, "data"))))
	require.NoError(t, os.WriteFile(secretEntry(n, clone, "priv_validator_key.json"), n.Keys(original).PrivValidatorKey, 0o600))
	n.StartNode(original)
	requireSigns(t, n, original, n.Height(0)+3)

	n.StartNode(clone)
	requireExit(t, n, clone, exitRefused, ": consensus key "+n.Node(original).ConsensusAddress)

	// Without node 2 and the original the chain halts, so the original's last votes stay recent.
	n.StopNode(2, syscall.SIGTERM)
	n.StopNode(original, syscall.SIGKILL)
	n.StartNode(clone)
	requireExit(t, n, clone, exitRefused, "but this volume last signed at height")
	requireReady(t, n, 0)

	n.StartNode(2)
	n.WaitHeight(0, n.Height(0)+23)
	n.StartNode(clone)
	requireSigns(t, n, original, n.Height(0)+1)
}

func TestAKeyReturnsFromItsRemoteSigner(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{SignedBlocksWindow: 10000})
	const i = 3
	key := n.Keys(i).PrivValidatorKey
	var file struct {
		Public json.RawMessage `json:"pub_key"`
	}
	require.NoError(t, json.Unmarshal(key, &file))
	private := secretEntry(n, i, "priv_validator_key.json")
	requireSigns(t, n, i, 1)
	n.StopNode(i, syscall.SIGTERM)
	require.NoError(t, os.Remove(private))
	require.NoError(t, os.WriteFile(secretEntry(n, i, "pub_validator_key.json"), file.Public, 0o600))
	signer := n.StartSigner(t, i, key, fmt.Sprintf(`{"height":"%d","round":0,"step":3}`, n.Height(0)+2))
	n.StartNode(i)
	requireSigns(t, n, i, n.Height(0)+3)
	awaitReadiness(t, n, i, http.StatusOK, "height")

	signer.Stop()
	n.EndNode(i)
	require.NoError(t, os.WriteFile(private, key, 0o600))
	n.WaitHeight(0, n.Height(0)+23)
	n.StartNode(i)
	requireSigns(t, n, i, n.Height(0)+1)
}

func TestANodeReturnsToTheSettingsThatWorked(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{SignedBlocksWindow: 10000})
	const i = 3
	n.Eventually("the settings are saved", func(context.Context) error {
		_, err := os.Stat(filepath.Join(n.Node(i).Home, "working_settings.json"))
		return err
	})
	path := filepath.Join(n.Node(i).Home, "settings", "config.toml")
	good, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, scene := range []struct{ setting, cause string }{
		{`p2p.seeds = "zz@` + n.Node(1).IP + `:26656"`, "seed node configuration has error"},
		{`p2p.recv_rate = 1`, "while its peers advanced"},
	} {
		n.StopNode(i, syscall.SIGTERM)
		require.NoError(t, os.WriteFile(path, good, 0o600))
		n.Configure(i, "config.toml", scene.setting)
		n.StartNode(i)
		requireExit(t, n, i, exitBadSettings, scene.cause)
		n.StartNode(i)
		requireSigns(t, n, i, n.Height(0)+1)
	}
}

func TestANodeWhoseConsensusHasFailedIsNotReady(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Accounts: 5})
	const i = 4
	n.StartNode(i)
	n.WaitSynced(i)
	n.StopNode(i, syscall.SIGTERM)
	n.Configure(i, "app.toml", fmt.Sprintf("halt-height = %d", n.Height(0)+50))
	n.StartNode(i)
	awaitReadiness(t, n, i, http.StatusServiceUnavailable, "halt per configuration")
	requireReady(t, n, 0)
}

func TestANodeThatHaltedForAnUpgradeIsReadyAndNamesTheCause(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 1})
	height := n.VoteForUpgrade("v2", 120)
	n.Eventually("node 0 halts", func(context.Context) error {
		log, err := os.ReadFile(n.LogPath(0))
		if err == nil && !strings.Contains(string(log), "CONSENSUS FAILURE") {
			err = fmt.Errorf("it has not halted at height %d yet", height)
		}
		return err
	})
	requireReady(t, n, 0)
	n.StopNode(0, syscall.SIGTERM)
	n.StartNode(0)
	require.False(t, n.WaitExit(0).Success())
	require.Contains(t, lastLine(t, n, 0), fmt.Sprintf(`UPGRADE "v2" NEEDED at height: %d`, height))
}

func secretEntry(n *localnet.Network, i int, entry string) string {
	return filepath.Join(n.Node(i).Home, "config", entry)
}

func requireExit(t *testing.T, n *localnet.Network, i, code int, cause string) {
	t.Helper()
	require.Equal(t, code, n.WaitExit(i).ExitCode())
	require.Contains(t, lastLine(t, n, i), cause)
}

func lastLine(t *testing.T, n *localnet.Network, i int) string {
	t.Helper()
	log, err := os.ReadFile(n.LogPath(i))
	require.NoError(t, err)
	text := strings.TrimSpace(string(log))
	return text[strings.LastIndexByte(text, '\n')+1:]
}

func awaitReadiness(t *testing.T, n *localnet.Network, i, status int, reason string) {
	t.Helper()
	n.Eventually(fmt.Sprintf("/readyz of node %d answers %d %s", i, status, reason), func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Node(i).IP+":26670/readyz", http.NoBody)
		if err != nil {
			return err
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err == nil && (res.StatusCode != status || !strings.Contains(string(body), reason)) {
			err = fmt.Errorf("it answers %d %s", res.StatusCode, body)
		}
		return err
	})
}
