package step

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Session holds what a step works with: the run's parameters and the Kubernetes clients. Depending on the step's
// options, it also holds the ValidatorNetwork, the chain adapter, the workloads and the lock.
type Session struct {
	Step   string
	Common Common
	Log    *slog.Logger
	Config *rest.Config   // for creating other Kubernetes clients
	Store  *network.Store // nil until the network is found
	Now    func() time.Time
	// Way is the transport for CometBFT RPC requests. If it is nil, requests go directly to the nodes' addresses.
	Way http.RoundTripper
	// Reach finds the member clusters for Join; nil in a pod.
	Reach Reach
	// Out receives tables for users, such as the plan.
	Out io.Writer
	// Caller is the user who reads Out; zero in a pod.
	Caller remedy.Caller
	// Preview edits the network in memory when a dry run reads it; nil for none.
	Preview func(*v1alpha1.ValidatorNetwork)
	// MinToken is a lower bound for fencing tokens: a lock that this run acquires gets a higher token, even if the
	// cluster has lost the earlier ones.
	MinToken int64
	// Partial lets a step that changes no workload continue without the member clusters that it cannot read.
	Partial bool

	// Taker observes the pods and the chain. Its Clients are always set, and its other fields once the network is read.
	census.Taker
	// Wanted are the ordinals (indexes) of the desired validators. It is set once the network is read.
	Wanted roster.Ordinals
	Held   *lock.Held // nil while this run doesn't hold the lock

	log          *slog.Logger     // Log without this step's attributes
	earlier      *network.Store   // the store of the enclosing run in this process, or nil
	recentHeight *recentHeight    // shared between steps; nil for a step that runs alone
	printed      *printed         // shared between steps; nil for a step that runs alone
	part         Operation        // see Part; empty for the run's own operation
	focus        *roster.Ordinals // see Focus
	checked      *restartcheck.Cache

	joined      map[string]*kube.Clients // the member clusters' clients, after Join
	substitutes *Substitutes             // nil outside of the simulator
}

// openFromEnvironment connects to the pod's own cluster, or to the cluster of the kubeconfig.
func openFromEnvironment(step string, c Common, log *slog.Logger) (*Session, error) {
	config, ns, err := kube.Config(c.Namespace)
	if err != nil {
		return nil, err
	}
	s, err := Connect(step, c, config, ns, log)
	if err == nil && slices.Contains(turnOrder(), step) {
		s.recentHeight = loadRecentHeight(filepath.Join(turnsDir(), ".passed"))
	}
	return s, err
}

// Connect opens a session in a cluster of the caller's choice.
func Connect(step string, c Common, config *rest.Config, ns string, log *slog.Logger) (*Session, error) {
	config = rest.CopyConfig(config)
	config.UserAgent = "rollcall/" + step
	clients, err := kube.New(config, ns)
	if err != nil {
		return nil, err
	}
	s := &Session{
		checked: &restartcheck.Cache{}, Step: step, Common: c, Config: config, Now: time.Now,
		Out: tableOutput(), Taker: census.Taker{Clients: clients}, log: log,
	}
	clients.Cluster = c.Cluster
	clients.Members = sync.OnceValues(func() (map[string]*kube.Clients, error) { return kube.Contexts(c.ClustersKubeconfig, ns) })
	s.LogTo(log)
	return s, nil
}

// LogTo sets the logger of this step and of the steps that follow it.
func (s *Session) LogTo(log *slog.Logger) {
	s.log, s.Log = log, log.With("step", s.Step)
	if s.Common.RunName != "" {
		s.Log = s.Log.With("run", s.Common.RunName)
	}
}

// LogOf returns the logger for another step of this run.
func (s *Session) LogOf(step string) *slog.Logger { return s.log.With("step", step) }

// next returns the session for another step of this run. That step reads the network and the chain again.
func (s *Session) next(step string) (*Session, error) {
	n, err := s.connect(step)
	if err != nil {
		return nil, err
	}
	n.Way, n.Out, n.Preview, n.recentHeight, n.part, n.earlier = s.Way, s.Out, s.Preview, s.recentHeight, s.part, s.Store
	n.printed, n.Caller = s.printed, s.Caller
	n.join(s.Clients.Cluster, s.joined)
	return n, nil
}

// For returns a session for an operation that this process starts itself, such as a repair. With resume, the operation
// only finishes what another run has begun.
func (s *Session) For(op Operation, wanted int, reason string, resume bool) *Session {
	n := *s
	n.Common.Operation, n.Common.Wanted, n.Common.Reason, n.Common.DryRun, n.Common.Resume = op, Validators(wanted), reason, false, resume
	n.Held = nil
	return n.Together()
}

// Together prepares the session for steps that run sequentially in this process. They share the last observed height,
// which saves each the wait for a block, and print a plan only once.
func (s *Session) Together() *Session {
	s.recentHeight, s.printed = &recentHeight{}, &printed{}
	return s
}

