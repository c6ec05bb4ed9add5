package network

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// EditSpec changes the spec for the holder of the lock with the token. The desired count has SetWanted.
func (s *Store) EditSpec(ctx context.Context, token int64, edit func(*v1alpha1.ValidatorNetworkSpec)) error {
	_, err := s.update(ctx, token, specToo, func(n *v1alpha1.ValidatorNetwork) bool {
		edit(&n.Spec)
		return true
	})
	return err
}
