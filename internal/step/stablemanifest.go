package step

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// stableAfter is how long a validator count must stay unchanged before it is believed to come from a GitOps tool's
// manifest. The delay is needed because Flux reverts a manual edit in two writes: it first becomes the field manager of
// the edited field, and then applies its manifest. Between the two writes, the manual value seems to come from the
// manifest.
const stableAfter = 10 * time.Second

// WaitForStableCount waits until no GitOps tool is in the middle of changing the validator count, and returns the network. If the
// count keeps changing, it logs a warning and returns the latest state.
func (s *Session) WaitForStableCount(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	n, unchangedSince, pendingChange := s.Network, time.Now(), network.PendingManifestChange(s.Network)
	if pendingChange == "" {
		return n, nil
	}
	var readErr error // of the last poll
	err := s.Wait(ctx, "the changed manifest to stabilize", 6*stableAfter, time.Second, func(ctx context.Context) (PollResult, error) {
		n, readErr = s.Store.Get(ctx)
		if readErr != nil {
			return PollResult{}, readErr
		}
		if latest := network.PendingManifestChange(n); latest != pendingChange {
			unchangedSince, pendingChange = time.Now(), latest
		}
		return DoneIf(pendingChange == "" || time.Since(unchangedSince) >= stableAfter, pendingChange), nil
	})
	if readErr != nil {
		return s.Network, readErr
	}
	if fault.HasCode(err, fault.TimedOut) {
		s.Log.Warn("the manifest keeps changing", "now", pendingChange)
		err = nil
	}
	return s.Store.WithFrozenOrdinals(n), err
}
