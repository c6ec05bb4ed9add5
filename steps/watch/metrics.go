package watch

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// metrics of one watcher.
type metrics struct {
	registry   *prometheus.Registry
	leader     prometheus.Gauge
	events     prometheus.Counter
	looks      *prometheus.CounterVec
	repairs    *prometheus.CounterVec
	drift      *prometheus.GaugeVec
	took       prometheus.Histogram
	lastGood   prometheus.Gauge
	height     prometheus.Gauge
	power      *prometheus.GaugeVec
	faults     prometheus.Gauge
	wanted     prometheus.Gauge
	waits      prometheus.Gauge
	halted     prometheus.Gauge
	unprepared prometheus.Gauge
	returned   prometheus.Gauge
	validators *validatorMetrics
	leads      atomic.Bool
	judged     atomic.Bool // this leader has taken a census, or found that no node responds
	told       atomic.Bool // this leader has looked at the network
}

// fact is a metric about the network. Only a leader that has looked exports it: a
// gauge that nobody has set says 0, which would alarm people about a network that is
// well.
type fact struct {
	prometheus.Collector
	told *atomic.Bool
}

// Collect implements prometheus.Collector.
func (f fact) Collect(to chan<- prometheus.Metric) {
	if f.told.Load() {
		f.Collector.Collect(to)
	}
}

// lead says that this process leads now, or doesn't any more.
func (m *metrics) lead(leads bool) {
	m.told.Store(false)
	m.judged.Store(false)
	m.leads.Store(leads)
	m.leader.Set(one(leads))
}

func one(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

func newMetrics() *metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "rollcall", Name: name, Help: help})
	}
	m := &metrics{
		registry:   prometheus.NewRegistry(),
		validators: &validatorMetrics{},
		leader:     gauge("watch_leader", "1 while this process is the leader, 0 otherwise."),
		events:     prometheus.NewCounter(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_events_total", Help: "Number of Kubernetes events that could indicate drift."}),
		looks: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_looks_total",
			Help: "Number of reconciliations by result: as-wanted, busy, reported, repaired, failed or error."}, []string{"ending"}),
		repairs: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_repairs_total",
			Help: "Number of repairs by operation and result: repaired or failed."}, []string{"operation", "ending"}),
		drift: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "drift_differences",
			Help: "Number of differences found by the last reconciliation, by kind."}, []string{"kind"}),
		took: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "rollcall", Name: "watch_look_seconds",
			Help: "Duration of a reconciliation in seconds, including its repair.", Buckets: []float64{.05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300}}),
		lastGood: gauge("watch_last_look_timestamp_seconds", "Unix time of the last reconciliation that determined the network's state."),
		height:   gauge("chain_height", "Height of the chain at the last reconciliation."),
		power: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "consensus_power",
			Help: "Voting power at the last reconciliation: total for the consensus set, live for the validators that signed the latest commits."}, []string{"kind"}),
		faults:     gauge("consensus_faults_tolerated", "Number of signing validators, highest voting power first, that can fail without halting the chain, at the last reconciliation."),
		wanted:     gauge("validators_wanted", "Desired validator count."),
		waits:      gauge("drains_wait_timestamp_seconds", "Unix time since which node drains have been blocked; 0 while drains are allowed."),
		halted:     gauge("chain_halted", "1 while the chain is halted or no node reports its state, 0 otherwise."),
		returned:   gauge("key_returned", "1 while a Secret holds a private consensus key that has left it, 0 otherwise."),
		unprepared: gauge("upgrade_unprepared", "1 while the chain plans an upgrade that Rollcall cannot carry out, 0 otherwise."),
	}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.registry.MustRegister(m.own()...)
	for _, k := range drift.Kinds {
		m.drift.WithLabelValues(string(k))
	}
	return m
}

// own are the metrics that tell about the network and the watcher.
func (m *metrics) own() []prometheus.Collector {
	all := []prometheus.Collector{m.leader, m.events, m.looks, m.repairs, m.took, m.lastGood, fact{m.halted, &m.judged}, fact{m.validators, &m.leads}, fact{m.returned, &m.leads}}
	for _, c := range []prometheus.Collector{m.drift, m.height, m.power, m.faults, m.wanted, m.waits, m.unprepared} {
		all = append(all, fact{c, &m.told})
	}
	return all
}

// seen counts one look.
func (m *metrics) seen(r result, took time.Duration) {
	m.took.Observe(took.Seconds())
	m.returned.Set(one(r.returned))
	if errors.Is(r.err, census.ErrNoWitness) {
		m.halted.Set(1)
		m.judged.Store(true)
	}
	if r.err != nil {
		m.looks.WithLabelValues("error").Inc()
		return
	}
	m.looks.WithLabelValues(string(r.Ending)).Inc()
	m.waits.Set(0)
	if !r.Waits.IsZero() {
		m.waits.Set(float64(r.Waits.Unix()))
	}
	if r.Ending == reconciler.Busy {
		return
	}
	m.lastGood.SetToCurrentTime()
	m.height.Set(float64(r.Report.Height))
	m.power.WithLabelValues("total").Set(float64(r.Report.Power.Total))
	m.power.WithLabelValues("live").Set(float64(r.Report.Power.Live))
	m.faults.Set(float64(r.Report.Faults))
	m.wanted.Set(float64(r.Report.Target))
	count := map[drift.Kind]int{}
	for _, d := range r.Report.Differences {
		count[d.Kind]++
	}
	for _, k := range drift.Kinds {
		m.drift.WithLabelValues(string(k)).Set(float64(count[k]))
	}
	// A report without a height was made without a census.
	m.halted.Set(one(count[drift.Halted] > 0 || r.Report.Height == 0))
	m.judged.Store(true)
	m.unprepared.Set(one(r.unprepared))
	if p := r.Report.Repair; p != nil && (r.Ending == reconciler.Repaired || r.Ending == reconciler.Failed) {
		m.repairs.WithLabelValues(p.Operation, string(r.Ending)).Inc()
	}
	m.told.Store(true)
}

// MetricNames lists the watcher's own metrics, sorted.
func MetricNames() (names []string) {
	descriptions := make(chan *prometheus.Desc, 64)
	m := newMetrics()
	for _, c := range m.own() {
		c.Describe(descriptions)
	}
	close(descriptions)
	for d := range descriptions {
		// There is no other way to a description's name.
		_, rest, _ := strings.Cut(d.String(), `fqName: "`)
		name, _, _ := strings.Cut(rest, `"`)
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
