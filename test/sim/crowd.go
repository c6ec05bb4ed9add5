package sim

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file models the many external validators of a public chain. They never fail, but their votes may be late.

const (
	crowdMemberPower = 100
	// crowdPeers is the number of their nodes to which the network's nodes are connected.
	crowdPeers = 2
)

func (w *world) crowdPower() int64 { return int64(w.Crowd) * crowdMemberPower }

func (w *world) startCrowd() {
	var members []chain.SetMember
	for i := range w.Crowd {
		members = append(members, chain.SetMember{Address: fmt.Sprintf("%040X", i+1), Power: crowdMemberPower})
		if i < crowdPeers {
			w.chain.Start(&chainmodel.Node{Version: 1, Disk: &chainmodel.Disk{Stored: initialHeight, Executed: initialHeight}})
		}
	}
	w.chain.AddCrowd(members)
}
