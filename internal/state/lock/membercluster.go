package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/textfile"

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

// maxPreviousHolders is the CRD's limit on the number of previous holders.
const maxPreviousHolders = 20

// maxEndedByLength is the maximum number of characters in PreviousHolder.By, which records who took the lock away from
// a holder, and why.
const maxEndedByLength = 1400

// memberCluster reads and writes the DeploymentLock in one of the Kubernetes clusters that the lock spans.
type memberCluster struct {
	name    string // empty if the lock has a single cluster
	clients *kube.Clients
	objects dynamic.ResourceInterface
	lock    *Lock

	mu           sync.Mutex
	lastObserved observation
}

// observation is a resourceVersion of the lock object, and when this process first read it. An unchanged
// version proves that the lock was not renewed, without comparing the clocks of two hosts.
type observation struct {
	uid         types.UID
	version     string
	firstSeenAt time.Time
}

// lockReading is the result of reading the lock in one cluster.
type lockReading struct {
	cluster      *memberCluster
	lock         *v1alpha1.DeploymentLock // nil when the object doesn't exist
	err          error                    // why the cluster did not respond
	responseTime time.Duration            // how long the read took
	unchangedFor time.Duration            // how long this process has observed the same resourceVersion

	isLeftover bool   // the other clusters show that the holder in this object has lost or released the lock
	endedAs    string // how that holder's ownership ended, if isLeftover is set
}

func newMemberCluster(name string, c *kube.Clients, l *Lock) *memberCluster {
	return &memberCluster{name: name, clients: c, lock: l, objects: c.Dynamic.Resource(v1alpha1.LockResource).Namespace(c.Namespace)}
}

// clusterSuffix returns " in cluster NAME" for a message; empty if the lock has a single cluster.
func (m *memberCluster) clusterSuffix() string {
	if m.name == "" {
		return ""
	}
	return " in cluster " + m.name
}

// read gets the lock object, and measures how long it has been unchanged.
func (m *memberCluster) read(ctx context.Context) lockReading {
	start := m.lock.clock.Now()
	object, err := m.get(ctx)
	now := m.lock.clock.Now()
	reading := lockReading{cluster: m, lock: object, err: err, responseTime: now.Sub(start)}
	if err == nil && object != nil {
		reading.unchangedFor = m.observe(object, now)
	}
	return reading
}

// observe returns how long this process has known the object's resourceVersion. now must be the time of the response,
// not of the request. The holder might have renewed the lock while the request was in flight. Counting from the
// request would make that renewal seem older than it is, and the lock would expire too early.
func (m *memberCluster) observe(object *v1alpha1.DeploymentLock, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lastObserved.uid != object.UID || m.lastObserved.version != object.ResourceVersion {
		m.lastObserved = observation{uid: object.UID, version: object.ResourceVersion, firstSeenAt: now}
	}
	return now.Sub(m.lastObserved.firstSeenAt)
}

// get returns nil without an error when the object doesn't exist.
func (m *memberCluster) get(ctx context.Context) (*v1alpha1.DeploymentLock, error) {
	ctx, cancel := context.WithTimeout(ctx, m.lock.requestTimeout())
	defer cancel()
	object, err := m.objects.Get(ctx, m.lock.name, metav1.GetOptions{})
	switch {
	case err == nil:
		return m.decodeUnique(object)
	case isObjectMissing(err):
		return nil, nil
	default:
		return nil, m.explainAPIError(err, "get")
	}
}

// put creates the object, or updates it if it has a resourceVersion. It returns API errors unwrapped.
func (m *memberCluster) put(ctx context.Context, object *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
	encoded, err := encode(object, m)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, m.lock.requestTimeout())
	defer cancel()
	if object.ResourceVersion == "" {
		encoded, err = m.objects.Create(ctx, encoded, metav1.CreateOptions{FieldManager: "rollcall"})
	} else {
		encoded, err = m.objects.Update(ctx, encoded, metav1.UpdateOptions{FieldManager: "rollcall"})
	}
	if err != nil {
		return nil, err
	}
	return m.decodeUnique(encoded)
}

// errConflict means that a write failed because another client changed the object first.
var errConflict = errors.New("the lock was modified concurrently")

// lockChange computes the object to write from the current object, which is nil if it does not exist. It returns
// nil if there is nothing to write.
type lockChange func(current *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error)

