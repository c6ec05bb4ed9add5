package watch

import (
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

var (
	validatorsWanted   = describe("validators_wanted", "Desired validator count.")
	validatorCount     = describe("validators", "Number of validators that are expected to sign, bonded in the consensus set, signing, or jailed or tombstoned.", "state")
	validatorSigning   = describe("validator_signing", "1 while a staked validator signs blocks, 0 otherwise.", "validator")
	validatorJailed    = describe("validator_jailed", "1 while the validator is jailed or tombstoned; absent otherwise.", "validator")
	validatorMissed    = describe("validator_missed_blocks", "Blocks that the validator has missed within the chain's signing window.", "validator")
	validatorUntilJail = describe("validator_blocks_until_jail", "Further blocks that the validator may miss before the chain jails it.", "validator")
	validatorLag       = describe("validator_lag_blocks", "Blocks by which the validator's node is behind the chain.", "validator")
	validatorStuck     = describe("validator_node_stuck", "1 while the validator's node is stuck and witnesses show that the chain continues, 0 otherwise.", "validator")
)

// collectValidators exports whether each validator signs or is jailed, and the counts by state.
func (s *sample) collectValidators(gauge emitGauge) {
	var bonded, jailed float64
	for _, v := range s.verdict.Validators {
		if v.Standing == verdict.Released {
			continue
		}
		inSet := v.Power > 0
		if inSet {
			bonded++
		}
		if inSet || v.Stake.Staked() {
			gauge(validatorSigning, boolValue(v.Signs()), v.Name)
		}
		if v.Jailed() {
			jailed++
			gauge(validatorJailed, 1, v.Name)
		}
	}
	gauge(validatorCount, float64(s.verdict.Expected()), "expected")
	gauge(validatorCount, bonded, "bonded")
	gauge(validatorCount, float64(s.verdict.Count(verdict.Signing)), "signing")
	gauge(validatorCount, jailed, "jailed")
}

// collectNodes exports the missed blocks and the lag of each validator.
func (s *sample) collectNodes(gauge emitGauge) {
	for _, v := range s.Validators {
		if v.Elsewhere() || s.Units.Order.IsRetired(v.Ordinal) {
			continue
		}
		name := s.Units.Order.Name(v.Ordinal)
		if d, ok := s.downtime[v.Ordinal]; ok {
			gauge(validatorMissed, float64(d.Missed), name)
			gauge(validatorUntilJail, float64(d.Left()), name)
		}
		if v.Node != nil {
			gauge(validatorLag, float64(max(0, s.Height-v.Node.Height)), name)
			gauge(validatorStuck, boolValue(s.Stuck(v)), name)
		}
	}
}
