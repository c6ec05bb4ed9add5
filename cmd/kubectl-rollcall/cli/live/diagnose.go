package live

import (
	"context"
	"errors"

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
