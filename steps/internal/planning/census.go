package planning

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Census takes the snapshot of the pods and the chain from which a plan is made. It refuses a network where the
// chain has rotated a validator's consensus key and the Secret still holds the old key, because the next pod would
// start with it.
func Census(ctx context.Context, s *step.Session) (*census.Census, error) {
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return nil, err
	}
	if op, _ := operation.Find(s.Common.Operation); op.Restarts {
		s.ReadMesh(ctx, c)
	}
	var rotated []int
	for _, v := range c.Validators {
		if v.Retired != "" {
			rotated = append(rotated, v.Ordinal)
		}
	}
	if rotated == nil {
		return c, nil
	}
	ks, err := s.Keys(ctx, rotated)
	if err != nil && s.Held == nil {
		return c, nil // a dry run may lack permission to read Secrets
	}
	if err != nil {
		return nil, err
	}
	return c, refuseRetired(c, ks)
}

// ReadZones reads the zones of the Kubernetes nodes if the plan depends on them, and in a dry run.
func ReadZones(ctx context.Context, s *step.Session, c *census.Census, atOnce operation.AtOnce) {
	if s.Common.DryRun || plan.NeedsZones(s.Network, atOnce) {
		s.ReadZones(ctx, c)
	}
}

// refuseRetired refuses Secrets that hold a consensus key that the chain has rotated out.
func refuseRetired(c *census.Census, ks map[int]keys.Validator) error {
	var errs []error
	for _, v := range c.Validators {
		if k, ok := ks[v.Ordinal]; ok && v.Retired == keys.Address(k.Consensus) {
			errs = append(errs, fault.New(fault.Refused, "the consensus key of %s was rotated to %s, but its Secret holds the old key %s", c.Title(v.Ordinal), v.Identity.Address, v.Retired).
				Hint("%s; the old key must never be used again", remedy.RestoreKey.As("put the new key in the Secret")))
		}
	}
	return errors.Join(errs...)
}