// compareAndSwap applies a change with optimistic concurrency. It returns the object as it is stored afterwards, and
// the earliest time at which the successful write could have been sent.
//
// The first attempt uses current without a read. A conflict does not end the attempts, because it need not come from
// another client: an earlier write of this process may have succeeded although its response was lost. Each retry
// therefore reads the object again, and lets applyChange decide what remains to be written.
func (m *memberCluster) compareAndSwap(
	ctx context.Context, current *v1alpha1.DeploymentLock, applyChange lockChange,
) (*v1alpha1.DeploymentLock, time.Time, error) {
	var sentAt time.Time
	var firstUnconfirmedAt time.Time // when the first write with an unknown outcome was sent
	var lastErr error                // the last API error, which is reported if ctx ends between two attempts
	isFirstAttempt := true
	waits := retry.WithMaxRetries(4, backoff.Jittered(50, retry.NewExponential(m.lock.ttl/500+time.Millisecond)))
	object, err := backoff.RetryValue(ctx, waits, func(ctx context.Context) (*v1alpha1.DeploymentLock, error) {
		if !isFirstAttempt {
			object, err := m.get(ctx)
			if err != nil {
				lastErr = err
				return nil, retryIfTransient(err)
			}
			current = object
		}
		isFirstAttempt = false
		desired, err := applyChange(current)
		if err != nil || desired == nil {
			if !firstUnconfirmedAt.IsZero() { // an earlier write whose response was lost might have made the change
				sentAt = firstUnconfirmedAt
			}
			return current, err
		}
		sentAt = m.lock.clock.Now()
		object, err := m.put(ctx, desired)
		switch {
		case err == nil:
			return object, nil
		case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), isObjectMissing(err) && desired.ResourceVersion != "":
			lastErr = fmt.Errorf("%w: %w", errConflict, m.explainAPIError(err, writeVerb(desired)))
			return nil, retry.RetryableError(lastErr)
		case !apierrors.IsTooManyRequests(err) && firstUnconfirmedAt.IsZero():
			firstUnconfirmedAt = sentAt
		}
		lastErr = m.explainAPIError(err, writeVerb(desired))
		return nil, retryIfTransient(lastErr)
	})
	switch {
	case err == nil:
		return object, sentAt, nil
	case ctx.Err() != nil && lastErr != nil:
		err = fault.New(fault.Transient, "%w: %w", lastErr, err)
	}
	return current, sentAt, err
}

func writeVerb(o *v1alpha1.DeploymentLock) string {
	if o.ResourceVersion == "" {
		return "create"
	}
	return "update"
}

// retryIfTransient marks an error as retryable if it is fault.Transient.
func retryIfTransient(err error) error {
	if fault.HasCode(err, fault.Transient) {
		return retry.RetryableError(err)
	}
	return err
}

// explainAPIError gives an API error its exit code and advice.
func (m *memberCluster) explainAPIError(err error, verb string) error {
	if err == nil || errors.Is(err, m.lock.checkDistinctClusters()) {
		return err
	}
	l, ns := m.lock, m.clients.Namespace
	switch {
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return fault.New(fault.Config, "%s lock %s%s: namespace %s is being deleted", verb, l.name, m.clusterSuffix(), ns).Wrap(err).
			WithAdvice("stop the runs in that namespace")
	case apierrors.IsNotFound(err) && !isObjectMissing(err):
		return fault.New(fault.Config, "%s lock %s%s: the DeploymentLock CRD is not installed", verb, l.name, m.clusterSuffix()).Wrap(err).
			WithAdvice("install the CRDs: %s", remedy.Kubectl("apply --server-side -k manifests/crds"))
	case apierrors.IsNotFound(err) && verb == "create":
		return fault.New(fault.Config, "create lock %s%s: %w", l.name, m.clusterSuffix(), err).
			WithAdvice("create namespace %s or set %s", ns, remedy.NamespaceSetting)
	}
	err = kube.WrapAPIError(err, verb, "deploymentlocks."+v1alpha1.GroupVersion.Group, ns, l.name)
	if m.name != "" {
		return fmt.Errorf("cluster %s: %w", m.name, err)
	}
	return err
}

// isObjectMissing distinguishes a missing object from a missing CRD. The 404 for a missing CRD has no Status
// body, which client-go reports as an unexpected server response.
func isObjectMissing(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse)
}

func decode(u *unstructured.Unstructured) (*v1alpha1.DeploymentLock, error) {
	o := new(v1alpha1.DeploymentLock)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, o); err != nil {
		return nil, fault.New(fault.Unexpected, "read lock %s: %w", u.GetName(), err)
	}
	if holder := o.Spec.Holder; holder != nil { // this text is printed, and any client may have written it
		holder.User, holder.Reason = textfile.Line(holder.User), textfile.Line(holder.Reason)
	}
	for i := range o.Status.Previous {
		previous := &o.Status.Previous[i]
		previous.User, previous.By = textfile.Line(previous.User), textfile.Line(previous.By)
	}
	return o, nil
}

func encode(object *v1alpha1.DeploymentLock, m *memberCluster) (*unstructured.Unstructured, error) {
	object.SetGroupVersionKind(v1alpha1.LockKind)
	object.Name, object.Namespace = m.lock.name, m.clients.Namespace
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return nil, fault.New(fault.Unexpected, "write lock %s: %w", object.Name, err)
	}
	return &unstructured.Unstructured{Object: content}, nil
}

// copyOrNew returns a copy of the lock to modify, or a new object if current is nil.
func copyOrNew(current *v1alpha1.DeploymentLock) *v1alpha1.DeploymentLock {
	if current == nil {
		return new(v1alpha1.DeploymentLock)
	}
	return current.DeepCopy()
}

