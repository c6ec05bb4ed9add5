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

// TakeCensus returns the snapshot of the pods and the chain (the "census") from which a plan is made. It returns an
// error if the chain has rotated a validator's consensus key, and the Secret still holds the old key. The validator's
// next pod would start with the old key, which the chain no longer accepts.
func TakeCensus(ctx context.Context, session *step.Session) (*census.Census, error) {
	snapshot, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators})
	if err != nil {
		return nil, err
	}
	if op, _ := operation.Find(session.Common.Operation); op.Restarts {
		session.ReadMesh(ctx, snapshot)
	}
	var rotated []int
	for _, validator := range snapshot.Validators {
		if validator.PreviousAddress != "" {
			rotated = append(rotated, validator.Ordinal)
		}
	}
	if rotated == nil {
		return snapshot, nil
	}
	secretKeys, err := session.ReadKeys(ctx, rotated)
	if err != nil && session.LockHold == nil {
		return snapshot, nil // a dry run may lack permission to read Secrets
	}
	if err != nil {
		return nil, err
	}
	return snapshot, checkNoRotatedOutKeys(snapshot, secretKeys)
}

// ReadZones reads the zones of the Kubernetes nodes if the plan depends on them. A dry run always reads them.
func ReadZones(ctx context.Context, session *step.Session, snapshot *census.Census, atOnce operation.RestartLimit) {
	if session.Common.DryRun || plan.NeedsZones(session.Network, atOnce) {
		session.ReadZones(ctx, snapshot)
	}
}

// checkNoRotatedOutKeys refuses Secrets that hold a consensus key that the chain has rotated out.
func checkNoRotatedOutKeys(snapshot *census.Census, secretKeys map[int]keys.Validator) error {
	var errs []error
	for _, validator := range snapshot.Validators {
		if key, ok := secretKeys[validator.Ordinal]; ok && validator.PreviousAddress == keys.Address(key.Consensus) {
			errs = append(errs, fault.New(fault.Refused, "the consensus key of %s was rotated to %s, but its Secret holds the old key %s",
				snapshot.DisplayName(validator.Ordinal), validator.Identity.Address, validator.PreviousAddress).
				WithAdvice("%s; the old key must never be used again", remedy.RestoreKey.WithText("put the new key in the Secret")))
		}
	}
	return errors.Join(errs...)
}
