package watch

import (
	"github.com/rollcall-dev/rollcall/internal/census"
)

// This file defines the Prometheus metrics about followers: the network's non-validator nodes, such as sentries, RPC
// nodes and seeds.

var (
	followerUp  = newMetricDesc("follower_up", "1 while the sentry, RPC node or seed has peers and the chain's latest blocks, 0 otherwise.", "follower")
	followerLag = newMetricDesc("follower_lag_blocks", "Blocks by which the follower is behind the chain.", "follower")
)

func (s *sample) collectFollowers(emit emitGauge) {
	for _, follower := range s.Followers() {
		name := s.NodeStates.Layout.Name(follower.Ordinal)
		emit(followerUp, boolValue(s.Health(follower).State != census.Down), name)
		if follower.Node != nil {
			emit(followerLag, float64(max(0, s.Height-follower.Node.Height)), name)
		}
	}
}
