package comet

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestAListOfPeersIsCompleteOrAnError(t *testing.T) {
	t.Parallel()
	peers, err := parsePeers([]byte(`{"n_peers": "1", "peers": [{"node_info": {"id": "aa"}, "remote_ip": "10.0.0.7"}]}`))
	require.NoError(t, err)
	require.Equal(t, []chain.Peer{{ID: "aa", IP: "10.0.0.7"}}, peers)

	peers, err = parsePeers([]byte(`{"n_peers": "0", "peers": null}`))
	require.NoError(t, err)
	require.Empty(t, peers)

	for _, partial := range []string{`{"n_peers": "2"}`, `{"n_peers": "1", "peers": [{"remote_ip": "10.0.0.7"}]}`, `{"peers": []}`} {
		_, err = parsePeers([]byte(partial))
		require.ErrorContains(t, err, "peers", partial)
	}
}
