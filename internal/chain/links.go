package chain

import "context"

// Peer is a node to which another node is connected.
type Peer struct {
	ID string
	IP string // of the connection; empty if it is not reported
}

// Links are a node's peer-to-peer connections.
type Links struct {
	ID    string // of the node itself
	Peers []Peer
}

// Linked is an Observer whose nodes identify their peers. Other nodes report only Node.Peers.
type Linked interface {
	Links(ctx context.Context, e Endpoint) (Links, error)
}
