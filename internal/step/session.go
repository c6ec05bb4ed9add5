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
//
// A run is the Workflow, Job or Pod that executes the steps of one operation. The member clusters are the Kubernetes
// clusters of a network that spans several.
type Session struct {
	Step   string
	Common Common
	Log    *slog.Logger
	Config *rest.Config   // for creating other Kubernetes clients
	Store  *network.Store // nil until the network is found
	Now    func() time.Time
	// RPCTransport is the transport for CometBFT RPC requests. If it is nil, requests go directly to the nodes' addresses.
	Way http.RoundTripper
	// ResolveMemberClusters finds the member clusters for ConnectMemberClusters; nil in a pod.
	Reach Reach
	// Out receives tables for users, such as the plan.
	Out io.Writer
	// Caller describes how the reader of Out calls Rollcall, so that printed commands get the right flags; zero in a
	// pod.
	Caller remedy.Caller
	// DryRunEdit edits the network in memory when a dry run reads it; nil for none.
	Preview func(*v1alpha1.ValidatorNetwork)
	// MinToken is a lower bound for fencing tokens: a lock that this run acquires gets a higher token, even if the
	// cluster has lost the earlier ones.
	MinToken int64
	// TolerateUnreadableClusters lets a step that changes no workload continue without the member clusters that it cannot read.
	Partial bool

	// Taker observes the pods and the chain. Its Clients are always set, and its other fields once the network is read.
	census.Taker
	// DesiredValidators are the ordinals (indexes) of the desired validators. It is set once the network is read.
	Wanted roster.Ordinals
	Held   *lock.Held // nil while this run doesn't hold the lock

	log          *slog.Logger     // Log without this step's attributes
	earlier      *network.Store   // the store of the enclosing run in this process, or nil
	recentHeight *recentHeight    // shared between steps; nil for a step that runs alone
	printed      *printed         // shared between steps; nil for a step that runs alone
	part         Operation        // see EffectiveOperation; empty for the run's own operation
	focus        *roster.Ordinals // see RequireOnlyClustersOf
	checked      *restartcheck.Cache

	joined      map[string]*kube.Clients // the member clusters' clients, after ConnectMemberClusters
	substitutes *Substitutes             // nil outside of the simulator
}

// openFromEnvironment connects to the pod's own cluster, or to the cluster of the kubeconfig.
func openFromEnvironment(step string, common Common, log *slog.Logger) (*Session, error) {
	config, namespace, err := kube.Config(common.Namespace)
	if err != nil {
		return nil, err
	}
	s, err := Connect(step, common, config, namespace, log)
	if err == nil && slices.Contains(turnOrder(), step) {
		s.recentHeight = loadRecentHeight(filepath.Join(turnsDir(), ".passed"))
	}
	return s, err
}

// Connect opens a session in a cluster of the caller's choice.
func Connect(step string, common Common, config *rest.Config, namespace string, log *slog.Logger) (*Session, error) {
	config = rest.CopyConfig(config)
	config.UserAgent = "rollcall/" + step
	clients, err := kube.New(config, namespace)
	if err != nil {
		return nil, err
	}
	s := &Session{
		checked: &restartcheck.Cache{}, Step: step, Common: common, Config: config, Now: time.Now,
		Out: tableOutput(), Taker: census.Taker{Clients: clients}, log: log,
	}
	clients.Cluster = common.Cluster
	clients.Members = sync.OnceValues(func() (map[string]*kube.Clients, error) { return kube.Contexts(common.ClustersKubeconfig, namespace) })
	s.LogTo(log)
	return s, nil
}

// SetLogger sets the logger of this step and of the steps that follow it.
func (s *Session) LogTo(log *slog.Logger) {
	s.log, s.Log = log, log.With("step", s.Step)
	if s.Common.RunName != "" {
		s.Log = s.Log.With("run", s.Common.RunName)
	}
}

// LoggerForStep returns the logger for another step of this run.
func (s *Session) LogOf(step string) *slog.Logger { return s.log.With("step", step) }

