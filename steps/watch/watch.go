// Package watch reconciles a network within a second of any change to its StatefulSet, a validator pod, the
// ValidatorNetwork, or a ConfigMap, claim or Service that a node needs. A reconciliation detects drift, a difference between the desired and the observed state, and starts
// an operation that repairs it.
//
// Events that arrive during a repair are coalesced into one reconciliation. The watcher is level-triggered, so a
// restart or a relist causes no action by itself. It uses leader election and tolerates API server outages. A failed
// repair is retried with exponential backoff, or immediately if its inputs change. An upgrade or an unfinished change
// of a validator, such as a restart, is retried within ten seconds. If no network exists yet, the watcher waits for one.
//
// Unless ROLLCALL_NETWORK is set, the watcher serves the oldest ValidatorNetwork of the namespace. If that network is
// deleted and another exists, the watcher exits with 0, and its next container serves the other network.
//
// A periodic resync detects changes that produce no event, such as jailing. The reconcile CronJob guarantees that drift
// is repaired; the watcher reduces the delay.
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
	"github.com/rollcall-dev/rollcall/internal/delay"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
	"github.com/rollcall-dev/rollcall/steps/run"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	reconciler.Settings
	Debounce time.Duration `default:"200ms" desc:"how long to wait after an event to coalesce related events"`
	Resync   time.Duration `default:"20s" desc:"how often to reconcile when no event arrives"`
	Listen   string        `default:":8080" desc:"listen address for /metrics, /healthz and /readyz"`
	Board    string        `desc:"listen address for the board, a web dashboard, for example 127.0.0.1:8081; disabled if empty"`
	Lease    string        `desc:"name of the Lease for leader election; defaults to rollcall-watch-NETWORK"`
}

// Step is the watch command.
var Step = step.New("watch", "watch Kubernetes events and repair drift within seconds; runs until stopped", watch, step.NeedsOnlyCluster, step.WithoutDryRun)

func watch(ctx context.Context, session *step.Session, config Config) (step.Result, error) {
	if config.Debounce <= 0 || config.Resync <= 0 {
		return step.Result{}, fault.New(fault.Config, "bad configuration: ROLLCALL_DEBOUNCE and ROLLCALL_RESYNC must be greater than 0s")
	}
	ctx, exit := context.WithCancel(ctx)
	defer exit()
	w := newWatcher(session, config, func(ctx context.Context, o reconciler.Options) (reconciler.Outcome, error) {
		outcome, err := reconciler.ReconcileOnce(ctx, session, o, run.Operate)
		if errors.Is(err, network.ErrNotFound) {
			// The informers, the metrics and the board belong to one network, so only a new process can serve another.
			if next, findErr := network.Reconciled(ctx, session.Clients, config.Network); findErr == nil && next != session.Store.Name() {
				session.Log.Info("the network is deleted: exiting, to watch network " + next + " after the restart")
				exit()
			}
		}
		return outcome, err
	})
	w.metrics.live.current = newSampler(ctx, session, w.metrics.onSample).current
	w.metrics.live.lastRead = w.network.Load
	stop, err := w.serveHTTP(ctx)
	if err != nil {
		return step.Result{}, err
	}
	defer stop()
	if err := w.awaitNetwork(ctx); err != nil || ctx.Err() != nil {
		return step.Result{Message: "stopped"}, err
	}
	w.metrics.setNetwork(session.Store.Name())
	if config.Board != "" {
		if err := board.ServeInBackground(ctx, session, config.Board); err != nil {
			return step.Result{}, err
		}
	}
	if err := w.runLeaderElection(ctx); err != nil {
		return step.Result{}, err
	}
	return step.Result{Message: "stopped"}, nil
}

// networkPollInterval is how often to check for a ValidatorNetwork while none exists.
const networkPollInterval = 5 * time.Second

// awaitNetwork returns when there is a network to watch, or ctx ends. The watcher reports ready in the meantime, so that an
// installation with --wait does not hang.
func (w *watcher) awaitNetwork(ctx context.Context) error {
	for logged := false; ; logged = true {
		err := w.session.FindReconciledNetwork(ctx)
		if !errors.Is(err, network.ErrNoNetwork) {
			w.ready.Store(false)
			return err
		}
		if !logged {
			w.ready.Store(true)
			w.metrics.waitingForNetwork.Set(1)
			w.session.Log.Info("waiting: for a network", "for", "a ValidatorNetwork in namespace "+w.session.Clients.Namespace)
		}
		if !delay.Sleep(ctx, networkPollInterval) {
			return nil
		}
	}
}

