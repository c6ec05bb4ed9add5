package localnet

import (
	"context"
	"fmt"
	"syscall"
	"time"
)

// handshakeLimit is how long one end of a new connection may be ahead of the other.
const handshakeLimit = 5 * time.Second

// awaitFirstBlocks waits for height 2, and restarts a node that has forgotten its only peer.
//
// When two nodes dial each other at the same moment, one of the two connections fails. CometBFT removes a failed
// peer by its ID, so it can remove the working connection from its peer list without closing it. The other node then
// rejects every new connection as a duplicate ID. Two validators never commit a block in that state. On a
// cluster, `doctor` reports it as NoPeers, and advises a restart.
func (n *Network) awaitFirstBlocks() {
	n.t.Helper()
	const first = 2
	since := map[int]time.Time{} // never reset by a poll: each rejected connection is briefly listed
	n.Eventually(fmt.Sprintf("node 0 reaches height %d", first), func(ctx context.Context) error {
		height, err := n.View(0).Height(ctx)
		if err != nil || height >= first {
			return err
		}
		for _, i := range n.forgetfulNodes(ctx) {
			if since[i].IsZero() {
				since[i] = time.Now()
			} else if time.Since(since[i]) > handshakeLimit {
				n.t.Logf("restarting node %d: it has no peers, although another node is connected to it", i)
				n.StopNode(i, syscall.SIGTERM)
				n.StartNode(i)
				delete(since, i)
			}
		}
		return fmt.Errorf("height is %d", height)
	})
}

// forgetfulNodes returns the genesis validators that list no peer, although another one lists them.
func (n *Network) forgetfulNodes(ctx context.Context) (nodes []int) {
	var isolated []int
	listed := map[string]bool{}
	for i := range n.genesis {
		peers, err := n.View(i).Peers(ctx)
		if err == nil && len(peers) == 0 {
			isolated = append(isolated, i)
		}
		for _, id := range peers {
			listed[id] = true
		}
	}
	for _, i := range isolated {
		if listed[n.facts[i].NodeID] {
			nodes = append(nodes, i)
		}
	}
	return nodes
}