// sessionForStep returns the session for another step of this run. That step reads the network and the chain again.
func (s *Session) next(step string) (*Session, error) {
	nextSession, err := s.connect(step)
	if err != nil {
		return nil, err
	}
	nextSession.Way, nextSession.Out, nextSession.Preview = s.Way, s.Out, s.Preview
	nextSession.recentHeight, nextSession.part, nextSession.earlier = s.recentHeight, s.part, s.Store
	nextSession.printed, nextSession.Caller = s.printed, s.Caller
	nextSession.join(s.Clients.Cluster, s.joined)
	return nextSession, nil
}

// ForOperation returns a session for an operation that this process starts itself, such as an automatic repair. With
// resume, the operation only finishes what another run has begun.
func (s *Session) For(op Operation, desiredCount int, reason string, resume bool) *Session {
	derived := *s
	derived.Common.Operation, derived.Common.Wanted, derived.Common.Reason = op, Validators(desiredCount), reason
	derived.Common.DryRun, derived.Common.Resume = false, resume
	derived.Held = nil
	return derived.Together()
}

// ShareStateAcrossSteps prepares the session for steps that run sequentially in this process, and returns it. The steps
// share the last observed height, so that they need not each wait for a new block, and they print a plan only once.
func (s *Session) Together() *Session {
	s.recentHeight, s.printed = &recentHeight{}, &printed{}
	return s
}

// FindNetwork locates the run's ValidatorNetwork: the named one, or else the only one in the namespace.
func (s *Session) Find(ctx context.Context) error {
	store, err := network.Find(ctx, s.Clients, s.Common.Network)
	if err == nil {
		s.WorkOn(store)
	}
	return err
}

// UseStore selects the network that the session acts on.
func (s *Session) WorkOn(store *network.Store) {
	s.Store = store
	s.Log = s.Log.With("network", s.Clients.Namespace+"/"+store.Name())
	if s.Common.ClustersKubeconfig != "" || s.joined != nil {
		store.Across(s.Common.Cluster, s.Clients.Members, s.Log)
		store.Continue(s.earlier)
	}
}

// ReadNetwork reads the network as it is now, for a step that changes nothing.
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

// UseNetwork makes n the session's network, and creates the chain adapter and the workload client for it.
func (s *Session) Use(n *v1alpha1.ValidatorNetwork) error {
	var endpoints []chain.Endpoint
	for _, ordinal := range roster.OrderOf(n).LocalFirst(s.Clients.Cluster, queryOrdinals(n, int(s.Common.Wanted))) {
		endpoints = append(endpoints, census.Endpoint(n, ordinal))
	}
	// Witnesses are other nodes of the chain, which show whether it continues while the validators are unreachable.
	witnesses, witnessEndpoints := census.WitnessesOf(n)
	clientOptions := []comet.Option{comet.Witnesses(witnessEndpoints...), comet.Followers(census.FollowerEndpoints(n)...)}
	if s.Way != nil {
		clientOptions = append(clientOptions, comet.Through(s.Way))
	} else {
		clientOptions = append(clientOptions, census.AcrossClusters(s.Clients, n)...)
	}
	chainAdapter, err := s.adapter(n, append(endpoints, witnessEndpoints...), clientOptions...)
	if err != nil {
		return err
	}
	s.Network, s.Adapter, s.Workload, s.Order = n, chainAdapter, workload.NewTolerating(s.Clients, n, s.tolerates), roster.OrderOf(n)
	s.Witnesses = witnesses
	if s.Store != nil {
		s.Store.KeepOrder(n)
	}
	return nil
}

