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

// metrics of one watcher.
type metrics struct {
	registry   *prometheus.Registry
	leader     prometheus.Gauge
	waiting    prometheus.Gauge
	info       *prometheus.GaugeVec
	events     prometheus.Counter
	looks      *prometheus.CounterVec
	repairs    *prometheus.CounterVec
	drift      *prometheus.GaugeVec
	took       prometheus.Histogram
	lastGood   prometheus.Gauge
	waits      prometheus.Gauge
	unprepared prometheus.Gauge
	returned   prometheus.Gauge
	live       *liveMetrics

	leads    atomic.Bool
	checked  atomic.Bool // this leader has ended a reconciliation, even with an error
	guarded  atomic.Bool // this leader knows whether drains wait
	compared atomic.Bool // this leader has compared the network with its desired state
}

// fact is a metric that is exported only while its value is known. A gauge that was never set
// reports 0, which would raise or resolve an alert.
type fact struct {
	prometheus.Collector
	known *atomic.Bool
}

// Collect implements prometheus.Collector.
func (f fact) Collect(to chan<- prometheus.Metric) {
	if f.known.Load() {
		f.Collector.Collect(to)
	}
}

// lead records whether this process is the leader.
func (m *metrics) lead(leads bool) {
	m.checked.Store(false)
	m.guarded.Store(false)
	m.compared.Store(false)
	m.leads.Store(leads)
	m.leader.Set(one(leads))
}

// found records the network that this process watches.
func (m *metrics) found(network string) {
	m.info.WithLabelValues(network).Set(1)
	m.waiting.Set(0)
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
		registry: prometheus.NewRegistry(),
		live:     &liveMetrics{current: func() *reading { return nil }, lastRead: func() *v1alpha1.ValidatorNetwork { return nil }},
		leader:   gauge("watch_leader", "1 while this process is the leader, 0 otherwise."),
		waiting:  gauge("watch_waiting", "1 while the namespace has no network to watch, 0 otherwise."),
		info: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "watch_info",
			Help: "1, with the name of the network that this process watches."}, []string{"network"}),
		events: prometheus.NewCounter(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_events_total", Help: "Number of Kubernetes events that could indicate drift."}),
		looks: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_looks_total",
			Help: "Number of reconciliations by result: as-wanted, busy, reported, repaired, failed or error."}, []string{"ending"}),
		repairs: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_repairs_total",
			Help: "Number of repairs by operation and result: repaired or failed."}, []string{"operation", "ending"}),
		drift: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "drift_differences",
			Help: "Number of differences found by the last reconciliation, by kind."}, []string{"kind"}),
		took: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "rollcall", Name: "watch_look_seconds",
			Help: "Duration of a reconciliation in seconds, including its repair.", Buckets: []float64{.05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300}}),
		lastGood:   gauge("watch_last_look_timestamp_seconds", "Unix time of the last reconciliation that determined the network's state, or of the last check during a run."),
		waits:      gauge("drains_wait_timestamp_seconds", "Unix time since which node drains have been blocked; 0 while drains are allowed."),
		returned:   gauge("key_returned", "1 while a Secret holds a private consensus key that has left it, 0 otherwise."),
		unprepared: gauge("upgrade_unprepared", "1 while the chain plans an upgrade that Rollcall cannot carry out, 0 otherwise."),
	}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.registry.MustRegister(m.own()...)
	m.startCounters()
	return m
}

// failedLook is the ending of a reconciliation that has returned an error.
const failedLook reconciler.Ending = "error"

// startCounters creates every series with 0. Prometheus misses the first increase of a series that appears with 1.
func (m *metrics) startCounters() {
	for _, ending := range []reconciler.Ending{reconciler.AsWanted, reconciler.Busy, reconciler.Reported, reconciler.Repaired, reconciler.Failed, failedLook} {
		m.looks.WithLabelValues(string(ending))
	}
	for _, o := range operation.All {
		m.repairs.WithLabelValues(string(o.Name), string(reconciler.Repaired))
		m.repairs.WithLabelValues(string(o.Name), string(reconciler.Failed))
	}
}

// own returns the metrics on the network and the watcher.
func (m *metrics) own() []prometheus.Collector {
	return []prometheus.Collector{
		m.leader, m.waiting, m.info, m.events, m.looks, m.repairs, m.took, m.lastGood,
		fact{m.live, &m.leads}, fact{m.returned, &m.checked}, fact{m.unprepared, &m.checked}, fact{m.waits, &m.guarded}, fact{m.drift, &m.compared},
	}
}

// seen records one reconciliation.
func (m *metrics) seen(r result, took time.Duration) {
	m.took.Observe(took.Seconds())
	m.returned.Set(one(r.returned))
	m.unprepared.Set(one(r.unprepared))
	m.checked.Store(true)
	if r.err != nil {
		m.looks.WithLabelValues(string(failedLook)).Inc()
		return
	}

	m.looks.WithLabelValues(string(r.Ending)).Inc()
	m.lastGood.SetToCurrentTime()
	if r.Waits.IsZero() {
		m.waits.Set(0)
	} else {
		m.waits.Set(float64(r.Waits.Unix()))
	}
	m.guarded.Store(true)
	if r.Ending == reconciler.Busy {
		return
	}

	count := map[drift.Kind]int{}
	for _, d := range r.Report.Differences {
		count[d.Kind]++
	}
	for _, k := range drift.Kinds {
		m.drift.WithLabelValues(string(k)).Set(float64(count[k]))
	}
	m.compared.Store(true)
	if p := r.Report.Repair; p != nil && (r.Ending == reconciler.Repaired || r.Ending == reconciler.Failed) {
		m.repairs.WithLabelValues(p.Operation, string(r.Ending)).Inc()
	}
}

// sampled counts a sample during a run as a sign of life, because no reconciliation ends while it waits for its own repair.
func (m *metrics) sampled(s *sample) {
	if s.network.Status.LockHolder != "" {
		m.lastGood.SetToCurrentTime()
	}
}

// MetricNames lists the watcher's own metrics, sorted.
func MetricNames() (names []string) {
	descriptions := make(chan *prometheus.Desc, 128)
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