// Find locates the run's ValidatorNetwork: the named one, or else the only one in the namespace.
func (s *Session) Find(ctx context.Context) error {
	store, err := network.Find(ctx, s.Clients, s.Common.Network)
	if err == nil {
		s.WorkOn(store)
	}
	return err
}

// WorkOn selects the network that the session acts on.
func (s *Session) WorkOn(store *network.Store) {
	s.Store = store
	s.Log = s.Log.With("network", s.Clients.Namespace+"/"+store.Name())
	if s.Common.ClustersKubeconfig != "" || s.joined != nil {
		store.Across(s.Common.Cluster, s.Clients.Members, s.Log)
		store.Continue(s.earlier)
	}
}

// Read reads the network as it is now, for a step that changes nothing.
func (s *Session) Read(ctx context.Context) error {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return err
	}
	if s.Preview != nil && s.Common.DryRun {
		s.Preview(n)
	}
	return s.Use(n)
}

// Use creates the chain adapter and the workload client for a network.
func (s *Session) Use(n *v1alpha1.ValidatorNetwork) error {
	var endpoints []chain.Endpoint
	for _, o := range roster.OrderOf(n).LocalFirst(s.Clients.Cluster, queryOrdinals(n, int(s.Common.Wanted))) {
		endpoints = append(endpoints, census.Endpoint(n, o))
	}
	witnesses, usable := census.WitnessesOf(n)
	client := []comet.Option{comet.Witnesses(usable...), comet.Followers(census.FollowerEndpoints(n)...)}
	if s.Way != nil {
		client = append(client, comet.Through(s.Way))
	} else {
		client = append(client, census.AcrossClusters(s.Clients, n)...)
	}
	a, err := s.adapter(n, append(endpoints, usable...), client...)
	if err != nil {
		return err
	}
	s.Network, s.Adapter, s.Workload, s.Order = n, a, workload.NewTolerating(s.Clients, n, s.tolerates), roster.OrderOf(n)
	s.Witnesses = witnesses
	if s.Store != nil {
		s.Store.KeepOrder(n)
	}
	return nil
}

// queryOrdinals returns the nodes that the adapter uses for general chain queries. A few are enough for failover,
// because a query about a specific node names its own endpoint. Validators that were last seen signing come first, and
// then those with voting power: after a halt none was signing, and the lowest ordinals may have been removed.
func queryOrdinals(n *v1alpha1.ValidatorNetwork, wanted int) (ordinals []int) {
	const maxEndpoints = 8
	for _, e := range n.Status.Roster {
		if e.Signing {
			ordinals = append(ordinals, int(e.Ordinal))
		}
	}
	for _, e := range n.Status.Roster {
		if !e.Signing && e.Power > 0 && chain.Status(e.State) != chain.Moved {
			ordinals = append(ordinals, int(e.Ordinal))
		}
	}
	for o := 0; len(ordinals) < maxEndpoints && o < max(int(network.Target(n, network.Facts{})), wanted); o++ {
		if !slices.Contains(ordinals, o) {
			ordinals = append(ordinals, o)
		}
	}
	ordinals, followers := append(ordinals, roster.WithoutFollowers(roster.OrderOf(n).Further())...), roster.FollowersOf(n)
	return append(ordinals[:min(len(ordinals), maxEndpoints)], followers[:min(len(followers), maxEndpoints/2)]...)
}

// openAndRun initializes the session to the level that a step needs, calls work, and cleans up.
func (s *Session) openAndRun(ctx context.Context, n needs, work func(context.Context) (Result, error)) (Result, error) {
	level := n.levelFor(s.Common)
	if level >= levelNetworkFound {
		if err := s.Find(ctx); err != nil {
			return Result{}, err
		}
	}
	if n.dryRunMessage != "" && s.Common.DryRun {
		return Result{Message: "dry run: " + n.dryRunMessage}, nil
	}
	done := func(err error) error { return err }
	var err error
	switch level {
	case levelNetworkRead:
		err = s.Read(ctx)
	case levelLocked:
		ctx, done, err = s.attachLock(ctx)
	}
	switch {
	case err != nil || level < levelNetworkRead:
		// The steps that also execute in a dry run make the plan. All later steps follow it.
	case level == levelLocked && !n.readsInDryRun && s.followsPlan(s.Network):
		err = s.chooseAccepted(ctx)
	default:
		err = s.Choose(ctx, network.Facts{})
	}
	if err != nil {
		return Result{}, done(err)
	}
	res, err := work(ctx)
	return res, done(err)
}

// attachLock attaches to the lock that an earlier step has acquired, and reads the network under it. If the lock is
// lost, the returned context is canceled with that cause. The caller must pass the step's error to done, which returns
// the final error.
func (s *Session) attachLock(ctx context.Context) (_ context.Context, done func(error) error, err error) {
	done = func(err error) error { return err }
	n, err := s.Store.Recall(ctx)
	if err != nil {
		return ctx, done, err
	}
	l, err := s.Lock(n)
	if err != nil {
		return ctx, done, err
	}
	if s.Held, err = l.Attach(ctx); err != nil {
		return ctx, done, err
	}
	s.Log = s.Log.With("token", s.Held.Token())
	if n, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.Reach(n, s.Common.RunUID, s.Step)
	}); err != nil {
		return ctx, done, err
	}
	if err := s.Use(n); err != nil {
		return ctx, done, err
	}
	held, own := s.Held, ctx
	ctx, stop := held.Keep(ctx)
	ctx, stopYielding := s.yieldToUpgrade(ctx)
	return ctx, func(err error) error {
		// The cause of the cancellation is more useful than "context canceled".
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
		stopYielding()
		stop()
		return held.Attribute(own, err)
	}, nil
}

