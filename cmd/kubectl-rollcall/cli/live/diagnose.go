package live

import (
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Diagnose finds the likely cause of a chain halt. If the census could not be taken, observed is nil and censusErr is the
// reason.
//
// A diagnosis is made if the census shows a halt, or if the census has failed because no chain node has a pod or responds. In the second
// case the halt is not certain, so a diagnosis with an unknown cause is dropped. Without a diagnosis, the result is nil.
func Diagnose(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, observed *census.Census, censusErr error) *census.Diagnosis {
	halted := censusErr == nil && observed.IsHalted()
	if !halted && !errors.Is(censusErr, census.ErrNoConsensusData) && !errors.Is(censusErr, errNoPod) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	diagnosis, err := board.PluginSource(s).Diagnose(ctx, n)
	if err != nil || diagnosis == nil {
		return nil
	}
	if !halted && diagnosis.Reason == census.CauseUnknown {
		return nil
	}
	return diagnosis
}

// DiagnoseCutOff finds the failed peers, such as sentries, of validators that have fallen behind a running chain. It returns nil if it
// finds none.
func DiagnoseCutOff(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, observed *census.Census) *census.Diagnosis {
	isLeftBehind := func(v census.Validator) bool {
		synced, _ := observed.IsSynced(&v)
		respondsAndInSet := v.Node != nil && v.SetEntry != nil
		return respondsAndInSet && !synced && !observed.IsSigning(v)
	}
	if observed == nil || observed.IsHalted() || !slices.ContainsFunc(observed.Validators, isLeftBehind) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	collector, err := Taker(ctx, s, n)
	if err != nil {
		return nil
	}
	diagnosis, _ := collector.DiagnoseDisconnection(ctx) // without a diagnosis, the census still shows that the validator is not signing
	return diagnosis
}
