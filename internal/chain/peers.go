package chain

import (
	"context"
	"time"
)

// Peer is a node to which another node is connected.
type Peer struct {
	ID string
	IP string // remote IP of the connection; empty if not reported
}

// PeerConnections are a node's peer-to-peer connections.
type PeerConnections struct {
	ID    string // the node's own ID
	Peers []Peer
	// Head is the node's latest block; zero if it is unknown.
	Head LatestBlock
}

// LatestBlock describes a node's latest block.
type LatestBlock struct {
	Height     int64
	Time       time.Time
	CatchingUp bool
}

// Head returns the node's latest block.
func (n Node) Head() LatestBlock {
	return LatestBlock{Height: n.Height, Time: n.BlockTime, CatchingUp: n.CatchingUp}
}

// PeerReporter is an Observer that can list the peers of a node. Any other Observer reports only their number, in
// Node.Peers.
type PeerReporter interface {
	Links(ctx context.Context, endpoint Endpoint) (PeerConnections, error)
}

// PeerState is what a peer has announced to a node. Nothing in it is verified.
type PeerState struct {
	Peer
	Moniker string
	// Deciding is the height that the peer's consensus is deciding; 0 while the peer syncs.
	Deciding int64
}

// PeerInspector is an Observer whose nodes report their peers' heights. The response may be large.
type PeerInspector interface {
	PeerStates(ctx context.Context, endpoint Endpoint) ([]PeerState, error)
}
