package watch

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/rollcall-dev/rollcall/internal/census"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("rollcall_"+name, help, labels, nil)
}

var (
	validatorSigning   = describe("validator_signing", "1 while a staked validator signs blocks, 0 otherwise.", "validator")
	validatorMissed    = describe("validator_missed_blocks", "Blocks that the validator has missed within the chain's signing window.", "validator")
	validatorUntilJail = describe("validator_blocks_until_jail", "Further blocks that the validator may miss before the chain jails it.", "validator")
	validatorLag       = describe("validator_lag_blocks", "Blocks by which the validator's node is behind the chain.", "validator")
	validatorStuck     = describe("validator_node_stuck", "1 while the validator's node is stuck and witnesses show that the chain continues, 0 otherwise.", "validator")
	lastBlockAge       = describe("chain_last_block_age_seconds", "Age of the chain's last block, by its header time.")
	blockInterval      = describe("chain_block_interval_seconds", "Average time between the last blocks.")
	chainIdle          = describe("chain_idle", "1 while the chain produces blocks only for transactions and has none, 0 otherwise.")
	witnessUp          = describe("witness_up", "1 while the witness at this position of spec.chain.witnesses follows the chain, 0 otherwise.", "witness")
)

// validatorMetrics exports the state of each validator, follower and witness, as of the scrape.
type validatorMetrics struct {
	current func() *sample // nil until the watcher has a session
}

// Describe implements prometheus.Collector.
func (*validatorMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		validatorSigning, validatorMissed, validatorUntilJail, validatorLag, validatorStuck, lastBlockAge, blockInterval, chainIdle, witnessUp,
		domainPower, domainHalts, domainUnlocated, surviveMet, followerUp, followerLag,
	} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m *validatorMetrics) Collect(to chan<- prometheus.Metric) {
	if m.current == nil {
		return
	}
	s := m.current()
	if s == nil {
		return
	}
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	if !s.BlockTime.IsZero() {
		gauge(lastBlockAge, max(0, s.Taken.Sub(s.BlockTime).Seconds()))
		gauge(blockInterval, s.Interval.Seconds())
	}
	gauge(chainIdle, one(s.Progress == census.AwaitingTx))
	s.collectDomains(gauge)
	s.collectFollowers(gauge)
	for _, w := range s.Witnesses {
		gauge(witnessUp, one(s.Follows(w)), strconv.Itoa(w.Number))
	}
	for _, v := range s.Validators {
		if v.Elsewhere() || s.Units.Order.IsRetired(v.Ordinal) {
			continue
		}
		name := s.Units.Order.Name(v.Ordinal)
		if v.Member != nil || v.Staked() {
			gauge(validatorSigning, one(s.Signs(v)), name)
		}
		if d, ok := s.downtime[v.Ordinal]; ok {
			gauge(validatorMissed, float64(d.Missed), name)
			gauge(validatorUntilJail, float64(d.Left()), name)
		}
		if v.Node != nil {
			gauge(validatorLag, float64(max(0, s.Height-v.Node.Height)), name)
			gauge(validatorStuck, one(s.Stuck(v)), name)
		}
	}
}
