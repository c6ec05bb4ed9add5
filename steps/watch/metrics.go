package watch

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// metrics holds the Prometheus metrics of one watcher, the process that reconciles a network continuously. Drift is a
// difference between the desired and the observed state.
type metrics struct {
	registry           *prometheus.Registry
	leader             prometheus.Gauge
	waitingForNetwork  prometheus.Gauge
	info               *prometheus.GaugeVec
	events             prometheus.Counter
	reconciliations    *prometheus.CounterVec
	repairs            *prometheus.CounterVec
	drift              *prometheus.GaugeVec
	duration           prometheus.Histogram
	lastSuccess        prometheus.Gauge
	drainsBlockedSince prometheus.Gauge
	upgradeUnprepared  prometheus.Gauge
	keyReturned        prometheus.Gauge
	live               *liveMetrics

	isLeader       atomic.Bool
	hasReconciled  atomic.Bool // this leader has ended a reconciliation, even with an error
	hasDrainState  atomic.Bool // this leader has determined whether drains are blocked
	hasDriftResult atomic.Bool // this leader has compared the network with its desired state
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
	m.hasReconciled.Store(false)
	m.hasDrainState.Store(false)
	m.hasDriftResult.Store(false)
	m.isLeader.Store(isLeader)
	m.leader.Set(boolValue(isLeader))
}

// setNetwork records the network that this process watches.
func (m *metrics) setNetwork(network string) {
	m.info.WithLabelValues(network).Set(1)
	m.waitingForNetwork.Set(0)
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
		registry:          prometheus.NewRegistry(),
		live:              &liveMetrics{current: func() *metricSnapshot { return nil }, lastRead: func() *v1alpha1.ValidatorNetwork { return nil }},
		leader:            gauge("watch_leader", "1 while this process is the leader, 0 otherwise."),
		waitingForNetwork: gauge("watch_waiting", "1 while the namespace has no network to watch, 0 otherwise."),
		info: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "watch_info",
			Help: "1, with the name of the network that this process watches."}, []string{"network"}),
		events: prometheus.NewCounter(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_events_total",
			Help: "Number of Kubernetes events that could indicate drift."}),
		reconciliations: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_looks_total",
			Help: "Number of reconciliations by result: as-wanted, busy, reported, repaired, failed or error."}, []string{"ending"}),
		repairs: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "rollcall", Name: "watch_repairs_total",
			Help: "Number of repairs by operation and result: repaired or failed."}, []string{"operation", "ending"}),
		drift: prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "rollcall", Name: "drift_differences",
			Help: "Number of differences found by the last reconciliation, by kind."}, []string{"kind"}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "rollcall", Name: "watch_look_seconds",
			Help: "Duration of a reconciliation in seconds, including its repair.", Buckets: []float64{.05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300}}),
		lastSuccess: gauge("watch_last_look_timestamp_seconds",
			"Unix time of the last reconciliation that determined the network's state, or of the last check during a run."),
		drainsBlockedSince: gauge("drains_wait_timestamp_seconds", "Unix time since which node drains have been blocked; 0 while drains are allowed."),
		keyReturned:        gauge("key_returned", "1 while a Secret holds a private consensus key that has left it, 0 otherwise."),
		upgradeUnprepared:  gauge("upgrade_unprepared", "1 while the chain plans an upgrade that Rollcall cannot carry out, 0 otherwise."),
	}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.registry.MustRegister(m.rollcallCollectors()...)
	m.initCounters()
	return m
}

// outcomeError is the label value for a reconciliation that has returned an error.
const outcomeError reconciler.Ending = "error"

// initCounters creates every series with 0. Prometheus misses the first increase of a series that appears with 1.
func (m *metrics) initCounters() {
	for _, kind := range []reconciler.Ending{reconciler.InDesiredState, reconciler.RunInProgress, reconciler.DriftReported, reconciler.Repaired,
		reconciler.RepairFailed, outcomeError} {
		m.reconciliations.WithLabelValues(string(kind))
	}
	for _, op := range operation.All {
		m.repairs.WithLabelValues(string(op.Name), string(reconciler.Repaired))
		m.repairs.WithLabelValues(string(op.Name), string(reconciler.RepairFailed))
	}
}

// rollcallCollectors returns the collectors of Rollcall's own metrics, without those of the Go runtime and the process.
func (m *metrics) rollcallCollectors() []prometheus.Collector {
	return []prometheus.Collector{
		m.leader, m.waitingForNetwork, m.info, m.events, m.reconciliations, m.repairs, m.duration, m.lastSuccess,
		optionalMetric{m.live, &m.isLeader},
		optionalMetric{m.keyReturned, &m.hasReconciled}, optionalMetric{m.upgradeUnprepared, &m.hasReconciled},
		optionalMetric{m.drainsBlockedSince, &m.hasDrainState}, optionalMetric{m.drift, &m.hasDriftResult},
	}
}

// observe records one reconciliation.
func (m *metrics) observe(r reconcileResult, duration time.Duration) {
	m.duration.Observe(duration.Seconds())
	m.keyReturned.Set(boolValue(r.keyReturned))
	m.upgradeUnprepared.Set(boolValue(r.upgradeUnprepared))
	m.hasReconciled.Store(true)
	if r.err != nil {
		m.reconciliations.WithLabelValues(string(outcomeError)).Inc()
		return
	}

	m.reconciliations.WithLabelValues(string(r.Ending)).Inc()
	m.lastSuccess.SetToCurrentTime()
	if r.Waits.IsZero() {
		m.drainsBlockedSince.Set(0)
	} else {
		m.drainsBlockedSince.Set(float64(r.Waits.Unix()))
	}
	m.hasDrainState.Store(true)
	if r.Ending == reconciler.RunInProgress {
		return
	}

	countByKind := map[diag.Reason]int{}
	for _, difference := range r.Report.Differences {
		countByKind[difference.Reason]++
	}
	for _, kind := range drift.Kinds {
		m.drift.WithLabelValues(string(kind)).Set(float64(countByKind[kind]))
	}
	m.hasDriftResult.Store(true)
	if repair := r.Report.Repair; repair != nil && (r.Ending == reconciler.Repaired || r.Ending == reconciler.RepairFailed) {
		m.repairs.WithLabelValues(repair.Operation, string(r.Ending)).Inc()
	}
}

// onSample is called for each snapshot of the network that a scrape takes. While an operation holds the lock, it
// updates lastSuccess, the metric that shows that the watcher is alive. Normally the end of each reconciliation updates
// that metric. But a reconciliation that has started a repair ends only with the repair, so during a long repair the
// watcher would appear to hang.
func (m *metrics) onSample(s *sample) {
	if s.network.Status.LockHolder != "" {
		m.lastSuccess.SetToCurrentTime()
	}
}

// MetricNames lists the watcher's own metrics, sorted.
func MetricNames() (names []string) {
	descriptions := make(chan *prometheus.Desc, 128)
	m := newMetrics()
	for _, collector := range m.rollcallCollectors() {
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
