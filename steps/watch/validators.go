package watch

import (
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

// This file defines the Prometheus metrics about the individual validators.

var (
	validatorsDesired = newMetricDesc("validators_wanted", "Desired validator count.")
	validatorCount    = newMetricDesc("validators",
		"Number of validators that are expected to sign, bonded in the consensus set, signing, or jailed or tombstoned.",
		"state")
	validatorSigning   = newMetricDesc("validator_signing", "1 while a staked validator signs blocks, 0 otherwise.", "validator")
	validatorJailed    = newMetricDesc("validator_jailed", "1 while the validator is jailed or tombstoned; absent otherwise.", "validator")
	validatorMissed    = newMetricDesc("validator_missed_blocks", "Blocks that the validator has missed within the chain's signing window.", "validator")
	validatorUntilJail = newMetricDesc("validator_blocks_until_jail", "Further blocks that the validator may miss before the chain jails it.", "validator")
	validatorLag       = newMetricDesc("validator_lag_blocks", "Blocks by which the validator's node is behind the chain.", "validator")
	validatorStuck     = newMetricDesc("validator_node_stuck",
		"1 while the validator's node is stuck and the RPC nodes in spec.chain.witnesses show that the chain continues, 0 otherwise.",
		"validator")
)

// collectValidators exports whether each validator signs or is jailed, and the counts by state.
func (s *sample) collectValidators(emit emitGauge) {
	var bonded, jailed float64
	for _, validator := range s.verdict.Validators {
		// Skip a validator that need not sign, because it was removed or its key has moved to another ValidatorNetwork.
		if validator.SigningState == verdict.NotRequired {
			continue
		}
		inSet := validator.Power > 0
		if inSet {
			bonded++
		}
		if inSet || validator.Stake.IsStaked() {
			emit(validatorSigning, boolValue(validator.IsSigning()), validator.Name)
		}
		if validator.IsJailed() {
			jailed++
			emit(validatorJailed, 1, validator.Name)
		}
	}
	emit(validatorCount, float64(s.verdict.ExpectedSignerCount()), "expected")
	emit(validatorCount, bonded, "bonded")
	emit(validatorCount, float64(s.verdict.Count(verdict.Signing)), "signing")
	emit(validatorCount, jailed, "jailed")
}

// collectNodes exports the missed blocks and the lag of each validator.
func (s *sample) collectNodes(emit emitGauge) {
	for _, validator := range s.Validators {
		if validator.HasMovedKey() || s.NodeStates.Layout.IsRetired(validator.Ordinal) {
			continue
		}
		name := s.NodeStates.Layout.Name(validator.Ordinal)
		if downtime, ok := s.downtime[validator.Ordinal]; ok {
			emit(validatorMissed, float64(downtime.Missed), name)
			emit(validatorUntilJail, float64(downtime.RemainingMisses()), name)
		}
		if validator.Node != nil {
			emit(validatorLag, float64(max(0, s.Height-validator.Node.Height)), name)
			emit(validatorStuck, boolValue(s.IsNodeStuck(validator)), name)
		}
	}
}
