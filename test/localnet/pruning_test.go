//go:build chain

package localnet_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// replaceSetting changes the value of a line in node i's app.toml, or adds the line.
func replaceSetting(t *testing.T, n *localnet.Network, i int, key, value string) {
	t.Helper()
	file := settingsFile(n, i, "app.toml")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(line string) bool { return strings.HasPrefix(line, key+" =") })
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(lines, "")+key+" = "+value+"\n"), 0o600))
}

func keepFewStates(t *testing.T, n *localnet.Network, i int) {
	t.Helper()
	replaceSetting(t, n, i, "pruning", `"custom"`)
	replaceSetting(t, n, i, "pruning-keep-recent", `"10"`)
	replaceSetting(t, n, i, "pruning-interval", `"10"`)
}

// awaitPruned waits until node i no longer has the state at a height.
func awaitPruned(n *localnet.Network, i int, height int64) {
	n.Eventually(fmt.Sprintf("node %d prunes the state at height %d", i, height), func(ctx context.Context) error {
		var answer struct{ Response struct{ Log string } }
		query := map[string]string{"path": `"/cosmos.staking.v1beta1.Query/Params"`, "height": strconv.FormatInt(height, 10)}
		if err := n.View(i).RPC(ctx, "abci_query", query, &answer); err != nil {
			return err
		}
		if !strings.Contains(answer.Response.Log, "version does not exist") {
			return fmt.Errorf("the node answers with the log %q", answer.Response.Log)
		}
		return nil
	})
}

func TestANodePrunesItsStatesAfterAGapInItsSnapshots(t *testing.T) {
	t.Parallel()
	const interval, changed = 60, 1
	for name, causeGap := range map[string]func(*testing.T, *localnet.Network){
		"a state sync": func(t *testing.T, n *localnet.Network) {
			t.Helper()
			require.Equal(t, nodeapi.Replaced, awaitResync(t, n, changed, nodeapi.ResyncRequest{ID: "by-state-sync"}).Phase)
		},
		"another interval": func(t *testing.T, n *localnet.Network) {
			t.Helper()
			n.StopNode(changed, syscall.SIGTERM)
			replaceSetting(t, n, changed, "state-sync.snapshot-interval", "47")
			n.StartNode(changed)
			n.WaitHeight(changed, n.Height(0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 2, Prepare: func(n *localnet.Network) {
				for i := range n.Size() {
					keepFewStates(t, n, i)
					replaceSetting(t, n, i, "state-sync.snapshot-interval", strconv.Itoa(interval))
				}
			}})
			n.StartNode(changed)
			n.WaitHeight(changed, interval+5)
			causeGap(t, n)

			afterNextSnapshot := n.Height(changed) + interval + 1
			n.WaitHeight(changed, afterNextSnapshot)
			awaitPruned(n, changed, afterNextSnapshot)
		})
	}
}
