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

	"github.com/rollcall-dev/rollcall/internal/textfile"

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
// The member clusters are the Kubernetes clusters of a network that spans several.
type Session struct {
	Step   string
	Common Common
	Log    *slog.Logger
	Config *rest.Config   // for creating other Kubernetes clients
	Store  *network.Store // nil until the network is found
	Now    func() time.Time
	// RPCTransport is the transport for CometBFT RPC requests. If it is nil, requests go directly to the nodes' addresses.
	RPCTransport http.RoundTripper
	// ResolveMemberClusters finds the member clusters for ConnectMemberClusters; nil in a pod.
	ResolveMemberClusters MemberClusterResolver
	// Out receives tables for users, such as the plan.
	Out io.Writer
	// Caller describes how the user has invoked Rollcall, so that the commands printed to Out get the same flags, such
	// as --context. It is zero in a pod.
	Caller remedy.Caller
	// DryRunEdit edits the network in memory when a dry run reads it; nil for none.
	DryRunEdit func(*v1alpha1.ValidatorNetwork)
	// MinToken is a lower bound for fencing tokens: a lock that this run acquires gets a token above MinToken, even if
	// the cluster has lost its record of the earlier tokens.
	MinToken int64
	// TolerateUnreadableClusters lets a step that changes no workload continue without the member clusters that it cannot read.
	TolerateUnreadableClusters bool

	// Collector observes the pods and the chain. Its Clients are always set, and its other fields once the network is
	// read.
	census.Collector
	// DesiredValidators are the ordinals (indexes) of the desired validators. It is set once the network is read.
	DesiredValidators roster.Ordinals
	LockHold          *lock.Hold // nil while this run doesn't hold the lock

	baseLog           *slog.Logger     // Log without this step's attributes
	enclosingStore    *network.Store   // the Store of the session that has started this step in-process, or nil
	recentHeight      *recentHeight    // shared between steps; nil for a step that runs alone
	printed           *printedOutput   // shared between steps; nil for a step that runs alone
	rulesOverride     Operation        // see EffectiveOperation; empty for the run's own operation
	requiredNodes     *roster.Ordinals // see RequireOnlyClustersOf
	restartCheckCache *restartcheck.Cache

	memberClients map[string]*kube.Clients // the member clusters' clients, after ConnectMemberClusters
	substitutes   *Substitutes             // nil outside of the simulator
}

// openFromEnvironment connects to the pod's own cluster, or to the cluster of the kubeconfig.
func openFromEnvironment(step string, common Common, log *slog.Logger) (*Session, error) {
	config, namespace, err := kube.LoadConfig(common.Namespace)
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
		restartCheckCache: &restartcheck.Cache{}, Step: step, Common: common, Config: config, Now: time.Now,
		Out: tableOutput(), Collector: census.Collector{Clients: clients}, baseLog: log,
	}
	clients.Cluster = common.Cluster
	clients.MemberClusters = sync.OnceValues(func() (map[string]*kube.Clients, error) {
		return kube.ClientsByContext(common.ClustersKubeconfig, namespace)
	})
	s.SetLogger(log)
	return s, nil
}

// SetLogger sets the logger of this step and of the steps that follow it.
func (s *Session) SetLogger(log *slog.Logger) {
	s.baseLog, s.Log = log, log.With("step", s.Step)
	if s.Common.RunName != "" {
		s.Log = s.Log.With("run", s.Common.RunName)
	}
}

// LoggerForStep returns the logger for another step of this run.
func (s *Session) LoggerForStep(step string) *slog.Logger { return s.baseLog.With("step", step) }

// sessionForStep returns the session for another step of this run. That step reads the network and the chain again.
func (s *Session) sessionForStep(step string) (*Session, error) {
	nextSession, err := s.connect(step)
	if err != nil {
		return nil, err
	}
	nextSession.RPCTransport, nextSession.Out, nextSession.DryRunEdit = s.RPCTransport, s.Out, s.DryRunEdit
	nextSession.recentHeight, nextSession.rulesOverride, nextSession.enclosingStore = s.recentHeight, s.rulesOverride, s.Store
	nextSession.printed, nextSession.Caller = s.printed, s.Caller
	nextSession.useMemberClusters(s.Clients.Cluster, s.memberClients)
	return nextSession, nil
}

