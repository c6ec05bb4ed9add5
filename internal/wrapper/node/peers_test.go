package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Without them, a fifth validator is alone once the first four have restarted.
func TestANetworkOfAnEarlierReleaseHasLaterPeersToo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"persistent_peers": "a@validator-0.validator:26656\n",
		"network.json":     `{"nodes":[{"name":"validator-0","genesis":true,"nodeID":"a"},{"name":"validator-1","nodeID":"b"},{"name":"validator-2","nodeID":"c"}]}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	var c chainInfo
	require.NoError(t, c.readPeerLists(dir, "b"))
	require.Equal(t, []string{"c@validator-2.validator:26656"}, c.laterPeers)
}

func TestPeersThatWereAddedAfterTheGenesis(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/peer.validator-5", "e@validator-5.validator:26656")
	write(t, dir+"/peer.validator-6", "own@validator-6.validator:26656")
	write(t, dir+"/peer.validator-7", "no address")
	require.Equal(t, []string{"e@validator-5.validator:26656"}, addedPeers(dir, "own", slog.New(slog.DiscardHandler)))
}