// watcher reconciles one network continuously.
type watcher struct {
	config          Config
	session         *step.Session
	reconcile       func(context.Context, reconciler.Options) (reconciler.Outcome, error) // runs one reconciliation
	metrics         *metrics
	trigger         chan struct{} // signals that a reconciliation is due; capacity 1
	closeReasons    chan string   // signals that the budgets must close at once; capacity 1
	ready           atomic.Bool
	network         atomic.Pointer[v1alpha1.ValidatorNetwork] // as last read, for other goroutines
	lastStatusWrite reconciler.LastStatusWrite
	memo            reconciler.Memo
	watchesNeeds    func() bool   // reports whether events show the changes of what the nodes need
	errorBackoff    time.Duration // the current delay between failing reconciliations; 0 unless the last one returned an error
	lastLoggedDrift string        // the last differences that were logged
	lastGuardError  string        // the last logged error of the update of the PodDisruptionBudgets (the drain guard)
}

func newWatcher(session *step.Session, config Config, reconcileOnce func(context.Context, reconciler.Options) (reconciler.Outcome, error)) *watcher {
	return &watcher{config: config, session: session, reconcile: reconcileOnce, metrics: newMetrics(), trigger: make(chan struct{}, 1),
		closeReasons: make(chan string, 1)}
}

// logDrift logs the differences, unless they are the same as last time.
func (w *watcher) logDrift(report drift.Report) error {
	if summary := report.Summary(); summary != w.lastLoggedDrift {
		w.lastLoggedDrift = summary
		for _, difference := range report.Differences {
			w.session.Log.Warn("drift", "kind", string(difference.Reason), "subject", difference.Subject(), "found", difference.Message, "answer",
				difference.Repair)
		}
	}
	return nil
}

// requestReconcile triggers a reconciliation. Requests that arrive before it starts are coalesced.
func (w *watcher) requestReconcile() { notify(w.trigger, struct{}{}) }

// notify sends a notification without blocking. It does nothing if one is already pending.
func notify[T any](c chan<- T, value T) {
	select {
	case c <- value:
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

// runLeaderElection takes part in the leader election, and reconciles while this process is the leader, until ctx ends.
func (w *watcher) runLeaderElection(ctx context.Context) error {
	config := rest.CopyConfig(w.session.Config)
	config.Timeout = renewDeadline / 2
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	leaseName := cmp.Or(w.config.Lease, "rollcall-watch-"+w.session.Store.Name())
	identity := cmp.Or(w.config.Pod, fmt.Sprintf("%s-%s", w.config.Host, w.config.RunUID))
	for ctx.Err() == nil {
		if err := w.runLeaderTerm(ctx, client.CoordinationV1(), leaseName, identity); err != nil {
			return err
		}
	}
	return nil
}

// runLeaderTerm waits until this process is the leader, and reconciles until it loses the Lease.
func (w *watcher) runLeaderTerm(ctx context.Context, client coordinationv1.LeasesGetter, leaseName, identity string) error {
	termCtx, resign := context.WithCancel(ctx)
	defer resign()
	ended := make(chan error, 1)
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Name: leaseName, Namespace: w.session.Clients.Namespace}, Client: client,
			LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
		},
		LeaseDuration: leaseDuration, RenewDeadline: renewDeadline, RetryPeriod: retryPeriod,
		// The next leader may begin while a repair of this leader is still ending. The network's lock keeps their repairs
		// from overlapping.
		ReleaseOnCancel: true, Name: leaseName,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) {
				w.session.Log.Info("leading", "lease", leaseName, "identity", identity)
				w.metrics.setLeader(true)
				w.ready.Store(false)
				err := w.runAsLeader(ctx)
				resign() // release the Lease, so that another process can take over
				ended <- err
			},
			OnStoppedLeading: func() { w.metrics.setLeader(false) },
			OnNewLeader: func(leader string) {
				if leader != identity {
					w.ready.Store(true)
					w.session.Log.Info("waiting: to be the leader", "for", "the lease "+leaseName+" held by "+leader)
				}
			},
		},
	})
	if err != nil {
		return fault.New(fault.Config, "configure the leader election").Wrap(err)
	}
	elector.Run(termCtx)
	if ctx.Err() != nil {
		return nil
	}
	return <-ended // unless ctx has ended, Run returns only after this process was the leader
}

// runAsLeader does the leader's work until ctx ends: it watches for changes, and reconciles.
func (w *watcher) runAsLeader(ctx context.Context) error {
	if err := w.startInformers(ctx); err != nil {
		return err
	}
	go w.blockDrains(ctx)
	store, clients := w.session.Store, w.session.Clients
	go w.pollMemberClusters(ctx, func(ctx context.Context) clusterPollResult { return pollClustersOnce(ctx, store, clients) })
	w.reconcileLoop(ctx)
	return nil
}

