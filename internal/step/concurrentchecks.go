package step

import (
	"cmp"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
)

// maxConcurrentChecks bounds the checks that run at the same time.
const maxConcurrentChecks = 16

// RunChecks runs independent checks that change nothing, and returns the error of the first failed check in the list.
// If the validators run in several Kubernetes clusters, the checks run concurrently, because each costs a round trip
// between clusters.
func (s *Session) RunChecks(checks ...func() error) error {
	if !s.Layout.IsMultiCluster() {
		for _, check := range checks {
			if err := check(); err != nil {
				return err
			}
		}
		return nil
	}
	return cmp.Or(concurrent.Map(checks, maxConcurrentChecks, func(check func() error) error { return check() })...)
}