// ForOperation returns a session for an operation that this process starts itself, such as an automatic repair. With
// resume, the operation only finishes the work of an interrupted run.
func (s *Session) ForOperation(op Operation, desiredCount int, reason string, resume bool) *Session {
	derived := *s
	derived.Common.Operation, derived.Common.Wanted, derived.Common.Reason = op, ValidatorCount(desiredCount), reason
	derived.Common.DryRun, derived.Common.Resume = false, resume
	derived.LockHold = nil
	return derived.ShareStateAcrossSteps()
}

// ShareStateAcrossSteps prepares the session for steps that run sequentially in this process, and returns it. The steps
// share the last observed height, so that they need not each wait for a new block, and they print a plan only once.
func (s *Session) ShareStateAcrossSteps() *Session {
	s.recentHeight, s.printed = &recentHeight{}, &printedOutput{}
	return s
}

// FindNetwork locates the run's ValidatorNetwork: the named one, or else the only one in the namespace.
func (s *Session) FindNetwork(ctx context.Context) error {
	store, err := network.Find(ctx, s.Clients, s.Common.Network)
	if err == nil {
		s.UseStore(store)
	}
	return err
}

// FindReconciledNetwork is FindNetwork for the watcher and the reconcile CronJob; see network.Reconciled. The steps of a repair in this
// process then get the same network by its name.
func (s *Session) FindReconciledNetwork(ctx context.Context) (err error) {
	if s.Common.Network, err = network.Reconciled(ctx, s.Clients, s.Common.Network); err != nil {
		return err
	}
	return s.FindNetwork(ctx)
}

// UseStore selects the network that the session acts on.
func (s *Session) UseStore(store *network.Store) {
	s.Store = store
	s.Log = s.Log.With("network", s.Clients.Namespace+"/"+store.Name())
	if s.Common.ClustersKubeconfig != "" || s.memberClients != nil {
		store.EnableReplication(s.Common.Cluster, s.Clients.MemberClusters, s.Log)
		store.ShareCacheWith(s.enclosingStore)
	}
}

// ReadNetwork reads the network as it is now, for a step that changes nothing.
func (s *Session) ReadNetwork(ctx context.Context) error {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return err
	}
	if s.DryRunEdit != nil && s.Common.DryRun {
		s.DryRunEdit(n)
	}
	return s.UseNetwork(n)
}

// UseNetwork makes n the session's network, and creates the chain adapter and the workload client for it.
func (s *Session) UseNetwork(n *v1alpha1.ValidatorNetwork) error {
	var endpoints []chain.Endpoint
	for _, ordinal := range roster.LayoutOf(n).SortLocalFirst(s.Clients.Cluster, queryOrdinals(n, int(s.Common.Wanted))) {
		endpoints = append(endpoints, census.Endpoint(n, ordinal))
	}
	// Witnesses are the extra RPC nodes that the user lists in spec.chain.witnesses. They show whether the chain still produces blocks
	// while the validators are unreachable.
	witnesses, witnessEndpoints := census.WitnessesOf(n)
	clientOptions := []comet.Option{comet.WithThirdPartyNodes(witnessEndpoints...), comet.WithNonValidatorNodes(census.FollowerEndpoints(n)...)}
	if s.RPCTransport != nil {
		clientOptions = append(clientOptions, comet.WithTransport(s.RPCTransport))
	} else {
		clientOptions = append(clientOptions, census.CrossClusterOptions(s.Clients, n)...)
	}
	chainAdapter, err := s.newAdapter(n, append(endpoints, witnessEndpoints...), clientOptions...)
	if err != nil {
		return err
	}
	s.Network, s.Adapter = n, chainAdapter
	s.Workload, s.Layout = workload.NewAllowingUnreadableFor(s.Clients, n, s.toleratesUnreadable), roster.LayoutOf(n)
	s.Witnesses = witnesses
	if s.Store != nil {
		s.Store.FreezeOrdinals(n)
	}
	return nil
}

