package cli

import (
	"os"
	"path/filepath"

	cmtcfg "github.com/cometbft/cometbft/config"
	"github.com/cometbft/cometbft/node"
	"github.com/cometbft/cometbft/p2p"
)

// peerDefects returns the option for DEMO_CHAIN_FORGET_PEER, if it names this pod and the node has never run.
func peerDefects(cfg *cmtcfg.Config) []node.Option {
	pod := os.Getenv("DEMO_CHAIN_FORGET_PEER")
	if pod == "" || pod != os.Getenv("POD_NAME") {
		return nil
	}
	if _, err := os.Stat(filepath.Join(cfg.DBDir(), "state.db")); err == nil {
		return nil
	}
	r := new(peerForgetter)
	r.BaseReactor = *p2p.NewBaseReactor("PeerForgetter", r)
	return []node.Option{node.CustomReactors(map[string]p2p.Reactor{"FORGET": r})}
}

// peerForgetter removes each new peer from the switch's peer set, and leaves its connection open.
type peerForgetter struct{ p2p.BaseReactor }

// AddPeer implements p2p.Reactor.
func (r *peerForgetter) AddPeer(peer p2p.Peer) {
	if peers, ok := r.Switch.Peers().(*p2p.PeerSet); ok {
		peers.Remove(peer)
	}
}
