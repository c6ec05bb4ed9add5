package comet

import (
	"strings"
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

func TestALibp2pIDIsConvertedOrUnknown(t *testing.T) {
	t.Parallel()
	linksTo := func(id string) chain.PeerConnections {
		peers, err := parsePeers([]byte(`{"n_peers": "1", "peers": [{"node_info": {"id": "` + id + `"}}]}`))
		require.NoError(t, err)
		return chain.PeerConnections{ID: "aa", Peers: peers}
	}
	converted := linksTo("12D3KooW9pP4Seg3kZYhySpuVjn1RPdQBsUFZKiFxGMGQN5MeL6A") // the key has the bytes 0 to 31
	require.Equal(t, "630dcd2966c4336691125448bbb25b4ff412a49c", converted.Peers[0].ID)
	require.NoError(t, requireComparable(converted))
	require.ErrorContains(t, requireComparable(linksTo("Qm"+strings.Repeat("z", 44))), "cannot be compared")
}
