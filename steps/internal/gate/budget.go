package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// JailBudget is MayMiss for the decision to silence a validator. If the validator signs or is about to, and the
// nodes do not answer, it returns a fault.Transient. The result is negative for a chain that does
// not jail or rejects the query, and for a validator that is silent already.
func JailBudget(ctx context.Context, s *step.Session, c *census.Census, v *census.Validator) (int64, error) {
	a, ok := s.Adapter.(chain.Jailer)
	if !ok || v == nil || v.Member == nil {
		return -1, nil
	}
	blocks, err := a.MayMiss(ctx, v.Identity)
	atRisk := c.SignedLately(v.Identity.Address) || v.Pod != nil && Returning(c, v.Pod, plan.RestartTime(s.Network))
	switch unanswered := chain.Elsewhere(err) || fault.Is(err, fault.TimedOut); {
	case err == nil:
		return blocks, nil
	case unanswered && atRisk && !control.Disabled("unknown-jail-budget"):
		return -1, fault.New(fault.Transient, "the number of blocks that %s may miss is unknown", c.Title(v.Ordinal)).Because("%w", err).
			Hint("check the nodes with %s, and %s", remedy.Doctor(), remedy.Again)
	}
	s.Log.Warn("the number of blocks until the validator is jailed is unknown", "validator", s.ID(v.Ordinal), "error", err)
	return -1, nil
}

// MayMiss returns how many more blocks a validator may miss before it is jailed; negative when
// that is unknown.
func MayMiss(ctx context.Context, s *step.Session, v *census.Validator) int64 {
	a, ok := s.Adapter.(chain.Jailer)
	if !ok || v == nil || v.Member == nil {
		return -1
	}
	blocks, err := a.MayMiss(ctx, v.Identity)
	if err != nil {
		s.Log.Warn("the number of blocks until the validator is jailed is unknown", "validator", s.ID(v.Ordinal), "error", err)
		return -1
	}
	return blocks
}
