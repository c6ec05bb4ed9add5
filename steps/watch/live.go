package watch

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("rollcall_"+name, help, labels, nil)
}

// emitGauge adds one series to a scrape.
type emitGauge func(d *prometheus.Desc, value float64, labels ...string)

// liveMetrics exports the state of the network as of the scrape, also while a run holds the lock.
// It omits what is unknown, and the alerts then keep their state.
type liveMetrics struct {
	current  func() *sample                    // returns nil without a recent sample
	lastRead func() *v1alpha1.ValidatorNetwork // by a reconciliation; returns nil before the first
}

// Describe implements prometheus.Collector.
func (*liveMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		verdictState, chainHalted, chainHeight, consensusPower, faultsTolerated, lastBlockAge, blockInterval, chainIdle, witnessUp,
		validatorsWanted, validatorCount, validatorSigning, validatorJailed, validatorMissed, validatorUntilJail, validatorLag, validatorStuck,
		domainPower, domainHalts, domainUnlocated, surviveMet, followerUp, followerLag,
		conditionTrue, runStart, lastRunDuration,
	} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m *liveMetrics) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	s := m.current()
	if s == nil {
		collectState(gauge, verdict.Unknown)
		if n := m.lastRead(); n != nil {
			collectStatus(gauge, n)
		}
		return
	}

	collectState(gauge, s.verdict.State)
	collectStatus(gauge, s.network)
	gauge(validatorsWanted, float64(s.verdict.Desired))
	if s.Census == nil {
		gauge(chainHalted, 1)
		return
	}
	s.collectBlocks(gauge)
	s.collectNodes(gauge)
	s.collectFollowers(gauge)
	if s.verdict.Observed {
		s.collectConsensus(gauge)
		s.collectValidators(gauge)
		s.collectDomains(gauge)
	}
}
