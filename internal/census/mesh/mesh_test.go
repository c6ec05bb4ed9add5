package mesh

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// of returns a mesh whose nodes have the IDs a, b, c and so on, and list these peers.
func of(peers ...string) Mesh {
	m := Mesh{}
	for o, list := range peers {
		n := Node{PeerConnections: chain.PeerConnections{ID: string(rune('a' + o))}, HasUnidentifiedPeers: list == "?"}
		for id := range strings.FieldsSeq(strings.Trim(list, "?")) {
			n.Peers = append(n.Peers, chain.Peer{ID: id, IP: "ip-" + id})
		}
		m[o] = n
	}
	return m
}

func TestWhichNodesReachEachOther(t *testing.T) {
	t.Parallel()
	closed := func(ordinals ...int) Group { return Group{Ordinals: ordinals} }
	open := func(ordinals ...int) Group { return Group{Ordinals: ordinals, HasOutsidePeer: true} }
	for name, c := range map[string]struct {
		mesh    Mesh
		assume  Assumption
		without []int
		want    []Group
	}{
		"a star":                                 {of("d", "d", "d", "a b c"), ReportedConnectionsOnly, nil, []Group{closed(0, 1, 2, 3)}},
		"a star without its center":              {of("d", "d", "d", "a b c"), OutsideConnected, []int{3}, []Group{closed(0), closed(1), closed(2)}},
		"a connection that only one end lists":   {of("b c", "a", ""), ReportedConnectionsOnly, nil, []Group{closed(0, 1), closed(2)}},
		"a shared sentry":                        {of("s", "s", "t"), ReportedConnectionsOnly, nil, []Group{open(0, 1), open(2)}},
		"sentries that are taken as connected":   {of("s", "s", "t"), OutsideConnected, nil, []Group{open(0, 1, 2)}},
		"the only way to the outside is stopped": {of("b s", "a"), OutsideConnected, []int{0}, []Group{closed(1)}},
		"nodes that only count their peers":      {of("?", "", "?"), ReportedConnectionsOnly, nil, []Group{open(0, 2), closed(1)}},
	} {
		require.Equal(t, c.want, c.mesh.ConnectedGroups(c.assume, c.without...), name)
	}
}

func TestAConnectionThatOnlyOneEndListsIsStale(t *testing.T) {
	t.Parallel()
	m := of("b c", "a c", "b")
	require.Equal(t, []StaleConnection{{ReportedBy: 0, IP: "ip-c"}}, m.StaleConnectionsTo(2))
	require.Empty(t, m.StaleConnectionsTo(0))
	require.Empty(t, m.StaleConnectionsTo(7), "a node that did not respond")
}

func TestANodeThatLagsConnectsNoOthers(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for name, c := range map[string]struct {
		relay              chain.LatestBlock
		groups, onceSynced int
	}{
		"its consensus has failed":        {chain.LatestBlock{Height: 97, Time: now.Add(-11 * time.Second)}, 2, 2},
		"it syncs":                        {chain.LatestBlock{CatchingUp: true}, 2, 1},
		"an early answer on a fast chain": {chain.LatestBlock{Height: 60, Time: now.Add(-10 * time.Second)}, 1, 1},
		"an early answer on a slow chain": {chain.LatestBlock{Height: 98, Time: now.Add(-time.Minute)}, 1, 1},
		"its adapter reports no head":     {chain.LatestBlock{}, 1, 1},
	} {
		m := of("b", "a c", "b")
		for o, head := range []chain.LatestBlock{{Height: 100, Time: now}, c.relay, {Height: 100, Time: now}} {
			n := m[o]
			n.Head = head
			m[o] = n
		}
		require.Len(t, m.AssumingAllSynced().ConnectedGroups(ReportedConnectionsOnly), c.onceSynced, name)
		require.Len(t, m.ConnectedGroups(ReportedConnectionsOnly), c.groups, name)
	}
}
