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

// Session is what a step works with: the parameters of its run, the cluster, and, as far
// as the step needs them, the network with its chain and pods, and the lock.
type Session struct {
	Step   string
	Common Common
	Log    *slog.Logger
	Config *rest.Config   // of the cluster, for clients of other kinds
	Store  *network.Store // nil until the network is found
	Now    func() time.Time
	// Way to the nodes of a chain on CometBFT; nil goes straight to their addresses.
	Way http.RoundTripper
	// Reach finds the member clusters for Join; nil in a pod.
	Reach Reach
	// Out receives tables for users, such as the plan.
	Out io.Writer
	// Caller is the user who reads Out; zero in a pod.
	Caller remedy.Caller
	// Preview edits the network in memory when a dry run reads it; nil for none.
	Preview func(*v1alpha1.ValidatorNetwork)
	// MinToken is below the token of a lock that this run acquires, whatever the
	// cluster remembers.
	MinToken int64
	// Partial lets a step that changes no workload continue without the member clusters that it cannot read.
	Partial bool

	// Taker has the cluster's clients from the beginning, the rest once the network is read.
	census.Taker
	// Wanted are the validators that there are to be, for a step that looks or changes.
	Wanted roster.Ordinals
	Held   *lock.Held // nil while this run doesn't hold the lock

	log     *slog.Logger     // without what this step adds
	earlier *network.Store   // of the run in whose process this step works; nil for none
	passed  *passed          // nil for a step on its own
	printed *printed         // nil for a step on its own
	part    Operation        // that the step works for; empty for the run's own
	focus   *roster.Ordinals // see Focus
	checked *restartcheck.Cache

	joined      map[string]*kube.Clients // the members, after Join
	substitutes *Substitutes             // nil outside of the simulator
}