// queryOrdinals returns the indexes of the chain nodes that the adapter uses for general chain queries. A few are
// enough for failover, because a query about a specific node names its own endpoint.
//
// The list has this order:
//   - The validators that were last seen signing.
//   - The other validators with voting power. They matter after a halt, when no validator was seen signing.
//   - The validators with the lowest indexes, although they might have been removed.
//   - The redundant nodes, which are additional chain nodes that share a validator's remote signer.
//   - A few followers (non-validator nodes).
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
	for ordinal := 0; len(ordinals) < maxEndpoints && ordinal < max(int(network.TargetCount(n, network.CountInputs{})), desiredCount); ordinal++ {
		if !slices.Contains(ordinals, ordinal) {
			ordinals = append(ordinals, ordinal)
		}
	}
	ordinals, followers := append(ordinals, roster.WithoutFollowers(roster.LayoutOf(n).AuxiliaryNodes())...), roster.FollowersOf(n)
	return append(ordinals[:min(len(ordinals), maxEndpoints)], followers[:min(len(followers), maxEndpoints/2)]...)
}

// openAndRun initializes the session to the level that a step needs, calls work, and cleans up.
func (s *Session) openAndRun(ctx context.Context, requirements sessionRequirements, work func(context.Context) (Result, error)) (Result, error) {
	level := requirements.levelFor(s.Common)
	if level >= levelNetworkFound {
		if err := s.FindNetwork(ctx); err != nil {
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
		err = s.ReadNetwork(ctx)
	case levelLocked:
		ctx, finishStep, err = s.attachLock(ctx)
	}
	switch {
	case err != nil || level < levelNetworkRead:
		// No validators are selected, because an error has occurred or the step does not read the network.
	case level == levelLocked && !requirements.readsInDryRun && s.followsPlan(s.Network):
		// A step that follows the planning acts on the validators in the plan. The steps with readsInDryRun are those
		// that make the plan, so they select the validators from the spec, in the default case.
		err = s.selectAcceptedMembers(ctx)
	default:
		err = s.SelectValidators(ctx, network.CountInputs{})
	}
	if err != nil {
		return Result{}, finishStep(err)
	}
	result, err := work(ctx)
	return result, finishStep(s.StoreStalls(ctx, err))
}

// attachLock attaches to the lock that an earlier step has acquired, and reads the network under it. If the lock is
// lost, the returned context is canceled with that cause. The caller must pass the step's error to finishStep, which
// stops the lock's renewal and returns the final error.
func (s *Session) attachLock(ctx context.Context) (_ context.Context, finishStep func(error) error, err error) {
	finishStep = func(err error) error { return err }
	n, err := s.Store.GetCached(ctx)
	if err != nil {
		return ctx, finishStep, err
	}
	networkLock, err := s.NewLock(n)
	if err != nil {
		return ctx, finishStep, err
	}
	if s.LockHold, err = networkLock.Attach(ctx); err != nil {
		return ctx, finishStep, err
	}
	s.Log = s.Log.With("token", s.LockHold.Token())
	if n, err = s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.RecordStep(n, s.Common.RunUID, s.Step)
	}); err != nil {
		return ctx, finishStep, err
	}
	if err := s.UseNetwork(n); err != nil {
		return ctx, finishStep, err
	}
	hold, stepCtx := s.LockHold, ctx
	ctx, stopRenewing := hold.KeepRenewed(ctx)
	ctx, stopYielding := s.yieldToUpgrade(ctx)
	return ctx, func(err error) error {
		// The cause of the cancellation is more useful than "context canceled".
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
		stopYielding()
		stopRenewing()
		return hold.ExplainError(stepCtx, err)
	}, nil
}

// EffectiveOperation returns the operation that determines the step's behavior. It differs from the run's operation
// only for a step that WithRulesOf has wrapped. For example, the steps of the operation "replace" act first as a
// scale-up and then as a scale-down.
func (s *Session) EffectiveOperation() Operation {
	if s.rulesOverride != "" {
		return s.rulesOverride
	}
	return s.Common.Operation
}

// RunReference returns the reference to the run's object.
func (s *Session) RunReference() v1alpha1.RunReference {
	common := s.Common
	apiVersion := cmp.Or(common.RunAPIVersion, map[string]string{"Workflow": "argoproj.io/v1alpha1", "Job": "batch/v1", "Pod": "v1"}[common.RunKind])
	return v1alpha1.RunReference{APIVersion: apiVersion, Kind: common.RunKind, Name: common.RunName, UID: common.RunUID, Cluster: common.Cluster}
}