// Part returns the operation whose rules the step follows. For example, the steps of replace act first as a scale-up
// and then as a scale-down.
func (s *Session) Part() Operation {
	if s.part != "" {
		return s.part
	}
	return s.Common.Operation
}

// Run returns the reference to the run's object.
func (s *Session) Run() v1alpha1.RunReference {
	c := s.Common
	api := cmp.Or(c.RunAPIVersion, map[string]string{"Workflow": "argoproj.io/v1alpha1", "Job": "batch/v1", "Pod": "v1"}[c.RunKind])
	return v1alpha1.RunReference{APIVersion: api, Kind: c.RunKind, Name: c.RunName, UID: c.RunUID, Cluster: c.Cluster}
}

// Operation describes the run for the ValidatorNetwork's status.
func (s *Session) Operation(wanted int32, token int64) v1alpha1.Operation {
	return v1alpha1.Operation{
		Type: string(s.Common.Operation), Validators: wanted, Step: s.Step, Run: s.Run(), User: s.user(), Token: token,
	}
}

func (s *Session) host() string {
	if s.Common.Host != "" {
		return s.Common.Host
	}
	h, _ := os.Hostname()
	return h
}

// Lock returns the network's lock, with this run as the holder. It does not acquire the lock.
func (s *Session) Lock(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	if s.Common.RunUID == "" {
		return nil, fault.New(fault.Config, "bad configuration: %s_RUN_UID: is required to work under the lock: UID of the Workflow, Job or Pod", Prefix)
	}
	return s.LockView(n)
}

// LockView is Lock for a caller that only inspects the lock, and so needs no run UID.
func (s *Session) LockView(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	name := cmp.Or(n.Spec.Lock.Name, n.Name)
	o := lock.Options{
		Name: name,
		TTL:  plan.LockTTL(n, s.Common.RunUID),
		Holder: v1alpha1.Holder{
			Run: s.Run(), User: s.user(), Host: s.host(), Pod: s.Common.Pod,
			Operation: string(s.Common.Operation), Step: s.Step, Reason: s.Common.Reason,
		},
		Floor:  func(ctx context.Context) (int64, error) { return s.highestToken(ctx, n) },
		Logger: s.Log,
	}
	if n.Spec.Clusters == nil {
		o.Clients = s.Clients
		return lock.New(o)
	}
	var err error
	if o.Members, err = s.Clients.Members(); err != nil {
		return nil, err
	}
	o.Names, o.Generation, o.Laggards = n.Spec.Clusters.Names, n.Spec.Clusters.Generation, s.Store.Laggards()
	return lock.New(o)
}

// highestToken returns the highest fencing token that the network or one of its StatefulSets has recorded. The
// StatefulSets outlive a network that is deleted and created again, and refuse lower tokens.
func (s *Session) highestToken(ctx context.Context, n *v1alpha1.ValidatorNetwork) (int64, error) {
	var recorded, claimed int64
	err := s.Overlap(func() (err error) {
		recorded, err = s.Store.Token(ctx)
		if errors.Is(err, network.ErrNotFound) {
			return nil
		}
		return err
	}, func() error {
		claims, err := workload.Claims(ctx, s.Clients, roster.OrderOf(n))
		for _, c := range claims {
			claimed = max(claimed, c.Token)
		}
		// A run that may not read the StatefulSets, such as a restore, cannot change them either.
		if apierrors.IsForbidden(err) {
			return nil
		}
		return err
	})
	return max(recorded, claimed, s.MinToken), err
}

// Change returns the fencing token and the lock check that every write to a workload requires.
func (s *Session) Change() workload.Change {
	return workload.Change{Token: s.Held.Token(), Check: s.Held.Check, Network: s.Network.Name}
}

// ID identifies a validator in the log: by name if validators are named, and otherwise by ordinal.
func (s *Session) ID(ordinal int) any {
	if s.Order.Named() || roster.IsFurther(ordinal) {
		return s.Order.Name(ordinal)
	}
	return ordinal
}

// Origin returns the metadata for this run's transactions for a validator. It logs each hash before the broadcast.
func (s *Session) Origin(ordinal int) chain.Origin {
	return chain.Origin{Token: s.Held.Token(), Run: s.Common.RunUID, Check: s.Held.Check, Sending: func(hash string) {
		s.Log.Info("sending a transaction for "+s.Order.Title(ordinal), "validator", s.ID(ordinal), "tx", hash)
	}}
}