// queryOrdinals returns the indexes of the chain nodes that the adapter uses for general chain queries. A few are
// enough for failover, because a query about a specific node names its own endpoint.
//
// Validators that were last seen signing come first. Next come the other validators with voting power, because after a
// halt no validator was signing. The lowest indexes come only after those, because these validators may have been
// removed.
func queryOrdinals(n *v1alpha1.ValidatorNetwork, desiredCount int) (ordinals []int) {
	const maxEndpoints = 8
	for _, entry := range n.Status.Roster {
		if entry.Signing {
			ordinals = append(ordinals, int(entry.Ordinal))
		}
	}
	for _, entry := range n.Status.Roster {
		if !entry.Signing && entry.Power > 0 && chain.Status(entry.State) != chain.Moved {
			ordinals = append(ordinals, int(entry.Ordinal))
		}
	}
	for ordinal := 0; len(ordinals) < maxEndpoints && ordinal < max(int(network.Target(n, network.Facts{})), desiredCount); ordinal++ {
		if !slices.Contains(ordinals, ordinal) {
			ordinals = append(ordinals, ordinal)
		}
	}
	ordinals, followers := append(ordinals, roster.WithoutFollowers(roster.OrderOf(n).Further())...), roster.FollowersOf(n)
	return append(ordinals[:min(len(ordinals), maxEndpoints)], followers[:min(len(followers), maxEndpoints/2)]...)
}

// openAndRun initializes the session to the level that a step needs, calls work, and cleans up.
func (s *Session) openAndRun(ctx context.Context, requirements needs, work func(context.Context) (Result, error)) (Result, error) {
	level := requirements.levelFor(s.Common)
	if level >= levelNetworkFound {
		if err := s.Find(ctx); err != nil {
			return Result{}, err
		}
	}
	if requirements.dryRunMessage != "" && s.Common.DryRun {
		return Result{Message: "dry run: " + requirements.dryRunMessage}, nil
	}
	finishStep := func(err error) error { return err }
	var err error
	switch level {
	case levelNetworkRead:
		err = s.Read(ctx)
	case levelLocked:
		ctx, finishStep, err = s.attachLock(ctx)
	}
	switch {
	case err != nil || level < levelNetworkRead:
		// Nothing to select: an error has occurred, or the step does not read the network.
	// The steps that also execute in a dry run make the plan. All later steps act on the validators in that plan.
	case level == levelLocked && !requirements.readsInDryRun && s.followsPlan(s.Network):
		err = s.chooseAccepted(ctx)
	default:
		err = s.Choose(ctx, network.Facts{})
	}
	if err != nil {
		return Result{}, finishStep(err)
	}
	result, err := work(ctx)
	return result, finishStep(err)
}

// attachLock attaches to the lock that an earlier step has acquired, and reads the network under it. If the lock is
// lost, the returned context is canceled with that cause. The caller must pass the step's error to finishStep, which
// stops the lock's renewal and returns the final error.
func (s *Session) attachLock(ctx context.Context) (_ context.Context, finishStep func(error) error, err error) {
	finishStep = func(err error) error { return err }
	n, err := s.Store.Recall(ctx)
	if err != nil {
		return ctx, finishStep, err
	}
	networkLock, err := s.Lock(n)
	if err != nil {
		return ctx, finishStep, err
	}
	if s.Held, err = networkLock.Attach(ctx); err != nil {
		return ctx, finishStep, err
	}
	s.Log = s.Log.With("token", s.Held.Token())
	if n, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.Reach(n, s.Common.RunUID, s.Step)
	}); err != nil {
		return ctx, finishStep, err
	}
	if err := s.Use(n); err != nil {
		return ctx, finishStep, err
	}
	hold, stepCtx := s.Held, ctx
	ctx, stopRenewing := hold.Keep(ctx)
	ctx, stopYielding := s.yieldToUpgrade(ctx)
	return ctx, func(err error) error {
		// The cause of the cancellation is more useful than "context canceled".
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
		stopYielding()
		stopRenewing()
		return hold.Attribute(stepCtx, err)
	}, nil
}

// EffectiveOperation returns the operation whose rules the step follows. For example, the steps of the operation
// replace act first as a scale-up and then as a scale-down.
func (s *Session) Part() Operation {
	if s.part != "" {
		return s.part
	}
	return s.Common.Operation
}

