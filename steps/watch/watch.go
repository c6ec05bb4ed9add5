// Package watch runs reconcile within a second of any change to the StatefulSet, a validator pod
// or the ValidatorNetwork.
//
// Events that arrive during a repair are coalesced into one reconciliation. The watcher is
// level-triggered, so a restart or a relist causes no action by itself. It uses leader election
// and tolerates API server outages. A failed repair is retried with exponential backoff, or
// immediately if its inputs change. An upgrade or a pending transition is retried within ten
// seconds. If no network exists yet, the watcher waits for one.
//
// A periodic resync detects changes that produce no event, such as jailing. The CronJob
// guarantees that drift is repaired; the watcher reduces the delay.
package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
	"github.com/rollcall-dev/rollcall/steps/run"
)

// Config of the step.
type Config struct {
	step.Common
	reconciler.Settings
	Debounce time.Duration `default:"200ms" desc:"how long to wait after an event to coalesce related events"`
	Resync   time.Duration `default:"20s" desc:"how often to reconcile when no event arrives"`
	Listen   string        `default:":8080" desc:"listen address for /metrics, /healthz and /readyz"`
	Board    string        `desc:"listen address for the board, a web dashboard, for example 127.0.0.1:8081; disabled if empty"`
	Lease    string        `desc:"name of the Lease for leader election; defaults to rollcall-watch-NETWORK"`
}

// Step is watch.
var Step = step.New("watch", "watch Kubernetes events and repair drift within seconds; runs until stopped", watch, step.OnCluster, step.WithoutDryRun)

func watch(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	if c.Debounce <= 0 || c.Resync <= 0 {
		return step.Result{}, fault.New(fault.Config, "bad configuration: ROLLCALL_DEBOUNCE and ROLLCALL_RESYNC must be greater than 0s")
	}
	w := newWatcher(s, c, func(ctx context.Context, o reconciler.Options) (reconciler.Outcome, error) {
		return reconciler.Once(ctx, s, o, run.Operate)
	})
	w.metrics.live.current = newSampler(ctx, s, w.metrics.sampled).current
	w.metrics.live.lastRead = w.network.Load
	stop, err := w.serve(ctx)
	if err != nil {
		return step.Result{}, err
	}
	defer stop()
	if err := w.await(ctx); err != nil || ctx.Err() != nil {
		return step.Result{Message: "stopped"}, err
	}
	w.metrics.found(s.Store.Name())
	if c.Board != "" {
		if err := board.ServeInBackground(ctx, s, c.Board); err != nil {
			return step.Result{}, err
		}
	}
	if err := w.lead(ctx); err != nil {
		return step.Result{}, err
	}
	return step.Result{Message: "stopped"}, nil
}

// awaitEvery is how often to check for a ValidatorNetwork while none exists.
const awaitEvery = 5 * time.Second

// await returns when there is a network to watch, or ctx ends. The watcher reports ready in the meantime, so that an
// installation with --wait does not hang.
func (w *watcher) await(ctx context.Context) error {
	for logged := false; ; logged = true {
		err := w.s.Find(ctx)
		if !errors.Is(err, network.ErrNone) {
			w.ready.Store(false)
			return err
		}
		if !logged {
			w.ready.Store(true)
			w.metrics.waiting.Set(1)
			w.s.Log.Info("waiting: for a network", "for", "a ValidatorNetwork in namespace "+w.s.Clients.Namespace)
		}
		if !pause(ctx, awaitEvery) {
			return nil
		}
	}
}

type watcher struct {
	c              Config
	s              *step.Session
	reconcile      func(context.Context, reconciler.Options) (reconciler.Outcome, error) // runs one reconciliation
	metrics        *metrics
	trigger        chan struct{} // signals that a reconciliation is due; capacity 1
	stopped        chan struct{} // signals that a pod has stopped; capacity 1
	ready          atomic.Bool
	network        atomic.Pointer[v1alpha1.ValidatorNetwork] // as last read, for other goroutines
	recorded       reconciler.Recorded
	errorPause     time.Duration // after the last reconciliation, if that has failed
	shown          string        // the last differences that were logged
	lastGuardError string        // the last logged error of the drain guard
}

