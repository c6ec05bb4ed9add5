package membership

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// resolveManualChanges clears IsChangedManually for the validators whose manual stake or unstake this run keeps, or was
// asked to undo. The plan leaves the remaining ones as they are.
func resolveManualChanges(s *step.Session, observed *census.Census) {
	for i := range observed.Validators {
		validator := &observed.Validators[i]
		if kept := s.DesiredValidators.Has(validator.Ordinal) == validator.IsStaked(); kept || isAskedToUndo(s, *validator) {
			validator.IsChangedManually = false
		}
	}
}

// isAskedToUndo reports whether the run is a user's request to undo a validator's manual change: it removes the
// validator by name, or scales to the count that the network already has.
func isAskedToUndo(s *step.Session, validator census.Validator) bool {
	op, status := operation.Get(s.Common.Operation), s.Network.Status
	switch last := status.LastOperation; {
	case s.Common.Repair:
		return false
	case len(status.Members) == 0: // the first plan of a user chooses the members
		return true
	case op.Retires:
		return slices.Contains(s.Common.Names, s.Layout.Name(validator.Ordinal))
	// A retry and a signed transaction continue an earlier request, whose count the network has by now.
	case last != nil && last.Run.UID == s.Common.RunUID && last.Retries > 0, s.Common.SignedTx.Validator != "":
		return false
	}
	return len(s.DesiredValidators) == len(status.Members) && op.Unstakes == validator.IsStaked()
}

// validatorsToChange returns the validators that the run must stake or unstake. That includes those with a transaction in
// flight, which can still make a change necessary.
func validatorsToChange(s *step.Session, observed *census.Census) (ordinals roster.Ordinals) {
	for _, validator := range observed.Validators {
		differs := census.StakeDiffers(validator.StakingRecord.Status, s.DesiredValidators.Has(validator.Ordinal))
		if !validator.IsChangedManually && (differs || network.InFlightTxOf(s.Network, validator.Ordinal) != nil) {
			ordinals = append(ordinals, validator.Ordinal)
		}
	}
	return ordinals
}
