package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sethvargo/go-retry"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/laggard"
)

// maxPrevious is the CRD's limit on the number of previous holders.
const maxPrevious = 20

// member accesses the DeploymentLock in one member cluster.
type member struct {
	name    string // empty if the lock has a single cluster
	clients *kube.Clients
	objects dynamic.ResourceInterface
	lock    *Lock

	mu   sync.Mutex
	seen observation
}

// observation is a resourceVersion of the lock object, and when this process first read it. An unchanged
// version proves that the lock was not renewed, without comparing the clocks of two hosts.
type observation struct {
	uid     types.UID
	version string
	since   time.Time
}

// view is the result of reading the lock in one cluster.
type view struct {
	m            *member
	lock         *v1alpha1.DeploymentLock // nil when the object doesn't exist
	err          error                    // why the cluster did not respond
	took         time.Duration            // the response time
	unchangedFor time.Duration            // how long this process has observed the same resourceVersion

	leftover bool   // the other clusters show that this hold has ended; see Lock.leftover
	endedAs  string // how a leftover hold ended
}

func newMember(name string, c *kube.Clients, l *Lock) *member {
	return &member{name: name, clients: c, lock: l, objects: c.Dynamic.Resource(v1alpha1.LockResource).Namespace(c.Namespace)}
}

// where returns " in cluster NAME" for a message; empty if the lock has a single cluster.
func (m *member) where() string {
	if m.name == "" {
		return ""
	}
	return " in cluster " + m.name
}

// read gets the lock object, and measures how long it has been unchanged.
func (m *member) read(ctx context.Context) view {
	start := m.lock.clock.Now()
	o, err := m.get(ctx)
	now := m.lock.clock.Now()
	v := view{m: m, lock: o, err: err, took: now.Sub(start)}
	if err == nil && o != nil {
		v.unchangedFor = m.observe(o, now)
	}
	return v
}

// observe returns how long this process has known the object's resourceVersion. now must be the time of the
// response, not of the request, so that the duration never starts before the write.
func (m *member) observe(o *v1alpha1.DeploymentLock, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.seen.uid != o.UID || m.seen.version != o.ResourceVersion {
		m.seen = observation{uid: o.UID, version: o.ResourceVersion, since: now}
	}
	return now.Sub(m.seen.since)
}

// get returns nil without an error when the object doesn't exist.
func (m *member) get(ctx context.Context) (*v1alpha1.DeploymentLock, error) {
	ctx, cancel := context.WithTimeout(ctx, m.lock.requestTimeout())
	defer cancel()
	u, err := m.objects.Get(ctx, m.lock.name, metav1.GetOptions{})
	switch {
	case err == nil:
		return m.identify(u)
	case noSuchObject(err):
		return nil, nil
	default:
		return nil, m.explain(err, "get")
	}
}

// put creates the object, or updates it if it has a resourceVersion. It returns API errors unwrapped.
func (m *member) put(ctx context.Context, o *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
	u, err := encode(o, m)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, m.lock.requestTimeout())
	defer cancel()
	if o.ResourceVersion == "" {
		u, err = m.objects.Create(ctx, u, metav1.CreateOptions{FieldManager: "rollcall"})
	} else {
		u, err = m.objects.Update(ctx, u, metav1.UpdateOptions{FieldManager: "rollcall"})
	}
	if err != nil {
		return nil, err
	}
	return m.identify(u)
}

// errConflict means that a write failed because another client changed the object first.
var errConflict = errors.New("the lock was modified concurrently")

// change computes the object to write from the current object, which is nil if it does not exist. It returns
// nil if there is nothing to write.
type change func(current *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error)