func newWatcher(s *step.Session, c Config, reconcileOnce func(context.Context, reconciler.Options) (reconciler.Outcome, error)) *watcher {
	return &watcher{c: c, s: s, reconcile: reconcileOnce, metrics: newMetrics(), trigger: make(chan struct{}, 1), stopped: make(chan struct{}, 1)}
}

// show logs the differences, unless they are the same as last time.
func (w *watcher) show(r drift.Report) error {
	if now := r.Summary(); now != w.shown {
		w.shown = now
		for _, d := range r.Differences {
			w.s.Log.Warn("drift", "kind", string(d.Kind), "subject", d.Subject, "found", d.Found, "answer", d.Answer)
		}
	}
	return nil
}

// requestReconcile triggers a reconciliation. Requests that arrive before it starts are coalesced.
func (w *watcher) requestReconcile() { signal(w.trigger) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// The timeouts of the leader election. A leader stops after it has failed to reach the API server for renewDeadline.
// Another process takes over leaseDuration after the last renewal.
const (
	leaseDuration = 15 * time.Second
	renewDeadline = 10 * time.Second
	retryPeriod   = 2 * time.Second
)

// lead takes part in the leader election, and reconciles while this process is the leader, until ctx ends.
func (w *watcher) lead(ctx context.Context) error {
	config := rest.CopyConfig(w.s.Config)
	config.Timeout = renewDeadline / 2
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	name := cmp.Or(w.c.Lease, "rollcall-watch-"+w.s.Store.Name())
	id := cmp.Or(w.c.Pod, fmt.Sprintf("%s-%s", w.c.Host, w.c.RunUID))
	for ctx.Err() == nil {
		if err := w.term(ctx, client.CoordinationV1(), name, id); err != nil {
			return err
		}
	}
	return nil
}

// term waits until this process is the leader, and reconciles until it loses the Lease.
func (w *watcher) term(ctx context.Context, client coordinationv1.LeasesGetter, name, id string) error {
	term, resign := context.WithCancel(ctx)
	defer resign()
	ended := make(chan error, 1)
	e, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Name: name, Namespace: w.s.Clients.Namespace}, Client: client,
			LockConfig: resourcelock.ResourceLockConfig{Identity: id},
		},
		LeaseDuration: leaseDuration, RenewDeadline: renewDeadline, RetryPeriod: retryPeriod,
		// The next leader may begin while a repair of this leader is still ending. The network's lock keeps their repairs
		// from overlapping.
		ReleaseOnCancel: true, Name: name,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) {
				w.s.Log.Info("leading", "lease", name, "identity", id)
				w.metrics.setLeader(true)
				w.ready.Store(false)
				err := w.work(ctx)
				resign() // release the Lease, so that another process can take over
				ended <- err
			},
			OnStoppedLeading: func() { w.metrics.setLeader(false) },
			OnNewLeader: func(other string) {
				if other != id {
					w.ready.Store(true)
					w.s.Log.Info("waiting: to be the leader", "for", "the lease "+name+" held by "+other)
				}
			},
		},
	})
	if err != nil {
		return fault.New(fault.Config, "configure the leader election").Wrap(err)
	}
	e.Run(term)
	if ctx.Err() != nil {
		return nil
	}
	return <-ended // unless ctx has ended, Run returns only after this process was the leader
}

// work does the leader's work until ctx ends: it watches for changes, and reconciles.
func (w *watcher) work(ctx context.Context) error {
	if err := w.startInformers(ctx); err != nil {
		return err
	}
	if len(w.c.Guard) > 0 {
		go w.blockDrains(ctx, pdb.Guard{Clients: w.s.Clients, Budgets: w.c.Guard, Log: w.s.Log, Now: w.s.Now})
	}
	store, clients := w.s.Store, w.s.Clients
	go w.pollMembers(ctx, func(ctx context.Context) memberState { return pollOnce(ctx, store, clients) })
	w.reconcileLoop(ctx)
	return nil
}

