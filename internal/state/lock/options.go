package lock

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/laggard"
)

// The default and the bounds of a lock's TTL. MinTTL is for tests: a ValidatorNetwork requires at least five
// seconds.
const (
	DefaultTTL = 180 * time.Second
	MinTTL     = time.Second
	MaxTTL     = time.Hour
)

// Options configure a Lock.
type Options struct {
	// Clients of the only cluster. Exactly one of Clients and Members is set.
	Clients *kube.Clients
	// Members maps cluster names to clients, for a lock that spans several Kubernetes clusters. It can include clusters
	// that are not in Names, because a cluster that leaves the list must be reached one last time.
	Members map[string]*kube.Clients
	// Names lists the clusters that the lock spans now (the member clusters). It defaults to all keys of Members.
	Names []string
	// Generation is the version of Names, and must increase when the list changes. With Members, it is at
	// least 1.
	Generation int64
	// SlowClusters are the clusters that have been slow, and are not waited for once a majority has responded. It may
	// be nil.
	SlowClusters *laggard.Set

	// Name of the DeploymentLock, in the namespace of each cluster's clients.
	Name string
	// TTL is how long a run keeps the lock without a renewal, in whole seconds. It defaults to DefaultTTL.
	TTL time.Duration
	// Holder describes this run: the Workflow, Job or Pod that takes the lock. Run.UID identifies it.
	Holder v1alpha1.Holder
	// HighestKnownToken returns the highest fencing token in the ValidatorNetwork, so that tokens do not restart at 1
	// after the DeploymentLock was deleted. It is called once for each new acquisition. May be nil.
	HighestKnownToken func(context.Context) (int64, error)

	// Logger receives waits, takeovers and cluster failures. Nil discards them.
	Logger *slog.Logger
	// Clock measures durations, and must be monotonic. It defaults to the real clock.
	Clock clock.Clock
	// WallClock returns the time for informational timestamps. It defaults to time.Now.
	WallClock func() time.Time
}

// Lock is one run's client for a network's DeploymentLock. It is safe for concurrent use.
type Lock struct {
	name              string
	members           []*memberCluster // the current member clusters, sorted by name
	formerMembers     []*memberCluster // clusters that have clients, but are not in the member list
	memberNames       []string         // the names of the member clusters; empty for a single cluster
	generation        int64            // the version of the member list; see Options.Generation
	ttl               time.Duration
	holder            v1alpha1.Holder
	highestKnownToken func(context.Context) (int64, error)
	log               *slog.Logger
	clock             clock.Clock
	wallClock         func() time.Time
	slowClusters      *laggard.Set

	mu                   sync.Mutex
	loggedLookupFailures map[string]bool      // kinds and namespaces of runs for which a failed lookup was already logged
	loggedUnhealthy      map[string]bool      // clusters that were already logged as slow or unreachable
	clusterByObjectUID   map[types.UID]string // the name of the cluster that returned each lock object
	duplicateClusterErr  error                // set once two member names have turned out to be the same cluster
}

// New validates the options. It makes no request. Errors are fault.Config.
func New(options Options) (*Lock, error) {
	l := &Lock{
		name: options.Name, ttl: options.TTL, holder: options.Holder, highestKnownToken: options.HighestKnownToken,
		log: options.Logger, clock: options.Clock, wallClock: options.WallClock,
		loggedLookupFailures: map[string]bool{}, loggedUnhealthy: map[string]bool{}, clusterByObjectUID: map[types.UID]string{},
		slowClusters: cmp.Or(options.SlowClusters, &laggard.Set{}),
	}
	if l.ttl == 0 {
		l.ttl = DefaultTTL
	}
	if l.log == nil {
		l.log = slog.New(slog.DiscardHandler)
	}
	l.log = l.log.With("lock", options.Name)
	if l.clock == nil {
		l.clock = clock.RealClock{}
	}
	if l.wallClock == nil {
		l.wallClock = time.Now
	}
	switch {
	case options.Name == "":
		return nil, fault.New(fault.Config, "configure lock: the name is empty")
	case l.ttl < MinTTL || l.ttl > MaxTTL || l.ttl%time.Second != 0:
		return nil, fault.New(fault.Config, "configure lock %s: TTL %s is not a whole number of seconds from %s to %s", options.Name, l.ttl, MinTTL, MaxTTL)
	case (options.Clients == nil) == (len(options.Members) == 0):
		return nil, fault.New(fault.Config, "configure lock %s: specify either a single cluster or member clusters", options.Name)
	}
	if options.Clients != nil {
		l.members = []*memberCluster{newMemberCluster("", options.Clients, l)}
		return l, nil
	}
	return l, l.setMembers(options)
}

