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

// Diagnose explains a census that shows a halt, or that has failed because of the nodes. It returns nil
// otherwise, and when nodes that merely do not respond are all that it finds.
func Diagnose(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, c *census.Census, failure error) *census.Diagnosis {
	halted := failure == nil && c.Halted()
	if !halted && !errors.Is(failure, census.ErrNoWitness) && !errors.Is(failure, errNoPod) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	d, err := board.Outside(s).Diagnose(ctx, n)
	if err != nil || d == nil || !halted && d.Cause == census.CauseUnknown {
		return nil
	}
	return d
}

// DiagnoseCutOff names the failed peers of validators that a running chain has left behind; nil if none is known.
func DiagnoseCutOff(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, c *census.Census) *census.Diagnosis {
	leftBehind := func(v census.Validator) bool {
		synced, _ := c.Synced(&v)
		return v.Node != nil && v.Member != nil && !synced && !c.Signs(v)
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
