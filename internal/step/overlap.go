package step

import (
	"cmp"
	"sync"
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
	var all sync.WaitGroup
	errs, slots := make([]error, len(checks)), make(chan struct{}, maxOverlap)
	for i, check := range checks {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			errs[i] = check()
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}
