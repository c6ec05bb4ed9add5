//go:build chain && long

package localnet_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/gobuild"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

const (
	wasmdPins   = "../daemons/wasmd"
	wasmdModule = "github.com/CosmWasm/wasmd"
)

// wasmd is CosmWasm's reference chain.
type wasmd struct{ binary, sources string }

func publishedWasmd(t *testing.T) wasmd {
	t.Helper()
	daemon, err := daemons.Find("wasmd")
	require.NoError(t, err)
	binary, err := daemon.Binary(t.Context())
	require.NoError(t, err)
	dir, err := exec.CommandContext(t.Context(), "go", "-C", wasmdPins, "list", "-m", "-f", "{{.Dir}}", wasmdModule).Output()
	require.NoError(t, err)
	return wasmd{binary: binary, sources: strings.TrimSpace(string(dir))}
}

// withoutSnapshotter builds wasmd without its call of RegisterExtensions, which some chains omit.
func (w wasmd) withoutSnapshotter(t *testing.T) wasmd {
	t.Helper()
	const name, registration = "daemon-wasmd-without-snapshotter", "if manager := app.SnapshotManager(); manager != nil {"
	builder := gobuild.Builder{Dir: filepath.Dir(w.binary), Log: t.Logf}
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(w.binary)))
	binary, _, err := builder.Once(t.Context(), name, digest, func(ctx context.Context, out string) error {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(wasmdPins)))
		require.NoError(t, os.CopyFS(filepath.Join(dir, "edited"), os.DirFS(w.sources)))
		mustRun(t, "go", "-C", dir, "mod", "edit", "-replace", wasmdModule+"=./edited")
		editFile(t, filepath.Join(dir, "edited", "app", "app.go"), registration, strings.Replace(registration, "nil", "nil && false", 1))
		return builder.Compile(ctx, gobuild.Target{Name: name, Dir: dir, Package: wasmdModule + "/cmd/wasmd", Cgo: true}, out)
	})
	require.NoError(t, err)
	return wasmd{binary: binary, sources: w.sources}
}

func editFile(t *testing.T, path, old, replacement string) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(text), old)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), old, replacement, 1)), 0o600))
}

func (w wasmd) start(t *testing.T, o localnet.Options) *localnet.Network {
	t.Helper()
	o.Daemon = &localnet.Daemon{Path: w.binary, Prefix: "wasm", Denom: "stake"}
	return localnet.Start(t, o)
}

func (w wasmd) store(n *localnet.Network, contract string) (height int64) {
	return n.Transact(0, "wasm", "store", filepath.Join(w.sources, "x", "wasm", "keeper", "testdata", contract), "--gas=5000000")
}

// requireExecutes instantiates a stored contract, and checks that node i agrees with the result.
func requireExecutes(t *testing.T, n *localnet.Network, i int, codeID string) {
	t.Helper()
	height := n.Transact(0, "wasm", "instantiate", codeID, "{}", "--label=test", "--no-admin")
	n.Eventually(fmt.Sprintf("node %d confirms the result of block %d", i, height), func(ctx context.Context) error {
		require.NotContains(t, logOf(t, n, i), "wrong Block.Header", "the node has diverged")
		if own, err := n.View(i).Height(ctx); err != nil || own < height+2 {
			return fmt.Errorf("its height is %d (%w)", own, err)
		}
		return nil
	})
}

func TestProductionContractsThatTheSnapshotLacks(t *testing.T) {
	t.Parallel()
	const blockTime, added = 300 * time.Millisecond, 1
	chain := publishedWasmd(t).withoutSnapshotter(t)
	n := chain.start(t, localnet.Options{Genesis: 1, Accounts: 2, BlockTime: blockTime})
	chain.store(n, "queue.wasm")
	ageChain(t, n, blockTime, 620)

	n.StartNode(added)
	n.WaitSynced(added)
	require.Greater(t, earliest(t, n, added), int64(400), "the node has used state sync")
	requireExecutes(t, n, added, "1")

	require.NoError(t, os.RemoveAll(filepath.Join(n.Node(added).Home, "wasm"))) // as on a new claim
	require.Equal(t, nodeapi.Replaced, awaitResync(t, n, added, nodeapi.ResyncRequest{ID: "by-state-sync"}).Phase)
	requireExecutes(t, n, added, "1")
}

func TestProductionJoiningAChainWithContracts(t *testing.T) {
	t.Parallel()
	published := publishedWasmd(t)
	for name, chain := range map[string]wasmd{"with a snapshotter": published, "without a snapshotter": published.withoutSnapshotter(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := chain.start(t, localnet.Options{Genesis: 2, Accounts: 4})
			n.WaitHeight(0, chain.store(n, "queue.wasm")+10)
			n.Configure(keeper, "app.toml", "state-sync.snapshot-interval = 5\nstate-sync.snapshot-keep-recent = 0")
			n.StartNode(keeper)
			n.WaitSynced(keeper)
			n.WaitHeight(keeper, n.Height(0)+10)

			files := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(n.Node(0).Home, "config"))))
			t.Cleanup(files.Close)
			file, err := plugin(t, "new", "node", "--part=network", "--chain=wasmd", "--image=x", "--rollcall-image=local.test/rollcall:dev",
				"--join="+n.ChainID, "--genesis="+files.URL+"/genesis.json", "--rpc="+n.RPC(0)+","+n.RPC(keeper))
			require.NoError(t, err)
			start := podOf(t, n, file)
			start()
			if chain == published {
				n.WaitSynced(newcomer)
				requireExecutes(t, n, newcomer, "1")
				return
			}
			requireExit(t, n, newcomer, exitRefused, "cannot load the code of contract 1")
			start()
			requireExit(t, n, newcomer, exitRefused, "cannot load the code of contract 1")
		})
	}
}