// RunReference returns the reference to the run's object.
func (s *Session) Run() v1alpha1.RunReference {
	common := s.Common
	apiVersion := cmp.Or(common.RunAPIVersion, map[string]string{"Workflow": "argoproj.io/v1alpha1", "Job": "batch/v1", "Pod": "v1"}[common.RunKind])
	return v1alpha1.RunReference{APIVersion: apiVersion, Kind: common.RunKind, Name: common.RunName, UID: common.RunUID, Cluster: common.Cluster}
}

// OperationRecord returns the record of this run for status.lastOperation.
func (s *Session) Operation(desiredCount int32, token int64) v1alpha1.Operation {
	return v1alpha1.Operation{
		Type: string(s.Common.Operation), Validators: desiredCount, Step: s.Step, Run: s.Run(), User: s.user(), Token: token,
	}
}

func (s *Session) host() string {
	if s.Common.Host != "" {
		return s.Common.Host
	}
	h, _ := os.Hostname()
	return h
}

// NewLock returns the network's lock, with this run as the holder. It does not acquire the lock.
func (s *Session) Lock(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	if s.Common.RunUID == "" {
		return nil, fault.New(fault.Config, "bad configuration: %s_RUN_UID: is required to work under the lock: UID of the Workflow, Job or Pod", Prefix)
	}
	return s.LockView(n)
}

// NewReadOnlyLock is like NewLock, for a caller that only inspects the lock, and so needs no run UID.
func (s *Session) LockView(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	name := cmp.Or(n.Spec.Lock.Name, n.Name)
	options := lock.Options{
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
		options.Clients = s.Clients
		return lock.New(options)
	}
	var err error
	if options.Members, err = s.Clients.Members(); err != nil {
		return nil, err
	}
	options.Names, options.Generation, options.Laggards = n.Spec.Clusters.Names, n.Spec.Clusters.Generation, s.Store.Laggards()
	return lock.New(options)
}

// highestToken returns the highest fencing token that the network or one of its StatefulSets has recorded. The
// StatefulSets outlive a network that is deleted and created again, and refuse lower tokens.
func (s *Session) highestToken(ctx context.Context, n *v1alpha1.ValidatorNetwork) (int64, error) {
	var inNetwork, inStatefulSets int64
	err := s.Overlap(func() (err error) {
		inNetwork, err = s.Store.Token(ctx)
		if errors.Is(err, network.ErrNotFound) {
			return nil
		}
		return err
	}, func() error {
		claims, err := workload.Claims(ctx, s.Clients, roster.OrderOf(n))
		for _, c := range claims {
			inStatefulSets = max(inStatefulSets, c.Token)
		}
		// A run that may not read the StatefulSets, such as a restore, cannot change them either.
		if apierrors.IsForbidden(err) {
			return nil
		}
		return err
	})
	return max(inNetwork, inStatefulSets, s.MinToken), err
}

// WorkloadChange returns the fencing token and the lock check that every write to a workload requires.
func (s *Session) Change() workload.Change {
	return workload.Change{Token: s.Held.Token(), Check: s.Held.Check, Network: s.Network.Name}
}

// LogID identifies a validator in the log: by name if validators are named, and otherwise by ordinal.
func (s *Session) ID(ordinal int) any {
	if s.Order.Named() || roster.IsFurther(ordinal) {
		return s.Order.Name(ordinal)
	}
	return ordinal
}

// TxOrigin returns the metadata for this run's transactions for a validator. It logs each hash before the broadcast.
func (s *Session) Origin(ordinal int) chain.Origin {
	return chain.Origin{Token: s.Held.Token(), Run: s.Common.RunUID, Check: s.Held.Check, Sending: func(hash string) {
		s.Log.Info("sending a transaction for "+s.Order.Title(ordinal), "validator", s.ID(ordinal), "tx", hash)
	}}
}
