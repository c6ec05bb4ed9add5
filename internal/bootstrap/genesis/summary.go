package genesis

import "net"

// Summary is the content of network.json. It describes a network's validators, and contains no secrets.
type Summary struct {
	ChainID    string `json:"chainID"`
	Validators int    `json:"validators"` // number of validators that are staked in the genesis
	Nodes      []Node `json:"nodes"`
}

// Node holds a validator's public identifiers.
type Node struct {
	Name    string `json:"name"`
	Ordinal int    `json:"ordinal"`
	// InGenesis is true if the validator is staked in the genesis.
	InGenesis        bool   `json:"genesis"`
	NodeID           string `json:"nodeID"`
	ConsensusAddress string `json:"consensusAddress"`
	Operator         string `json:"operator"`
	Account          string `json:"account"`
}

// PeerAddress returns the node's P2P address, as ID@HOST:PORT.
func (v Node) PeerAddress(host string) string {
	const port = "26656"
	return v.NodeID + "@" + net.JoinHostPort(host, port)
}

// Summary returns the network's public description.
func (n Network) Summary() *Summary {
	s := &Summary{ChainID: n.Chain.ChainID(), Validators: n.StakedCount}
	for i, v := range n.Validators {
		v.InGenesis = i < n.StakedCount
		s.Nodes = append(s.Nodes, v.Node)
	}
	return s
}

// Peers returns the P2P addresses of the genesis validators, and those of the validators that may be added later.
// host returns a node's DNS name.
func (s *Summary) Peers(host func(Node) string) (initial, later []string) {
	for _, v := range s.Nodes {
		address := v.PeerAddress(host(v))
		if v.InGenesis {
			initial = append(initial, address)
		} else {
			later = append(later, address)
		}
	}
	return initial, later
}