// openFromEnvironment connects to the cluster that this process is for.
func openFromEnvironment(step string, c Common, log *slog.Logger) (*Session, error) {
	config, ns, err := kube.Config(c.Namespace)
	if err != nil {
		return nil, err
	}
	s, err := Connect(step, c, config, ns, log)
	if err == nil && slices.Contains(turnOrder(), step) {
		s.passed = passedIn(filepath.Join(turnsFolder(), ".passed"))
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
	s := &Session{checked: &restartcheck.Cache{}, Step: step, Common: c, Config: config, Now: time.Now, Out: tableOutput(), Taker: census.Taker{Clients: clients}, log: log}
	clients.Cluster = c.Cluster
	clients.Members = sync.OnceValues(func() (map[string]*kube.Clients, error) { return kube.Contexts(c.ClustersKubeconfig, ns) })
	s.LogTo(log)
	return s, nil
}

// LogTo makes log the one of this step and of those that follow it.
func (s *Session) LogTo(log *slog.Logger) {
	s.log, s.Log = log, log.With("step", s.Step)
	if s.Common.RunName != "" {
		s.Log = s.Log.With("run", s.Common.RunName)
	}
}

// LogOf is the log of another step of this run.
func (s *Session) LogOf(step string) *slog.Logger { return s.log.With("step", step) }

// next is the session of another step of this run. Facts aren't shared: it looks itself.
func (s *Session) next(step string) (*Session, error) {
	n, err := s.connect(step)
	if err != nil {
		return nil, err
	}
	n.Way, n.Out, n.Preview, n.passed, n.part, n.earlier = s.Way, s.Out, s.Preview, s.passed, s.part, s.Store
	n.printed, n.Caller = s.printed, s.Caller
	n.join(s.Clients.Cluster, s.joined)
	return n, nil
}

// For returns a session for an operation that this process runs on its own account. resume:
// only to finish what another run has begun.
func (s *Session) For(op Operation, wanted int, reason string, resume bool) *Session {
	n := *s
	n.Common.Operation, n.Common.Wanted, n.Common.Reason, n.Common.DryRun, n.Common.Resume = op, Validators(wanted), reason, false, resume
	n.Held = nil
	return n.Together()
}

// Together makes this the session of steps that run one after the other in this process:
// the next one knows that the chain makes blocks, and needn't wait for one.
func (s *Session) Together() *Session {
	s.passed, s.printed = &passed{}, &printed{}
	return s
}

// Find finds the run's network: the one it names, or the only one there is.
func (s *Session) Find(ctx context.Context) error {
	store, err := network.Find(ctx, s.Clients, s.Common.Network)
	if err == nil {
		s.WorkOn(store)
	}
	return err
}

// WorkOn makes a network the one to work on.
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

// Use makes the ways to the chain and the pods that a network describes.
func (s *Session) Use(n *v1alpha1.ValidatorNetwork) error {
	var es []chain.Endpoint
	for _, o := range roster.OrderOf(n).LocalFirst(s.Clients.Cluster, speakers(n, int(s.Common.Wanted))) {
		es = append(es, census.Endpoint(n, o))
	}
	witnesses, usable := census.WitnessesOf(n)
	client := []comet.Option{comet.Witnesses(usable...), comet.Followers(census.FollowerEndpoints(n)...)}
	if s.Way != nil {
		client = append(client, comet.Through(s.Way))
	} else {
		client = append(client, census.AcrossClusters(s.Clients, n)...)
	}
	a, err := s.adapter(n, append(es, usable...), client...)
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

// speakers are validators whose nodes the adapter asks about the chain: a handful is enough
// for failover, since the facts name their own. Best are those that were seen to sign. After a
// halt none was, and the lowest ordinals may have been removed.
func speakers(n *v1alpha1.ValidatorNetwork, wanted int) (some []int) {
	const enough = 8
	for _, e := range n.Status.Roster {
		if e.Signing {
			some = append(some, int(e.Ordinal))
		}
	}
	for _, e := range n.Status.Roster {
		if !e.Signing && e.Power > 0 && chain.Status(e.State) != chain.Moved {
			some = append(some, int(e.Ordinal))
		}
	}
	for o := 0; len(some) < enough && o < max(int(network.Target(n, network.Facts{})), wanted); o++ {
		if !slices.Contains(some, o) {
			some = append(some, o)
		}
	}
	some, followers := append(some, roster.WithoutFollowers(roster.OrderOf(n).Further())...), roster.FollowersOf(n)
	return append(some[:min(len(some), enough)], followers[:min(len(followers), enough/2)]...)
}

// within opens the session as far as a step needs it, does the step's work, and closes it.
func (s *Session) within(ctx context.Context, n needs, work func(context.Context) (Result, error)) (Result, error) {
	reach := n.reach(s.Common)
	if reach >= found {
		if err := s.Find(ctx); err != nil {
			return Result{}, err
		}
	}
	if n.idle != "" && s.Common.DryRun {
		return Result{Message: "dry run: " + n.idle}, nil
	}
	done := func(err error) error { return err }
	var err error
	switch reach {
	case looking:
		err = s.Read(ctx)
	case locked:
		ctx, done, err = s.hold(ctx)
	}
	switch {
	case err != nil || reach < looking:
	case reach == locked && !n.dryLook && s.followsPlan(s.Network): // the steps of a dry run are those that decide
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

// hold reads the network under the run's lock, which an earlier step acquired. The
// returned context is cancelled with the cause when the lock is lost. done must be called
// with the step's error and returns the error to end with.
func (s *Session) hold(ctx context.Context) (_ context.Context, done func(error) error, err error) {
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
		// Why the context ended says more than that it ended.
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
		stopYielding()
		stop()
		return held.Attribute(own, err)
	}, nil
}

// Part is the operation whose rules a step follows: replace is a scale-up and a scale-down.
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

// Operation describes the run for the network's record.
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

// Lock returns the network's lock, seen as this run.
func (s *Session) Lock(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	if s.Common.RunUID == "" {
		return nil, fault.New(fault.Config, "bad configuration: %s_RUN_UID: is required to work under the lock: UID of the Workflow, Job or Pod", Prefix)
	}
	return s.LockView(n)
}

// LockView returns the network's lock for somebody who only looks at it.
func (s *Session) LockView(n *v1alpha1.ValidatorNetwork) (*lock.Lock, error) {
	name := cmp.Or(n.Spec.Lock.Name, n.Name)
	o := lock.Options{
		Name: name,
		TTL:  plan.LockTTL(n, s.Common.RunUID),
		Holder: v1alpha1.Holder{
			Run: s.Run(), User: s.user(), Host: s.host(), Pod: s.Common.Pod,
			Operation: string(s.Common.Operation), Step: s.Step, Reason: s.Common.Reason,
		},
		Floor:  func(ctx context.Context) (int64, error) { return s.floor(ctx, n) },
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

// floor is the highest token that the network or one of its StatefulSets has recorded. The
// StatefulSets outlive a network that is deleted and created again, and refuse lower tokens.
func (s *Session) floor(ctx context.Context, n *v1alpha1.ValidatorNetwork) (int64, error) {
	var recorded, claimed int64
	err := s.Overlap(func() (err error) {
		if recorded, err = s.Store.Token(ctx); errors.Is(err, network.ErrNotFound) {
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

// Change is what pods are started and stopped with: the lock that this run holds.
func (s *Session) Change() workload.Change {
	return workload.Change{Token: s.Held.Token(), Check: s.Held.Check, Network: s.Network.Name}
}

// ID is a validator in the log: its number, or its name where each has one.
func (s *Session) ID(ordinal int) any {
	if s.Order.Named() || roster.IsFurther(ordinal) {
		return s.Order.Name(ordinal)
	}
	return ordinal
}

// Origin marks this run's transactions for a validator. Each hash is in the log
// before its transaction is sent.
func (s *Session) Origin(ordinal int) chain.Origin {
	return chain.Origin{Token: s.Held.Token(), Run: s.Common.RunUID, Check: s.Held.Check, Sending: func(hash string) {
		s.Log.Info("sending a transaction for "+s.Order.Title(ordinal), "validator", s.ID(ordinal), "tx", hash)
	}}
}
