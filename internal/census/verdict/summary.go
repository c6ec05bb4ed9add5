package verdict

import (
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file describes the failures of a network as text, for status conditions and command output. Its input is a
// Verdict, the evaluated health of the whole network.

// Failure describes a known failure of the network; empty if there is none.
func (v Verdict) Failure() string {
	switch {
	case v.State == Halted:
		return v.Chain.Message
	case !v.SignersKnown:
		return ""
	}
	var failures []string
	if summary := v.FailureSummary(); summary != "" {
		failures = append(failures, summary)
	}
	for _, validator := range v.Validators {
		if validator.isAtRisk() {
			failures = append(failures, validator.Name+": "+validator.Finding.Message)
		}
	}
	return strings.Join(failures, "; ")
}

// isAtRisk reports whether a validator signs now, but will stop or be jailed unless a user acts.
func (v Validator) isAtRisk() bool {
	return v.IsSigning() && (v.Finding.Severity == diag.Failed || v.Finding.Reason == census.ReasonMissesBlocks)
}

// FailureSummary names the failing validators, such as "validator-4 is jailed"; it is empty if there are none. It omits
// why a validator is not signing. That cause changes often, and each change would rewrite the status condition.
func (v Verdict) FailureSummary() string {
	var failures []string
	names := map[string][]string{}
	for _, validator := range v.Validators {
		failure := validator.Failure()
		if failure == "" {
			continue
		}
		if names[failure] == nil {
			failures = append(failures, failure)
		}
		names[failure] = append(names[failure], validator.Name)
	}
	clauses := make([]string, len(failures))
	for i, failure := range failures {
		verb := "is"
		if len(names[failure]) > 1 {
			verb = "are"
		}
		clauses[i] = fmt.Sprintf("%s %s %s", fault.JoinNames(names[failure]), verb, failure)
	}
	return strings.Join(clauses, "; ")
}

// Failure describes in a few words how a validator fails, such as "jailed"; it is empty if it does not.
func (v Validator) Failure() string {
	switch {
	case v.SigningState == NotRequired:
		return ""
	case v.Stake == chain.Tombstoned: // also true while it is still in the consensus set, for two more blocks
		return "tombstoned"
	case v.SigningState == NotSigning:
		return "not signing"
	case v.SigningState != MissingFromSet: // the cases below explain why a validator is outside the set
		return ""
	case v.Stake == chain.Jailed:
		return "jailed"
	case v.Stake == chain.Waiting:
		return "outside the active set"
	case v.Finding.Reason == census.ReasonNotStaked:
		return "not staked"
	}
	return "not in the consensus set"
}
