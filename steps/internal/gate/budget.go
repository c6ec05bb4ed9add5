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

// JailBudget returns how many more blocks a validator may miss before it is jailed. Use it before an action that
// stops the validator from signing.
//
// Unlike MayMiss, it returns a fault.Transient if the nodes do not respond and the validator signs or is about to.
// The result is negative if the number is unknown: the chain does not jail, it rejects the query, or the query fails
// for a validator that has already stopped signing.
func JailBudget(ctx context.Context, s *step.Session, c *census.Census, v *census.Validator) (int64, error) {
	if v == nil || v.Member == nil {
		return -1, nil
	}
	atRisk := c.SignedLately(v.Identity.Address) || v.Pod != nil && Returning(c, v.Pod, plan.RestartTime(s.Network))
	return readBudget(ctx, s, c, v, atRisk && !control.Disabled("unknown-jail-budget"))
}

// ArrivalBudget is like JailBudget, for a validator that is being moved here and still signs in another network.
func ArrivalBudget(ctx context.Context, s *step.Session, c *census.Census, ordinal int, id chain.Identity) (int64, error) {
	return readBudget(ctx, s, c, &census.Validator{Ordinal: ordinal, Identity: id}, true)
}

// MayMiss returns how many more blocks a validator may miss before it is jailed; negative when
// that is unknown.
func MayMiss(ctx context.Context, s *step.Session, c *census.Census, v *census.Validator) int64 {
	if v == nil || v.Member == nil {
		return -1
	}
	blocks, _ := readBudget(ctx, s, c, v, false) // readBudget fails only if required is true
	return blocks
}

func readBudget(ctx context.Context, s *step.Session, c *census.Census, v *census.Validator, required bool) (int64, error) {
	a, jails := s.Adapter.(chain.Jailer)
	if !jails {
		return -1, nil
	}
	blocks, err := longestOutage(ctx, a, c, v.Identity)
	switch unanswered := chain.Retryable(err) || fault.Is(err, fault.TimedOut); {
	case err == nil:
		return blocks, nil
	case unanswered && required:
		return -1, fault.New(fault.Transient, "the number of blocks that %s may miss is unknown", c.Title(v.Ordinal)).Because("%w", err).
			Hint("check the nodes with %s, and %s", remedy.Doctor(), remedy.Again)
	}
	s.Log.Warn("the number of blocks until the validator is jailed is unknown", "validator", s.ID(v.Ordinal), "error", err)
	return -1, nil
}

// longestOutage returns how many consecutive blocks a validator may miss, allowing for the share of blocks that it
// misses in normal operation.
func longestOutage(ctx context.Context, a chain.Jailer, c *census.Census, id chain.Identity) (int64, error) {
	blocks, err := a.MayMiss(ctx, id)
	reporter, reports := a.(chain.DowntimeReporter)
	share := c.UsualMisses(id.Address)
	hasBudget := err == nil && blocks > 0
	if hasBudget && reports && share > 0 {
		if d, queryErr := reporter.Downtime(ctx, id); queryErr == nil {
			blocks = min(blocks, d.LongestOutage(share))
		}
	}
	return blocks, err
}
