//go:build chain

package localnet_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/node"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

func earliest(t *testing.T, n *localnet.Network, i int) int64 {
	t.Helper()
	status, err := comet.New().Status(t.Context(), chain.Endpoint(n.RPC(i)))
	require.NoError(t, err)
	return status.Earliest
}

// archiveOf publishes the data of a stopped node.
func archiveOf(t *testing.T, n *localnet.Network, i int) (url string) {
	t.Helper()
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "tar", "-C", n.Node(i).Home, "-czf", filepath.Join(dir, "data.tar.gz"), "data").CombinedOutput()
	require.NoError(t, err, string(out))
	s := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(s.Close)
	return s.URL + "/data.tar.gz"
}

// awaitResync restarts a node with a request, and returns how that has ended.
func awaitResync(t *testing.T, n *localnet.Network, i int, r nodeapi.ResyncRequest) (end nodeapi.ResyncStatus) {
	t.Helper()
	n.StopNode(i, syscall.SIGTERM)
	require.NoError(t, os.WriteFile(filepath.Join(n.Node(i).Home, "settings", nodeapi.ResyncEntry(fmt.Sprint("validator-", i))), []byte(r.Encode()), 0o600))
	n.StartNode(i)
	n.Eventually("the end of request "+r.ID, func(context.Context) error {
		log, err := os.ReadFile(n.LogPath(i))
		if s := nodeapi.ParseReports(string(log)).Sync; s != nil && s.ID == r.ID && (s.Phase == nodeapi.Replaced || s.Phase == nodeapi.ResyncFailed) {
			end = *s
			return nil
		}
		return errors.Join(err, errors.New("it is in progress"))
	})
	n.WaitSynced(i)
	return end
}

func TestNodesStateSyncAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	const stale, fresh = 1, 2
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 3})
	n.StartNode(stale)
	n.WaitSynced(stale)
	n.StopNode(stale, syscall.SIGTERM)
	old := archiveOf(t, n, stale)
	height := n.VoteForUpgrade("v2", 70)
	n.WaitHeight(0, height)
	n.StopNode(0, syscall.SIGTERM)
	n.Configure(0, "app.toml", "state-sync.snapshot-interval = 30")
	for i := range n.Size() {
		n.UseVersion(i, "v2")
	}
	n.StartNode(0)
	n.WaitHeight(0, height+1)

	n.StartNode(stale)
	n.StartNode(fresh)
	for _, i := range []int{stale, fresh} {
		n.WaitSynced(i)
		require.Greater(t, earliest(t, n, i), height)
	}
	aside, err := filepath.Glob(filepath.Join(n.Node(stale).Home, "old-data", "height-*", "data", "application.db"))
	require.NoError(t, err)
	require.Len(t, aside, 1, "nobody has asked for a deletion")

	end := awaitResync(t, n, fresh, nodeapi.ResyncRequest{ID: "old", SnapshotURL: old})
	require.Equal(t, nodeapi.ResyncFailed, end.Phase)
	require.Contains(t, end.Detail, fmt.Sprint("before the chain's upgrade at height ", height))

	n.StopNode(stale, syscall.SIGTERM)
	head, err := resync.ReadHead(n.Node(stale).Home)
	require.NoError(t, err)
	hash, at, err := comet.New().BlockHash(t.Context(), chain.Endpoint(n.RPC(0)), head.Height)
	require.NoError(t, err)
	require.Equal(t, resync.Head{ChainID: n.ChainID, Height: head.Height, Hash: hash, Time: at.Local()}, head)
	require.Equal(t, nodeapi.Replaced, awaitResync(t, n, fresh, nodeapi.ResyncRequest{ID: "archive", SnapshotURL: archiveOf(t, n, stale)}).Phase)
}

func TestTheChainBinaryValidatesAGenesis(t *testing.T) {
	t.Parallel()
	binary, err := localnet.Binary(t.Context())
	require.NoError(t, err)
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	c := node.Config{BinaryName: binary, InitArgs: []string{"init"}, MemoryDir: dir, SettingsDir: dir}
	require.NoError(t, node.DefaultGenesis(t.Context(), c, "test-1", dir))
	valid, err := os.ReadFile(filepath.Join(dir, "genesis.json"))
	require.NoError(t, err)
	draft, validated := filepath.Join(dir, genesis.DraftFile), filepath.Join(dir, genesis.ValidatedFile)

	require.NoError(t, os.WriteFile(draft, []byte(strings.Replace(string(valid), `"1814400s"`, `"21d"`, 1)), 0o600))
	require.ErrorContains(t, node.ValidateGenesis(t.Context(), c, "", dir, log), `unknown unit "d"`)
	require.ErrorContains(t, node.ValidateGenesis(t.Context(), c, "genesis check", dir, log), "genesis check is not a command")
	require.NoFileExists(t, validated)

	require.NoError(t, os.WriteFile(draft, valid, 0o600))
	require.NoError(t, node.ValidateGenesis(t.Context(), c, "", dir, log))
	require.FileExists(t, validated)
}
