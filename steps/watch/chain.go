package watch

import (
	"strconv"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

var (
	verdictState    = describe("verdict", "1 for the network's state, and 0 for the others: Healthy, Degraded, Halted or Unknown.", "state")
	chainHalted     = describe("chain_halted", "1 while the chain is halted or no node reports its state, 0 otherwise.")
	chainHeight     = describe("chain_height", "Height of the chain.")
	consensusPower  = describe("consensus_power", "Voting power: total for the consensus set, live for the validators that sign.", "kind")
	faultsTolerated = describe("consensus_faults_tolerated", "Number of signing validators, highest voting power first, that can fail without halting the chain.")
	lastBlockAge    = describe("chain_last_block_age_seconds", "Age of the chain's last block, by its header time.")
	blockInterval   = describe("chain_block_interval_seconds", "Average time between the last blocks.")
	chainIdle       = describe("chain_idle", "1 while the chain produces blocks only for transactions and has none, 0 otherwise.")
	witnessUp       = describe("witness_up", "1 while the witness at this position of spec.chain.witnesses follows the chain, 0 otherwise.", "witness")
)

func collectState(gauge emitGauge, current verdict.State) {
	for _, state := range verdict.States {
		gauge(verdictState, boolValue(state == current), string(state))
	}
}

func (s *sample) collectBlocks(gauge emitGauge) {
	gauge(chainHeight, float64(s.verdict.Height))
	if !s.BlockTime.IsZero() {
		gauge(lastBlockAge, max(0, s.Taken.Sub(s.BlockTime).Seconds()))
		gauge(blockInterval, s.Interval.Seconds())
	}
	gauge(chainIdle, boolValue(s.Progress == census.AwaitingTx))
	for _, w := range s.Witnesses {
		gauge(witnessUp, boolValue(s.Follows(w)), strconv.Itoa(w.Number))
	}
}

func (s *sample) collectConsensus(gauge emitGauge) {
	v := s.verdict
	gauge(chainHalted, boolValue(v.State == verdict.Halted))
	gauge(consensusPower, float64(v.Power.Total), "total")
	gauge(consensusPower, float64(v.Power.Live), "live")
	gauge(faultsTolerated, float64(v.Faults))
}
