package watch

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
)

// This file exports the metrics about the network's current state. They come from a sample, a snapshot of the
// ValidatorNetwork, the pods and the chain that is taken when Prometheus scrapes.

func newMetricDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("rollcall_"+name, help, labels, nil)
}

// emitGauge adds one series to a scrape.
type emitGauge func(d *prometheus.Desc, value float64, labels ...string)

// liveMetrics exports the state of the network as of the scrape, even while an operation is in progress. It omits the
// series whose values are unknown, because a made-up value would raise or resolve an alert.
type liveMetrics struct {
	current  func() *metricSnapshot            // returns nil without a recent sample
	lastRead func() *v1alpha1.ValidatorNetwork // the network as last read by a reconciliation; nil before the first
}

// Describe implements prometheus.Collector.
func (*liveMetrics) Describe(out chan<- *prometheus.Desc) {
	// witnessUp reports on the extra RPC nodes that the user lists in spec.chain.witnesses to confirm the chain's state.
	for _, desc := range []*prometheus.Desc{
		verdictState, chainHalted, chainHeight, consensusPower, faultsTolerated, lastBlockAge, blockInterval, chainIdle, witnessUp,
		validatorsDesired, validatorCount, validatorSigning, validatorJailed, validatorMissed, validatorUntilJail, validatorLag, validatorStuck,
		domainPower, domainLossHalts, domainUnknownPower, survivalRequirementMet, followerUp, followerLag,
		conditionTrue, runStart, lastRunDuration,
	} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (m *liveMetrics) Collect(out chan<- prometheus.Metric) {
	snapshot := m.current()
	if snapshot == nil {
		snapshot = &metricSnapshot{}
		collectState(snapshot.add, verdict.Unknown)
		if n := m.lastRead(); n != nil {
			collectStatus(snapshot.add, n)
		}
	}
	for _, series := range snapshot.series {
		out <- series
	}
}

// metricSnapshot holds the metric series of a sample. It is cached instead of the sample, whose pods and commits are much
// larger.
type metricSnapshot struct {
	takenAt time.Time
	series  []prometheus.Metric
}

func (r *metricSnapshot) add(desc *prometheus.Desc, value float64, labels ...string) {
	r.series = append(r.series, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...))
}

func (s *sample) toMetrics() *metricSnapshot {
	snapshot := &metricSnapshot{takenAt: time.Now()}
	collectState(snapshot.add, s.verdict.State)
	collectStatus(snapshot.add, s.network)
	snapshot.add(validatorsDesired, float64(s.verdict.DesiredCount))
	if s.Census == nil {
		// No chain node reports the chain's state, which this metric treats like a halt.
		snapshot.add(chainHalted, 1)
		return snapshot
	}

	snapshot.takenAt = s.TakenAt
	s.collectBlocks(snapshot.add)
	s.collectNodes(snapshot.add)
	s.collectFollowers(snapshot.add)
	if s.verdict.SignersKnown {
		s.collectConsensus(snapshot.add)
		s.collectValidators(snapshot.add)
		s.collectDomains(snapshot.add)
	}
	return snapshot
}
