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

func TestPeersAreJoinedWithTheirHeights(t *testing.T) {
	t.Parallel()
	heights, err := parsePeerHeights([]byte(`{"round_state": {"height": "51"}, "peers": [
		{"node_address": "aa@10.0.0.7:26656", "peer_state": {"round_state": {"height": "50", "round": 0, "step": 8}}},
		{"node_address": "", "peer_state": null}]}`))
	require.NoError(t, err)
	states, err := parsePeerStates([]byte(`{"peers": [{"node_info": {"id": "bb"}}, {"node_info": {"id": "aa", "moniker": "sentry"}, "remote_ip": "10.0.0.7"}]}`), heights)
	require.NoError(t, err)
	require.Equal(t, []chain.PeerState{{Peer: chain.Peer{ID: "bb"}}, {Peer: chain.Peer{ID: "aa", IP: "10.0.0.7"}, Moniker: "sentry", Deciding: 50}}, states)
}