// recordedText returns a user's name or a reason as one printable line that the CRDs accept.
func recordedText(text string) string { return fault.Truncate(textfile.Line(text), 250) }

// OperationRecord returns the record of this run for status.lastOperation.
func (s *Session) OperationRecord(desiredCount int32, token int64) v1alpha1.Operation {
	return v1alpha1.Operation{
		Type: string(s.Common.Operation), Validators: desiredCount, Step: s.Step, Run: s.RunReference(), User: recordedText(s.user()), Token: token,
		Reason: recordedText(s.Common.Reason),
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
func (s *Session) NewLock(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	if s.Common.RunUID == "" {
		return nil, fault.New(fault.Config, "bad configuration: %s_RUN_UID: is required to work under the lock: UID of the Workflow, Job or Pod", EnvPrefix)
	}
	return s.NewReadOnlyLock(n)
}

// NewReadOnlyLock is like NewLock, for a caller that only inspects the lock, and so needs no run UID.
func (s *Session) NewReadOnlyLock(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	name := cmp.Or(n.Spec.Lock.Name, n.Name)
	options := lock.Options{
		Name: name,
		TTL:  plan.LockTTL(n, s.Common.RunUID),
		Holder: v1alpha1.Holder{
			Run: s.RunReference(), User: recordedText(s.user()), Host: s.host(), Pod: s.Common.Pod,
			Operation: string(s.Common.Operation), Step: s.Step, Reason: recordedText(s.Common.Reason),
		},
		HighestKnownToken: func(ctx context.Context) (int64, error) { return s.highestToken(ctx, n) },
		Logger:            s.Log,
	}
	if n.Spec.Clusters == nil {
		options.Clients = s.Clients
		return lock.New(options)
	}
	var err error
	if options.Members, err = s.Clients.MemberClusters(); err != nil {
		return nil, err
	}
	options.Names, options.Generation, options.SlowClusters = n.Spec.Clusters.Names, n.Spec.Clusters.Generation, s.Store.SlowClusters()
	return lock.New(options)
}

// highestToken returns the highest fencing token that the network or one of its StatefulSets has recorded. The
// StatefulSets matter if the ValidatorNetwork was deleted and created again. The new object has no token, but the
// StatefulSets still have the old tokens, and a write to them with a lower token is refused.
func (s *Session) highestToken(ctx context.Context, n *v1alpha1.ValidatorNetwork) (int64, error) {
	var inNetwork, inStatefulSets int64
	err := s.RunChecks(func() (err error) {
		inNetwork, err = s.Store.HighestToken(ctx)
		if errors.Is(err, network.ErrNotFound) {
			return nil
		}
		return err
	}, func() error {
		records, err := workload.FencingRecords(ctx, s.Clients, roster.LayoutOf(n))
		for _, record := range records {
			inStatefulSets = max(inStatefulSets, record.Token)
		}
		// A run without permission to read the StatefulSets, such as a restore, cannot change them either, so their
		// tokens do not matter.
		if apierrors.IsForbidden(err) {
			return nil
		}
		return err
	})
	return max(inNetwork, inStatefulSets, s.MinToken), err
}

// WorkloadWriteAuth returns the fencing token and the lock check that every write to a workload requires.
func (s *Session) WorkloadWriteAuth() workload.WriteAuth {
	return workload.WriteAuth{Token: s.LockHold.Token(), CheckLock: s.LockHold.Check, Network: s.Network.Name}
}

// LogID identifies a validator in the log: by name if validators are named, and otherwise by ordinal.
func (s *Session) LogID(ordinal int) any {
	if s.Layout.HasNamedValidators() || roster.IsAuxiliary(ordinal) {
		return s.Layout.Name(ordinal)
	}
	return ordinal
}

// TxOrigin returns the metadata for this run's transactions for a validator. Its callback logs each transaction's hash
// before the broadcast.
func (s *Session) TxOrigin(ordinal int) chain.Origin {
	return chain.Origin{Token: s.LockHold.Token(), Run: s.Common.RunUID, CheckLock: s.LockHold.Check, OnSending: func(hash string) {
		s.Log.Info("sending a transaction for "+s.Layout.DisplayName(ordinal), "validator", s.LogID(ordinal), "tx", hash)
	}}
}
