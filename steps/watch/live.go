package watch

import (
	"time"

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
	current  func() *reading                   // returns nil without a recent sample
	lastRead func() *v1alpha1.ValidatorNetwork // the network as last read by a reconciliation; nil before the first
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
	r := m.current()
	if r == nil {
		r = &reading{}
		collectState(r.add, verdict.Unknown)
		if n := m.lastRead(); n != nil {
			collectStatus(r.add, n)
		}
	}
	for _, series := range r.series {
		to <- series
	}
}

// reading holds the metric series of a sample. It is cached instead of the sample, whose pods and commits are much
// larger.
type reading struct {
	taken  time.Time
	series []prometheus.Metric
}

func (r *reading) add(d *prometheus.Desc, value float64, labels ...string) {
	r.series = append(r.series, prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...))
}

func (s *sample) reading() *reading {
	r := &reading{taken: time.Now()}
	collectState(r.add, s.verdict.State)
	collectStatus(r.add, s.network)
	r.add(validatorsWanted, float64(s.verdict.Desired))
	if s.Census == nil {
		r.add(chainHalted, 1)
		return r
	}

	r.taken = s.Taken
	s.collectBlocks(r.add)
	s.collectNodes(r.add)
	s.collectFollowers(r.add)
	if s.verdict.Observed {
		s.collectConsensus(r.add)
		s.collectValidators(r.add)
		s.collectDomains(r.add)
	}
	return r
}
