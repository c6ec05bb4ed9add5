package step

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// steadyFor is how long a number must stand until it counts as a tool's. Flux first takes
// over what a hand has written, and applies its own manifest then: in between the hand's
// number looks like the manifest's.
const steadyFor = 10 * time.Second

// Steady returns the network as it is once no tool is in the middle of applying a
// manifest with another number than before.
func (s *Session) Steady(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	n, since, said := s.Network, time.Now(), network.Changing(s.Network)
	if said == "" {
		return n, nil
	}
	err := s.Wait(ctx, "the changed manifest to stabilize", 6*steadyFor, time.Second, func(ctx context.Context) (_ Outcome, err error) {
		if n, err = s.Store.Get(ctx); err != nil {
			return Outcome{}, err
		}
		if now := network.Changing(n); now != said {
			since, said = time.Now(), now
		}
		return DoneIf(said == "" || time.Since(since) >= steadyFor, said), nil
	})
	if fault.Is(err, fault.TimedOut) {
		s.Log.Warn("the manifest keeps changing", "now", said)
		err = nil
	}
	return s.Store.InKeptOrder(n), err
}
