package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file reads a validator's jail budget: the number of further blocks that it can miss before x/slashing jails it.

// JailBudget returns how many more blocks a validator can miss before it is jailed. Use it before an action that stops
// the validator from signing.
//
// The result is negative in these cases:
//   - The validator is outside the consensus set, and is not about to enter it.
//   - The chain does not jail validators.
//   - The chain rejects the query.
//   - The query fails for a validator that has already stopped signing.
//
// If the query gets no response for a validator that signs or is about to sign, JailBudget returns a fault.Transient
// error.
func JailBudget(ctx context.Context, session *step.Session, observed *census.Census, validator *census.Validator) (int64, error) {
	if validator == nil || validator.SetEntry == nil && !isJoining(observed, validator) {
		return -1, nil
	}
	atRisk := observed.SignedRecently(validator.Identity.Address) || isJoining(observed, validator) || validator.Pod != nil &&
		IsFreshlyRestarted(observed, validator.Pod, plan.RestartTime(session.Network))
	return readJailBudget(ctx, session, observed, validator, atRisk && !guardswitch.DisabledByTest("unknown-jail-budget"))
}

// isJoining reports whether a bonded validator with a synced node has had no block to sign yet. A stake or an unjailing
// takes two blocks to reach the consensus set, so the lack of signatures does not show that the validator is down.
func isJoining(observed *census.Census, validator *census.Validator) bool {
	synced, _ := observed.IsSynced(validator)
	return synced && validator.StakingRecord.Status == chain.Bonded && observed.CommitsOutsideSet(validator.Identity.Address) > 0
}

// IncomingJailBudget is like JailBudget, for a validator whose key is being moved to this ValidatorNetwork. The key
// still signs in another ValidatorNetwork on the same chain.
func IncomingJailBudget(ctx context.Context, session *step.Session, observed *census.Census, ordinal int, id chain.Identity) (int64, error) {
	const mustRespond = true
	return readJailBudget(ctx, session, observed, &census.Validator{Ordinal: ordinal, Identity: id}, mustRespond)
}

// JailBudgetIfKnown is like JailBudget, but never fails. The result is negative if the budget is unknown.
func JailBudgetIfKnown(ctx context.Context, session *step.Session, observed *census.Census, validator *census.Validator) int64 {
	if validator == nil || validator.SetEntry == nil {
		return -1
	}
	const mustRespond = false // with this value, the call below returns no error
	blocks, _ := readJailBudget(ctx, session, observed, validator, mustRespond)
	return blocks
}

// readJailBudget queries the budget, and returns -1 if it is unknown. A failed query is only logged, except that a
// query without a response is an error if mustRespond is true.
func readJailBudget(
	ctx context.Context, session *step.Session, observed *census.Census, validator *census.Validator, mustRespond bool,
) (int64, error) {
	jailer, chainJails := session.Adapter.(chain.DowntimeLimiter)
	if !chainJails {
		return -1, nil
	}
	blocks, err := longestOutage(ctx, jailer, observed, validator.Identity)
	switch noResponse := chain.IsRetryable(err) || fault.HasCode(err, fault.TimedOut); {
	case err == nil:
		return blocks, nil
	case noResponse && mustRespond:
		return -1, fault.New(fault.Transient, "the number of blocks that %s may miss is unknown", observed.DisplayName(validator.Ordinal)).
			Because("%w", err).
			WithAdvice("check the nodes with %s, and %s", remedy.Doctor(), remedy.RunAgain)
	}
	session.Log.Warn("the number of blocks until the validator is jailed is unknown", "validator", session.LogID(validator.Ordinal), "error", err)
	return -1, nil
}

// longestOutage returns how many consecutive blocks a validator can miss. The result is lower for a validator that
// misses some blocks in normal operation, because those misses count toward its jailing too.
func longestOutage(ctx context.Context, jailer chain.DowntimeLimiter, observed *census.Census, id chain.Identity) (int64, error) {
	blocks, err := jailer.MissableBlocks(ctx, id)
	reporter, isReporter := jailer.(chain.DowntimeReporter)
	missShare := observed.UsualMissShare(id.Address)
	hasBudget := err == nil && blocks > 0
	if hasBudget && isReporter && missShare > 0 {
		if downtime, queryErr := reporter.Downtime(ctx, id); queryErr == nil {
			blocks = min(blocks, downtime.LongestOutage(missShare))
		}
	}
	return blocks, err
}
