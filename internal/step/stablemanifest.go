package step

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// stableAfter is how long a validator count must stay unchanged to be attributed to a GitOps tool. Flux first takes
// ownership of a manually edited field, and then applies its manifest. In between, the manual value seems to come from
// the manifest.
const stableAfter = 10 * time.Second

// Steady waits until no GitOps tool is in the middle of changing the validator count, and returns the network. If the
// count keeps changing, it logs a warning and returns the latest state.
func (s *Session) Steady(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	n, since, pending := s.Network, time.Now(), network.Changing(s.Network)
	if pending == "" {
		return n, nil
	}
	err := s.Wait(ctx, "the changed manifest to stabilize", 6*stableAfter, time.Second, func(ctx context.Context) (_ Outcome, err error) {
		if n, err = s.Store.Get(ctx); err != nil {
			return Outcome{}, err
		}
		if latest := network.Changing(n); latest != pending {
			since, pending = time.Now(), latest
		}
		return DoneIf(pending == "" || time.Since(since) >= stableAfter, pending), nil
	})
	if fault.Is(err, fault.TimedOut) {
		s.Log.Warn("the manifest keeps changing", "now", pending)
		err = nil
	}
	return s.Store.InKeptOrder(n), err
}
