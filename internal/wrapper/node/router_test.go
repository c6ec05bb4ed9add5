package node

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
)

func TestWhichNodeGetsTheClients(t *testing.T) {
	t.Parallel()
	const own, head = "192.0.2.7", 5000
	node := func(host string, earliest, height int64) peer {
		return peer{name: host, Node: chains.Node{Earliest: earliest, Height: height}}
	}
	for name, c := range map[string]struct {
		retained int64
		peers    []peer
		want     []string
	}{
		"the lowest ordinal":    {peers: []peer{node("validator-10.v", 1, head), node(own, 1, head), node("validator-2-node-0.v", 1, head-1)}, want: []string{"validator-2-node-0.v", own, "validator-10.v"}},
		"the whole history":     {peers: []peer{node("validator-0.v", 101, head), node("validator-5.v", 1, head)}, want: []string{"validator-5.v", "validator-0.v"}},
		"the longest history":   {peers: []peer{node("validator-0.v", 901, head), node(own, 101, head)}, want: []string{own, "validator-0.v"}},
		"the retained history":  {retained: 1000, peers: []peer{node("validator-0.v", 4000, head), node(own, 1, head)}, want: []string{"validator-0.v", own}},
		"less than is retained": {retained: 1000, peers: []peer{node("validator-0.v", 4101, head), node(own, 4000, head)}, want: []string{own, "validator-0.v"}},
		"a node that is behind": {peers: []peer{node(own, 101, head), node("validator-0.v", 1, head-6)}, want: []string{own}},
		"a node that syncs":     {peers: []peer{node(own, 101, head), {name: "validator-0.v", Node: chains.Node{Earliest: 1, Height: head, CatchingUp: true}}}, want: []string{own}},
	} {
		r := router{nodes: localNode{name: "validator-4", retainedBlocks: c.retained}, ownHost: own}
		var hosts []string
		for _, p := range r.rank(c.peers) {
			hosts = append(hosts, p.name)
		}
		require.Equal(t, c.want, hosts, name)
	}
}

func TestTheRetentionIsReadAsTheChainReadsIt(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{"": 0, "min-retain-blocks = 500": 500, `min_retain_blocks = "500"`: 500, "min-retain-blocks =": 0} {
		c := Config{SettingsDir: t.TempDir()}
		write(t, filepath.Join(c.SettingsDir, "app.toml"), text)
		require.Equal(t, want, c.retainedBlocks(), text)
	}
}

func TestANodeGivesUpItsHistoryOnlyIfTwoSiblingsHaveIt(t *testing.T) {
	t.Parallel()
	complete, synced := sibling{peer: peer{Node: chains.Node{Earliest: 1, Height: 900}}}, sibling{peer: peer{Node: chains.Node{Earliest: 601, Height: 900}}}
	require.False(t, localNode{}.canSpareHistory(siblingReport{siblings: []sibling{complete, synced, synced}}))
	require.True(t, localNode{}.canSpareHistory(siblingReport{siblings: []sibling{complete, synced, complete}}))
}
