package step

import (
	"cmp"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
)

// maxOverlap bounds the checks in flight.
const maxOverlap = 16

// Overlap runs independent checks that change nothing, and returns the first error in their order. In a
// network across clusters they run concurrently, because each costs a round trip between clusters.
func (s *Session) Overlap(checks ...func() error) error {
	if !s.Order.Spread() {
		for _, check := range checks {
			if err := check(); err != nil {
				return err
			}
		}
		return nil
	}
	return cmp.Or(concurrent.Map(checks, maxOverlap, func(check func() error) error { return check() })...)
}