// reconcileLoop reconciles immediately, after each event, and periodically without an event, until ctx ends.
func (w *watcher) reconcileLoop(ctx context.Context) {
	w.requestReconcile()
	due := time.Now().Add(w.config.Resync)
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.trigger:
		case <-time.After(time.Until(due)):
		}
		// Debounce only if the periodic reconciliation is not due yet, so that an event does not delay it. Compare the
		// times to find that out, because select chooses at random if the event and the timer are both ready.
		if time.Now().Before(due) && !delay.Sleep(ctx, w.config.Debounce) {
			return
		}
		select { // coalesce the events that arrived during the debounce
		case <-w.trigger:
		default:
		}
		r := w.reconcileAndRecordMetrics(ctx)
		due = time.Now().Add(w.logAndSchedule(ctx, r))
		// A failed repair normally stores a backoff in the status, which delays the next attempt. But if an outage of
		// the API server made the repair fail, that write may have failed too. So wait here after a transient failure.
		if fault.HasCode(r.Failure, fault.Transient) && !delay.Sleep(ctx, minErrorBackoff) {
			return
		}
	}
}

// reconcileResult is the result of one reconciliation.
type reconcileResult struct {
	reconciler.Outcome
	err               error
	upgradeUnprepared bool // the condition UpgradeUnprepared
	keyReturned       bool // the condition KeyReturned
}

// reconcileAndRecordMetrics runs one reconciliation, and records it in the metrics.
func (w *watcher) reconcileAndRecordMetrics(ctx context.Context) (r reconcileResult) {
	start := time.Now()
	options := reconciler.Options{Settings: w.config.Settings, Show: w.logDrift, Recorded: &w.lastStatusWrite, IsWatcher: true}
	if w.watchesNeeds != nil && w.watchesNeeds() {
		options.Memo = &w.memo
	}
	r.Outcome, r.err = w.reconcile(ctx, options)
	if n := w.session.Network; n != nil {
		w.network.Store(n.DeepCopy())
		r.keyReturned = network.KeyReturned(n) != ""
		r.upgradeUnprepared = meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	}
	w.metrics.observe(r, time.Since(start))
	return r
}

// delayDuringRun is the delay of the next reconciliation while a run is in progress. The end of the run also causes an
// event.
const delayDuringRun = 5 * time.Second

// delayAfterReportedDrift is the delay of the next reconciliation after drift that is only reported. The delay is
// short, because no Kubernetes event announces that a validator signs again, or that its jail period has ended.
const delayAfterReportedDrift = 10 * time.Second

// The delay after a failed reconciliation doubles within these bounds. The bounds are short because of upgrades. While
// the chain is halted for an upgrade, reconciliations may keep failing until one of them starts the upgrade, and a long
// delay would prolong the halt. A failed repair has a separate backoff, which is stored in the status.
const (
	minErrorBackoff = 2 * time.Second
	maxErrorBackoff = 10 * time.Second
)

// logAndSchedule logs a result, and returns the delay after which to reconcile again if no event arrives.
func (w *watcher) logAndSchedule(ctx context.Context, r reconcileResult) time.Duration {
	log, delay := w.session.Log.With("drift", len(r.Report.Differences)), w.config.Resync
	previousBackoff := w.errorBackoff
	w.errorBackoff = 0
	switch {
	case ctx.Err() != nil:
		return delay
	case r.err != nil:
		delay = min(max(2*previousBackoff, minErrorBackoff), maxErrorBackoff)
		w.errorBackoff = delay
		log.Warn("reconciliation failed", "error", r.err, "again", delay.String())
	case r.Ending == reconciler.RepairFailed:
		delay = minErrorBackoff
		log.Warn(r.Message)
	case r.Report.Backoff > 0:
		// Only the repair is postponed. Reconciliation continues, because no event announces that the chain has reached
		// an upgrade's height.
		delay = min(r.Report.Backoff, delayAfterReportedDrift)
		log.Debug(r.Message, "again", r.Report.Backoff.String())
	case r.Ending == reconciler.RunInProgress:
		delay = min(delay, delayDuringRun)
		log.Debug(r.Message)
	case r.Ending == reconciler.InDesiredState:
		w.lastLoggedDrift = ""
		log.Debug(r.Message)
	case r.Ending == reconciler.Repaired:
		w.requestReconcile() // verify the result of the repair
		log.Info(r.Message)
	default:
		delay = min(delay, delayAfterReportedDrift)
		log.Debug(r.Message)
	}
	w.logGuardError(r.Unguarded)
	if !r.Waits.IsZero() { // drains are blocked, so check soon whether they can be allowed again
		delay = min(delay, delayAfterReportedDrift)
	}
	return delay
}

// logGuardError logs why node drains are not guarded, unless the reason is the same as last time.
func (w *watcher) logGuardError(err error) {
	message := ""
	if err != nil {
		message = step.ErrorLine(err)
	}
	if message != "" && message != w.lastGuardError {
		w.session.Log.Warn("node drains are not guarded", "error", message)
	}
	w.lastGuardError = message
}

// serveHTTP serves /metrics, /healthz and /readyz until stop is called.
func (w *watcher) serveHTTP(ctx context.Context) (stop func(), err error) {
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
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", w.config.Listen)
	if err != nil {
		return nil, fault.New(fault.Config, "listen on ROLLCALL_LISTEN: %w", err)
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			w.session.Log.Error("metrics server failed", "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = server.Shutdown(ctx)
	}, nil
}
