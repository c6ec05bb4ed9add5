package watch

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// metrics holds the Prometheus metrics of one watcher, the process that reconciles a network continuously. Drift is a
// difference between the desired and the observed state.
type metrics struct {
	registry        *prometheus.Registry
	leader          prometheus.Gauge
	waiting         prometheus.Gauge
	info            *prometheus.GaugeVec
	events          prometheus.Counter
	reconciliations *prometheus.CounterVec
	repairs         *prometheus.CounterVec
	drift           *prometheus.GaugeVec
	took            prometheus.Histogram
	lastSuccess     prometheus.Gauge
	waits           prometheus.Gauge
	unprepared      prometheus.Gauge
	returned        prometheus.Gauge
	live            *liveMetrics

	leads    atomic.Bool
	checked  atomic.Bool // this leader has ended a reconciliation, even with an error
	guarded  atomic.Bool // this leader has determined whether drains are blocked
	compared atomic.Bool // this leader has compared the network with its desired state
}

// optionalMetric is a metric that is exported only while its value is known. A gauge that was never set reports 0,
// which would raise or resolve an alert.
type optionalMetric struct {
	prometheus.Collector
	known *atomic.Bool
}

// Collect implements prometheus.Collector.
func (m optionalMetric) Collect(out chan<- prometheus.Metric) {
	if m.known.Load() {
		m.Collector.Collect(out)
	}
}

// setLeader records whether this process is the leader.
func (m *metrics) setLeader(isLeader bool) {
	m.checked.Store(false)
	m.guarded.Store(false)
	m.compared.Store(false)
	m.leads.Store(isLeader)
	m.leader.Set(boolValue(isLeader))
}

// setNetwork records the network that this process watches.
func (m *metrics) found(network string) {
	m.info.WithLabelValues(network).Set(1)
	m.waiting.Set(0)
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func newMetrics() *metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "rollcall", Name: name, Help: help})
	}
	m := &metrics{
		registry: prometheus.NewRegistry(),
		live:     &liveMetrics{current: func() *reading { return nil }, lastRead: func() *v1alpha1.ValidatorNetwork { return nil }},
		leader:   gauge("watch_leader", "1 while this process is the leader, 0 otherwise."),
		waiting:  gauge("watch_waiting", "1 while the namespace has no network to watch, 0 otherwise."),
		info: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "watch_info",
			Help: "1, with the name of the network that this process watches."}, []string{"network"}),
		events: prometheus.NewCounter(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_events_total", Help: "Number of Kubernetes events that could indicate drift."}),
		reconciliations: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_looks_total",
			Help: "Number of reconciliations by result: as-wanted, busy, reported, repaired, failed or error."}, []string{"ending"}),
		repairs: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_repairs_total",
			Help: "Number of repairs by operation and result: repaired or failed."}, []string{"operation", "ending"}),
		drift: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "drift_differences",
			Help: "Number of differences found by the last reconciliation, by kind."}, []string{"kind"}),
		took: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "rollcall", Name: "watch_look_seconds",
			Help: "Duration of a reconciliation in seconds, including its repair.", Buckets: []float64{.05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300}}),
		lastSuccess: gauge("watch_last_look_timestamp_seconds",
			"Unix time of the last reconciliation that determined the network's state, or of the last check during a run."),
		waits:      gauge("drains_wait_timestamp_seconds", "Unix time since which node drains have been blocked; 0 while drains are allowed."),
		returned:   gauge("key_returned", "1 while a Secret holds a private consensus key that has left it, 0 otherwise."),
		unprepared: gauge("upgrade_unprepared", "1 while the chain plans an upgrade that Rollcall cannot carry out, 0 otherwise."),
	}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.registry.MustRegister(m.own()...)
	m.startCounters()
	return m
}

// outcomeError is the label value for a reconciliation that has returned an error.
const endingError reconciler.Ending = "error"

// initCounters creates every series with 0. Prometheus misses the first increase of a series that appears with 1.
func (m *metrics) startCounters() {
	for _, kind := range []reconciler.Ending{reconciler.AsWanted, reconciler.Busy, reconciler.Reported, reconciler.Repaired, reconciler.Failed, endingError} {
		m.reconciliations.WithLabelValues(string(kind))
	}
	for _, op := range operation.All {
		m.repairs.WithLabelValues(string(op.Name), string(reconciler.Repaired))
		m.repairs.WithLabelValues(string(op.Name), string(reconciler.Failed))
	}
}

// rollcallCollectors returns the collectors of Rollcall's own metrics, without those of the Go runtime and the process.
func (m *metrics) own() []prometheus.Collector {
	return []prometheus.Collector{
		m.leader, m.waiting, m.info, m.events, m.reconciliations, m.repairs, m.took, m.lastSuccess,
		optionalMetric{m.live, &m.leads},
		optionalMetric{m.returned, &m.checked}, optionalMetric{m.unprepared, &m.checked},
		optionalMetric{m.waits, &m.guarded}, optionalMetric{m.drift, &m.compared},
	}
}

// observe records one reconciliation.
func (m *metrics) observe(r result, duration time.Duration) {
	m.took.Observe(duration.Seconds())
	m.returned.Set(boolValue(r.returned))
	m.unprepared.Set(boolValue(r.unprepared))
	m.checked.Store(true)
	if r.err != nil {
		m.reconciliations.WithLabelValues(string(endingError)).Inc()
		return
	}

	m.reconciliations.WithLabelValues(string(r.Ending)).Inc()
	m.lastSuccess.SetToCurrentTime()
	if r.Waits.IsZero() {
		m.waits.Set(0)
	} else {
		m.waits.Set(float64(r.Waits.Unix()))
	}
	m.guarded.Store(true)
	if r.Ending == reconciler.Busy {
		return
	}

	countByKind := map[drift.Kind]int{}
	for _, difference := range r.Report.Differences {
		countByKind[difference.Kind]++
	}
	for _, kind := range drift.Kinds {
		m.drift.WithLabelValues(string(kind)).Set(float64(countByKind[kind]))
	}
	m.compared.Store(true)
	if repair := r.Report.Repair; repair != nil && (r.Ending == reconciler.Repaired || r.Ending == reconciler.Failed) {
		m.repairs.WithLabelValues(repair.Operation, string(r.Ending)).Inc()
	}
}

// onSample is called for each snapshot of the network that a scrape takes. While a run holds the lock, it updates the
// time of the last success. No reconciliation ends while the watcher waits for its own repair, so the watcher would
// otherwise appear to hang.
func (m *metrics) sampled(s *sample) {
	if s.network.Status.LockHolder != "" {
		m.lastSuccess.SetToCurrentTime()
	}
}

// MetricNames lists the watcher's own metrics, sorted.
func MetricNames() (names []string) {
	descriptions := make(chan *prometheus.Desc, 128)
	m := newMetrics()
	for _, collector := range m.own() {
		collector.Describe(descriptions)
	}
	close(descriptions)
	for desc := range descriptions {
		// prometheus.Desc exposes its name only through String.
		_, rest, _ := strings.Cut(desc.String(), `fqName: "`)
		name, _, _ := strings.Cut(rest, `"`)
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