// swap applies a change by compare-and-swap. The first attempt uses current without a read. Each retry reads
// the object again, because a conflict may come from this process's own write whose response was lost. swap
// returns the resulting object, and the earliest time at which the successful write may have been sent.
func (m *member) swap(ctx context.Context, current *v1alpha1.DeploymentLock, f change) (*v1alpha1.DeploymentLock, time.Time, error) {
	var sent time.Time
	var unsure time.Time // when the first write with an unknown outcome was sent
	var last error       // survives a context that ends between two attempts
	fresh := true
	b := retry.WithMaxRetries(4, retry.WithJitterPercent(50, retry.NewExponential(m.lock.ttl/500+time.Millisecond)))
	o, err := retry.DoValue(ctx, b, func(ctx context.Context) (*v1alpha1.DeploymentLock, error) {
		if !fresh {
			o, err := m.get(ctx)
			if err != nil {
				last = err
				return nil, onlyTransient(err)
			}
			current = o
		}
		fresh = false
		want, err := f(current)
		if err != nil || want == nil {
			if !unsure.IsZero() {
				sent = unsure
			}
			return current, err
		}
		sent = m.lock.clock.Now()
		o, err := m.put(ctx, want)
		switch {
		case err == nil:
			return o, nil
		case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), noSuchObject(err) && want.ResourceVersion != "":
			last = fmt.Errorf("%w: %w", errConflict, m.explain(err, verb(want)))
			return nil, retry.RetryableError(last)
		case !apierrors.IsTooManyRequests(err) && unsure.IsZero():
			unsure = sent
		}
		last = m.explain(err, verb(want))
		return nil, onlyTransient(last)
	})
	switch {
	case err == nil:
		return o, sent, nil
	case ctx.Err() != nil && last != nil:
		err = fault.New(fault.Transient, "%w: %w", last, err)
	}
	return current, sent, err
}

func verb(o *v1alpha1.DeploymentLock) string {
	if o.ResourceVersion == "" {
		return "create"
	}
	return "update"
}

// onlyTransient marks an error as retryable if it is fault.Transient.
func onlyTransient(err error) error {
	if fault.Is(err, fault.Transient) {
		return retry.RetryableError(err)
	}
	return err
}

// explain gives an API error its exit code and advice.
func (m *member) explain(err error, verb string) error {
	if err == nil || errors.Is(err, m.lock.distinct()) {
		return err
	}
	l, ns := m.lock, m.clients.Namespace
	switch {
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.New(fault.Config, "%s lock %s%s: namespace %s is being deleted", verb, l.name, m.where(), ns).Wrap(err).
			Hint("stop the runs in that namespace")
	case apierrors.IsNotFound(err) && !noSuchObject(err):
		return fault.New(fault.Config, "%s lock %s%s: the DeploymentLock CRD is not installed", verb, l.name, m.where()).Wrap(err).
			Hint("install the CRDs: %s", remedy.Kubectl("apply --server-side -k manifests/crds"))
	case apierrors.IsNotFound(err) && verb == "create":
		return fault.New(fault.Config, "create lock %s%s: %w", l.name, m.where(), err).Hint("create namespace %s or set %s", ns, remedy.NamespaceSetting)
	}
	err = kube.Explain(err, verb, "deploymentlocks."+v1alpha1.GroupVersion.Group, ns, l.name)
	if m.name != "" {
		return fmt.Errorf("cluster %s: %w", m.name, err)
	}
	return err
}

// noSuchObject distinguishes a missing object from a missing CRD. The 404 for a missing CRD has no Status
// body, which client-go reports as an unexpected server response.
func noSuchObject(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse)
}

func decode(u *unstructured.Unstructured) (*v1alpha1.DeploymentLock, error) {
	o := new(v1alpha1.DeploymentLock)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, o); err != nil {
		return nil, fault.New(fault.Unexpected, "read lock %s: %w", u.GetName(), err)
	}
	return o, nil
}

func encode(o *v1alpha1.DeploymentLock, m *member) (*unstructured.Unstructured, error) {
	o.SetGroupVersionKind(v1alpha1.LockKind)
	o.Name, o.Namespace = m.lock.name, m.clients.Namespace
	c, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, fault.New(fault.Unexpected, "write lock %s: %w", o.Name, err)
	}
	return &unstructured.Unstructured{Object: c}, nil
}

// draft returns a copy of the lock to modify, or a new object if now is nil.
func draft(now *v1alpha1.DeploymentLock) *v1alpha1.DeploymentLock {
	if now == nil {
		return new(v1alpha1.DeploymentLock)
	}
	return now.DeepCopy()
}

