package genesis

import "fmt"

// Summary is network.json: what may be known about a network by anyone.
type Summary struct {
	ChainID    string `json:"chainID"`
	Validators int    `json:"validators"` // that are staked in the genesis
	Nodes      []Node `json:"nodes"`
}

// Node is the public side of one validator.
type Node struct {
	Name    string `json:"name"`
	Ordinal int    `json:"ordinal"`
	// Genesis is true if the validator is staked in the genesis.
	Genesis          bool   `json:"genesis"`
	NodeID           string `json:"nodeID"`
	ConsensusAddress string `json:"consensusAddress"`
	Operator         string `json:"operator"`
	Account          string `json:"account"`
}

// Peer returns the node's entry in a list of peers.
func (v Node) Peer(host string) string {
	const port = 26656
	return fmt.Sprintf("%s@%s:%d", v.NodeID, host, port)
}

// Summary of the network.
func (n Network) Summary() *Summary {
	s := &Summary{ChainID: n.Chain.ChainID(), Validators: n.Staked}
	for i, v := range n.Validators {
		v.Genesis = i < n.Staked
		s.Nodes = append(s.Nodes, v.Node)
	}
	return s
}

// Peers are the nodes that the network starts with, and those that may join, as CometBFT
// wants them. Host is where other nodes find one.
func (s *Summary) Peers(host func(Node) string) (first, later []string) {
	for _, v := range s.Nodes {
		at := v.Peer(host(v))
		if v.Genesis {
			first = append(first, at)
		} else {
			later = append(later, at)
		}
	}
	return first, later
}