// endHold moves the current holder to the lock's history, and leaves the lock free.
func endHold(object *v1alpha1.DeploymentLock, ending, endedBy string, at time.Time) {
	if object.Spec.Holder == nil {
		return
	}
	now := metav1.NewMicroTime(at)
	previous := v1alpha1.PreviousHolder{
		Holder: *object.Spec.Holder, Token: object.Spec.Token, AcquiredAt: object.Spec.AcquiredAt,
		EndedAt: &now, Ending: ending, By: fault.TruncateMiddle(endedBy, maxEndedByLength),
	}
	object.Status.Previous = slices.Insert(object.Status.Previous, 0, previous)
	if len(object.Status.Previous) > maxPreviousHolders {
		object.Status.Previous = object.Status.Previous[:maxPreviousHolders]
	}
	object.Spec.Holder, object.Spec.AcquiredAt, object.Spec.RenewedAt, object.Spec.Renewals = nil, nil, nil, 0
}

// isHeldBy reports whether the run with the UID holds the lock object with the token.
func isHeldBy(o *v1alpha1.DeploymentLock, uid string, token int64) bool {
	if o == nil || o.Spec.Holder == nil {
		return false
	}
	return o.Spec.Holder.Run.UID == uid && o.Spec.Token == token
}

// queryClusters calls query for all clusters concurrently, and returns the results. After each result, stopAfter may
// return a timer that ends the wait for the remaining clusters; see kube.QueryClusters.
func queryClusters[T any](
	ctx context.Context, members []*memberCluster, query func(context.Context, *memberCluster) T, stopAfter func([]T) <-chan time.Time,
) []T {
	if len(members) == 0 {
		return nil
	}
	return kube.QueryClusters(ctx, members[0].lock.ttl, members, query, stopAfter)
}

// queryClustersSkippingSlow is like queryClusters. But once stopAfter has returned a timer, it does not wait for
// clusters that have been too slow before.
func queryClustersSkippingSlow[T any](
	ctx context.Context, l *Lock, members []*memberCluster, query func(context.Context, *memberCluster) T, stopAfter func([]T) <-chan time.Time,
) []T {
	var names []string
	for _, m := range members {
		names = append(names, m.name)
	}
	queryByName := func(ctx context.Context, name string) T { return query(ctx, members[slices.Index(names, name)]) }
	return laggard.Gather(ctx, l.slowClusters, l.ttl, names, queryByName, stopAfter)
}

// waitForAllClusters is a stopAfter function for queryClusters that never ends the wait early.
func waitForAllClusters([]error) <-chan time.Time { return nil }

// expiredTimer returns a timer channel that is ready immediately.
func expiredTimer() <-chan time.Time {
	c := make(chan time.Time)
	close(c)
	return c
}

// readAll reads the lock in the given clusters. Once a majority has responded, the others get a short grace period. A
// cluster that misses the grace period gets a lockReading with an error.
func (l *Lock) readAll(ctx context.Context, members []*memberCluster) []lockReading {
	gracePeriod := min(kube.SlowClusterWait, l.requestTimeout())
	read := func(ctx context.Context, m *memberCluster) lockReading { return m.read(ctx) }
	readings := queryClustersSkippingSlow(ctx, l, members, read, func(soFar []lockReading) <-chan time.Time {
		if len(successfulReadings(soFar)) < kube.Majority(len(members)) {
			return nil
		}
		return l.clock.After(gracePeriod)
	})
	for _, m := range members {
		if !slices.ContainsFunc(readings, func(v lockReading) bool { return v.cluster == m }) {
			readings = append(readings, lockReading{cluster: m, responseTime: gracePeriod,
				err: fault.New(fault.Transient, "cluster %s: no response within %s after the majority responded", m.name, gracePeriod)})
		}
	}
	slices.SortFunc(readings, func(a, b lockReading) int { return slices.Index(members, a.cluster) - slices.Index(members, b.cluster) })
	for i := range readings {
		readings[i].endedAs, readings[i].isLeftover = l.isLeftoverHold(readings[i], readings)
	}
	l.logClusterHealth(readings)
	return readings
}

func successfulReadings(readings []lockReading) []lockReading {
	return slices.DeleteFunc(slices.Clone(readings), func(v lockReading) bool { return v.err != nil })
}

// logClusterHealth logs once when a member cluster becomes slow or unreachable, and once when it recovers.
func (l *Lock) logClusterHealth(readings []lockReading) {
	for _, reading := range readings {
		slow := reading.responseTime > l.requestTimeout()/2
		switch {
		case reading.cluster.name == "":
		case reading.err != nil && l.addIfAbsent(l.loggedUnhealthy, reading.cluster.name):
			l.log.Warn("member cluster is not responding", "cluster", reading.cluster.name, "error", reading.err)
		case reading.err == nil && slow && l.addIfAbsent(l.loggedUnhealthy, reading.cluster.name):
			l.log.Warn("member cluster is slow", "cluster", reading.cluster.name, "took", reading.responseTime.Round(time.Millisecond).String())
		case reading.err == nil && !slow && l.removeIfPresent(l.loggedUnhealthy, reading.cluster.name):
			l.log.Info("member cluster is responding again", "cluster", reading.cluster.name)
		}
	}
}