// end moves the current holder to the lock's history, and leaves the lock free.
func end(o *v1alpha1.DeploymentLock, ending, by string, at time.Time) {
	if o.Spec.Holder == nil {
		return
	}
	now := metav1.NewMicroTime(at)
	p := v1alpha1.PreviousHolder{
		Holder: *o.Spec.Holder, Token: o.Spec.Token, AcquiredAt: o.Spec.AcquiredAt,
		EndedAt: &now, Ending: ending, By: clip(by, 1400),
	}
	o.Status.Previous = slices.Insert(o.Status.Previous, 0, p)
	if len(o.Status.Previous) > maxPrevious {
		o.Status.Previous = o.Status.Previous[:maxPrevious]
	}
	o.Spec.Holder, o.Spec.AcquiredAt, o.Spec.RenewedAt, o.Spec.Renewals = nil, nil, nil, 0
}

func clip(s string, n int) string {
	r := []rune(s)
	if len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return s
}

// heldBy reports whether the run with the UID holds the lock object with the token.
func heldBy(o *v1alpha1.DeploymentLock, uid string, token int64) bool {
	if o == nil || o.Spec.Holder == nil {
		return false
	}
	return o.Spec.Holder.Run.UID == uid && o.Spec.Token == token
}

// each calls ask for all member clusters concurrently. See kube.Gather for enough.
func each[T any](ctx context.Context, members []*member, ask func(context.Context, *member) T, enough func([]T) <-chan time.Time) []T {
	if len(members) == 0 {
		return nil
	}
	return kube.Gather(ctx, members[0].lock.ttl, members, ask, enough)
}

// eachPrompt is like each, but does not spend the grace period from enough on clusters that were late before.
func eachPrompt[T any](ctx context.Context, l *Lock, members []*member, ask func(context.Context, *member) T, enough func([]T) <-chan time.Time) []T {
	var names []string
	for _, m := range members {
		names = append(names, m.name)
	}
	askByName := func(ctx context.Context, name string) T { return ask(ctx, members[slices.Index(names, name)]) }
	return laggard.Gather(ctx, l.laggards, l.ttl, names, askByName, enough)
}

// expiredTimer returns a timer channel that is ready immediately.
func expiredTimer() <-chan time.Time {
	c := make(chan time.Time)
	close(c)
	return c
}

// readAll reads the lock in the given clusters. Once a majority has responded, the others get a short grace
// period. The view of a cluster that misses it has an error.
func (l *Lock) readAll(ctx context.Context, members []*member) []view {
	gracePeriod := min(kube.Straggle, l.requestTimeout())
	read := func(ctx context.Context, m *member) view { return m.read(ctx) }
	got := eachPrompt(ctx, l, members, read, func(vs []view) <-chan time.Time {
		if len(answered(vs)) < kube.Majority(len(members)) {
			return nil
		}
		return l.clock.After(gracePeriod)
	})
	for _, m := range members {
		if !slices.ContainsFunc(got, func(v view) bool { return v.m == m }) {
			got = append(got, view{m: m, took: gracePeriod,
				err: fault.New(fault.Transient, "cluster %s: no response within %s after the majority responded", m.name, gracePeriod)})
		}
	}
	slices.SortFunc(got, func(a, b view) int { return slices.Index(members, a.m) - slices.Index(members, b.m) })
	for i := range got {
		got[i].endedAs, got[i].leftover = l.leftover(got[i], got)
	}
	l.logClusterHealth(got)
	return got
}

func answered(vs []view) []view {
	return slices.DeleteFunc(slices.Clone(vs), func(v view) bool { return v.err != nil })
}

// logClusterHealth logs once when a member cluster becomes slow or unreachable, and once when it recovers.
func (l *Lock) logClusterHealth(vs []view) {
	for _, v := range vs {
		slow := v.took > l.requestTimeout()/2
		switch {
		case v.m.name == "":
		case v.err != nil && l.once(l.unhealthy, v.m.name):
			l.log.Warn("member cluster is not responding", "cluster", v.m.name, "error", v.err)
		case v.err == nil && slow && l.once(l.unhealthy, v.m.name):
			l.log.Warn("member cluster is slow", "cluster", v.m.name, "took", v.took.Round(time.Millisecond).String())
		case v.err == nil && !slow && l.forget(l.unhealthy, v.m.name):
			l.log.Info("member cluster is responding again", "cluster", v.m.name)
		}
	}
}
