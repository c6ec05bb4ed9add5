package network

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// EditSpec changes the spec on behalf of the holder of the network's lock. token is that holder's fencing token, and
// the write fails if a later holder has already written with a higher token. Use SetMembership to change the desired
// number of validators.
func (s *Store) EditSpec(ctx context.Context, token int64, edit func(*v1alpha1.ValidatorNetworkSpec)) error {
	_, err := s.update(ctx, token, statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool {
		edit(&n.Spec)
		return true
	})
	return err
}