// reconcileLoop reconciles immediately, after each event, and periodically without an event, until ctx ends.
func (w *watcher) reconcileLoop(ctx context.Context) {
	w.requestReconcile()
	timer := time.NewTimer(w.c.Resync)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.trigger:
			if !pause(ctx, w.c.Debounce) {
				return
			}
		case <-timer.C:
		}
		select { // coalesce the events that arrived during the debounce
		case <-w.trigger:
		default:
		}
		r := w.once(ctx)
		timer.Reset(w.done(ctx, r))
		// The outage that has ended a repair may also have prevented the record of that attempt.
		if fault.Is(r.Failure, fault.Transient) && !pause(ctx, firstPause) {
			return
		}
	}
}

func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// result is the result of one reconciliation.
type result struct {
	reconciler.Outcome
	err        error
	unprepared bool // the condition UpgradeUnprepared
	returned   bool // the condition KeyReturned
}

// once runs one reconciliation.
func (w *watcher) once(ctx context.Context) (r result) {
	start := time.Now()
	r.Outcome, r.err = w.reconcile(ctx, reconciler.Options{Settings: w.c.Settings, Show: w.show, Recorded: &w.recorded, Watching: true})
	if n := w.s.Network; n != nil {
		w.network.Store(n.DeepCopy())
		r.returned = network.KeyReturned(n) != ""
		r.unprepared = meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	}
	w.metrics.observe(r, time.Since(start))
	return r
}

// busyPause is the delay of the next reconciliation while a run is in progress. The end of the run also causes an
// event.
const busyPause = 5 * time.Second

// reportedPause is the delay of the next reconciliation after drift that is only reported. No Kubernetes event shows
// that a validator signs again, or may be unjailed.
const reportedPause = 10 * time.Second

// The pause after a reconciliation that has failed doubles within these bounds. They are short, because no node may
// respond when the chain has halted for an upgrade. The backoff of a repair is in the status.
const (
	firstPause = 2 * time.Second
	maxPause   = 10 * time.Second
)

// done logs a result, and returns when to reconcile again without an event.
func (w *watcher) done(ctx context.Context, r result) time.Duration {
	log, next := w.s.Log.With("drift", len(r.Report.Differences)), w.c.Resync
	previous := w.errorPause
	w.errorPause = 0
	switch {
	case ctx.Err() != nil:
		return next
	case r.err != nil:
		next = min(max(2*previous, firstPause), maxPause)
		w.errorPause = next
		log.Warn("reconciliation failed", "error", r.err, "again", next.String())
	case r.Ending == reconciler.Failed:
		next = firstPause
		log.Warn(r.Message)
	case r.Report.Backoff > 0:
		next = min(r.Report.Backoff, reportedPause) // only the repair pauses: no event announces an upgrade's height
		log.Debug(r.Message, "again", r.Report.Backoff.String())
	case r.Ending == reconciler.Busy:
		next = min(next, busyPause)
		log.Debug(r.Message)
	case r.Ending == reconciler.AsWanted:
		w.shown = ""
		log.Debug(r.Message)
	case r.Ending == reconciler.Repaired:
		w.requestReconcile() // verify the result of the repair
		log.Info(r.Message)
	default:
		next = min(next, reportedPause)
		log.Debug(r.Message)
	}
	w.logGuardError(r.Unguarded)
	if !r.Waits.IsZero() {
		next = min(next, reportedPause)
	}
	return next
}

// logGuardError logs why node drains are not guarded, unless the reason is the same as last time.
func (w *watcher) logGuardError(err error) {
	now := ""
	if err != nil {
		now = step.Line(err)
	}
	if now != "" && now != w.lastGuardError {
		w.s.Log.Warn("node drains are not guarded", "error", now)
	}
	w.lastGuardError = now
}

// serve serves /metrics, /healthz and /readyz until stop is called.
func (w *watcher) serve(ctx context.Context) (stop func(), err error) {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(w.metrics.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(rw http.ResponseWriter, _ *http.Request) { fmt.Fprintln(rw, "ok") })
	mux.HandleFunc("GET /readyz", func(rw http.ResponseWriter, _ *http.Request) {
		if !w.ready.Load() {
			http.Error(rw, "no leader is elected, or the caches have not synced yet", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(rw, "ok")
	})
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", w.c.Listen)
	if err != nil {
		return nil, fault.New(fault.Config, "listen on ROLLCALL_LISTEN: %w", err)
	}
	s := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
	go func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			w.s.Log.Error("metrics server failed", "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = s.Shutdown(ctx)
	}, nil
}