func (l *Lock) setMembers(options Options) error {
	l.generation = max(options.Generation, 1)
	l.memberNames = slices.Sorted(slices.Values(options.Names))
	if len(l.memberNames) == 0 {
		for name := range options.Members {
			l.memberNames = append(l.memberNames, name)
		}
		slices.Sort(l.memberNames)
	}
	if len(slices.Compact(slices.Clone(l.memberNames))) != len(l.memberNames) {
		return fault.New(fault.Config, "configure lock %s: a member cluster is listed twice in %s", l.name, strings.Join(l.memberNames, ", "))
	}
	for _, name := range l.memberNames {
		clients, ok := options.Members[name]
		if !ok {
			return fault.New(fault.Config, "configure lock %s: no credentials for member cluster %q", l.name, name).
				WithAdvice("add a context with that name to the member clusters' kubeconfig")
		}
		l.members = append(l.members, newMemberCluster(name, clients, l))
	}
	for name, clients := range options.Members {
		if !slices.Contains(l.memberNames, name) {
			l.formerMembers = append(l.formerMembers, newMemberCluster(name, clients, l))
		}
	}
	slices.SortFunc(l.formerMembers, func(a, b *memberCluster) int { return strings.Compare(a.name, b.name) })
	return nil
}

func (l *Lock) quorum() int { return kube.Majority(len(l.members)) }

// renewalInterval is how long a holder waits between renewals.
func (l *Lock) renewalInterval() time.Duration { return l.ttl / 3 }

// trustPeriod is how long a holder relies on the lock without a renewal. It leaves a third of the TTL between the
// time when the holder stops and the time when other runs may take over.
func (l *Lock) trustPeriod() time.Duration { return l.ttl * 2 / 3 }

// requestTimeout bounds one API request, so that two renewals can time out and a third can still start before
// trustPeriod ends.
func (l *Lock) requestTimeout() time.Duration { return min(kube.RequestTimeout, l.ttl/8) }

// pollInterval returns the interval at which a waiting run checks the lock. The watch on the lock is not enough,
// because it does not report that the holder's run has ended.
func (l *Lock) pollInterval() time.Duration { return jitter(min(1500*time.Millisecond, l.ttl/4)) }

// jitter returns d changed by up to a fifth, so that waiters spread out.
func jitter(d time.Duration) time.Duration {
	if d < 5 { // nanoseconds; rand.N panics if its argument is 0
		return d
	}
	return d - d/5 + rand.N(d*2/5)
}

// ID identifies one acquisition of a lock by the lock's name and the fencing token, for example "demo-7".
func ID(name string, token int64) string { return fmt.Sprintf("%s-%d", name, token) }

// parseID returns the token of an ID of this lock.
func (l *Lock) parseID(id string) (int64, error) {
	digits, ok := strings.CutPrefix(id, l.name+"-")
	token, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil || token < 1 {
		return 0, fault.New(fault.Config, "parse lock ID %q: not an ID of lock %s", id, l.name).
			WithAdvice("use the ID that %s prints, such as %s", remedy.Lock(), ID(l.name, 7))
	}
	return token, nil
}

// addIfAbsent adds key to set, and reports whether it was absent.
func (l *Lock) addIfAbsent(set map[string]bool, key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if set[key] {
		return false
	}
	set[key] = true
	return true
}

// removeIfPresent removes key from set, and reports whether it was present.
func (l *Lock) removeIfPresent(set map[string]bool, key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	wasPresent := set[key]
	delete(set, key)
	return wasPresent
}
