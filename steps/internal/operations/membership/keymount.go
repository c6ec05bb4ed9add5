package membership

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// refuseUnmountedKeys refuses a plan that would start a pod without its key. A run leaves the missing pod of a
// staked validator to the gate, which still starts the other missing pods.
func refuseUnmountedKeys(ctx context.Context, s *step.Session, c *census.Census) error {
	for _, o := range c.Units.After(s.Wanted).Without(c.Units.Asked()) {
		if v := c.Get(o); s.Held != nil && v != nil && v.Staked() {
			continue
		}
		if err := s.Checks(c.Units).RefuseFirstPod(ctx, o); err != nil {
			return err
		}
	}
	return nil
}
