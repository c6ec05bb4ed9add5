package watch

import (
	"strconv"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

// This file defines the Prometheus metrics about the chain as a whole. The verdict is Rollcall's overall assessment of
// the network's health.

var (
	verdictState    = newMetricDesc("verdict", "1 for the network's state, and 0 for the others: Healthy, Degraded, Halted or Unknown.", "state")
	chainHalted     = newMetricDesc("chain_halted", "1 while the chain is halted or no node reports its state, 0 otherwise.")
	chainHeight     = newMetricDesc("chain_height", "Height of the chain.")
	consensusPower  = newMetricDesc("consensus_power", "Voting power: total for the consensus set, live for the validators that sign.", "kind")
	faultsTolerated = newMetricDesc("consensus_faults_tolerated",
		"Number of signing validators, highest voting power first, that can fail without halting the chain.")
	lastBlockAge  = newMetricDesc("chain_last_block_age_seconds", "Age of the chain's last block, by its header time.")
	blockInterval = newMetricDesc("chain_block_interval_seconds", "Average time between the last blocks.")
	chainIdle     = newMetricDesc("chain_idle", "1 while the chain produces blocks only for transactions and has none, 0 otherwise.")
	witnessUp     = newMetricDesc("witness_up", "1 while the RPC node at this position of spec.chain.witnesses follows the chain, 0 otherwise.", "witness")
)

func collectState(emit emitGauge, current verdict.State) {
	for _, state := range verdict.States {
		emit(verdictState, boolValue(state == current), string(state))
	}
}

func (s *sample) collectBlocks(emit emitGauge) {
	emit(chainHeight, float64(s.verdict.Height))
	if !s.BlockTime.IsZero() {
		emit(lastBlockAge, max(0, s.TakenAt.Sub(s.BlockTime).Seconds()))
		emit(blockInterval, s.BlockInterval.Seconds())
	}
	emit(chainIdle, boolValue(s.Progress == census.ChainAwaitingTx))
	for _, witness := range s.Witnesses {
		emit(witnessUp, boolValue(s.IsWitnessUsable(witness)), strconv.Itoa(witness.Number))
	}
}

func (s *sample) collectConsensus(emit emitGauge) {
	health := s.verdict
	emit(chainHalted, boolValue(health.State == verdict.Halted))
	emit(consensusPower, float64(health.Power.Total), "total")
	emit(consensusPower, float64(health.Power.Live), "live")
	emit(faultsTolerated, float64(health.TolerableFailures))
}
