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

// Diagnose finds the cause if the census (a snapshot of all validators) shows a halt, or if it has failed because no
// node has a pod or responds. It returns nil otherwise. After a failed census, it also returns nil if the cause is
// unknown.
func Diagnose(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, c *census.Census, failure error) *census.Diagnosis {
	halted := failure == nil && c.Halted()
	if !halted && !errors.Is(failure, census.ErrNoWitness) && !errors.Is(failure, errNoPod) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	d, err := board.Outside(s).Diagnose(ctx, n)
	if err != nil || d == nil {
		return nil
	}
	if !halted && d.Cause == census.CauseUnknown {
		return nil
	}
	return d
}

// DiagnoseCutOff finds the failed peers, such as sentries, of validators that have fallen behind a running chain. It
// returns nil if it finds none.
func DiagnoseCutOff(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, c *census.Census) *census.Diagnosis {
	leftBehind := func(v census.Validator) bool {
		synced, _ := c.Synced(&v)
		respondsAndInSet := v.Node != nil && v.Member != nil
		return respondsAndInSet && !synced && !c.Signs(v)
	}
	if c == nil || c.Halted() || !slices.ContainsFunc(c.Validators, leftBehind) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	t, err := Taker(ctx, s, n)
	if err != nil {
		return nil
	}
	d, _ := t.DiagnoseCutOff(ctx) // the census still reports that the validator does not sign
	return d
}
