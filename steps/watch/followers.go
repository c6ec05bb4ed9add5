package watch

import (
	"github.com/rollcall-dev/rollcall/internal/census"
)

var (
	followerUp  = describe("follower_up", "1 while the sentry, RPC node or seed has peers and the chain's latest blocks, 0 otherwise.", "follower")
	followerLag = describe("follower_lag_blocks", "Blocks by which the follower is behind the chain.", "follower")
)

func (s *sample) collectFollowers(gauge emitGauge) {
	for _, v := range s.Followers() {
		name := s.Units.Order.Name(v.Ordinal)
		gauge(followerUp, boolValue(s.Health(v).State != census.Down), name)
		if v.Node != nil {
			gauge(followerLag, float64(max(0, s.Height-v.Node.Height)), name)
		}
	}
}
