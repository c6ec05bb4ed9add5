package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sethvargo/go-retry"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Hold is this run's ownership of the lock, from its acquisition to its release or loss. A run is the Workflow, Job or
// Pod that carries out an operation. If the lock spans several Kubernetes clusters (the member clusters), the run holds
// it while a majority of them confirm that. A Hold is safe for concurrent use.
type Held struct {
	l     *Lock
	token int64
	base  time.Time // when this process learned that the run holds the lock

	// renewing admits one round of renewals at a time. It is a channel because it is held across
	// requests, and virtual time (testing/synctest) stops while a goroutine waits for a mutex.
	renewing chan struct{}
	clusters map[*member]*clusterState

	mu       sync.Mutex
	lost     error // why the hold has ended; nil while it lasts
	released bool
}

// clusterState is the state of a hold in one member cluster.
type clusterState struct {
	writing chan struct{} // serializes writes; a channel for the same reason as Hold.renewing

	mu   sync.Mutex
	lock *v1alpha1.DeploymentLock // as last read from or written to this cluster
	sent time.Time                // when the last renewal that succeeded was sent; zero if unknown
}

// cachedOrRead returns the cached lock object, or reads it from the cluster if none is cached.
func (s *clusterState) last(ctx context.Context, m *member) (*v1alpha1.DeploymentLock, error) {
	s.mu.Lock()
	cached := s.lock
	s.mu.Unlock()
	if cached != nil {
		return cached, nil
	}
	return m.get(ctx)
}

func (l *Lock) holding(token int64) *Held {
	h := &Held{l: l, token: token, base: l.clock.Now(), renewing: make(chan struct{}, 1), clusters: map[*member]*clusterState{}}
	for _, m := range l.members {
		h.clusters[m] = &clusterState{writing: make(chan struct{}, 1)}
	}
	return h
}

// Token returns the fencing token, which accompanies every change that the run makes.
func (h *Held) Token() int64 { return h.token }

// ID identifies the hold in messages and for force-unlock, for example "demo-7".
func (h *Held) ID() string { return ID(h.l.name, h.token) }

// holdCheck is one cluster's response to whether this run holds the lock.
type answer struct {
	ours bool
	lock *v1alpha1.DeploymentLock // the current object, unless this run holds it; nil if it was deleted
	err  error                    // why the cluster did not respond
}

// errNotOurs aborts a write to a lock object that this run does not hold.
var errNotOurs = errors.New("not held by this run")

// requireMajority combines the results of the clusters. It returns nil if a majority confirms the hold, fault.LockLost
// if no majority is possible, and fault.Transient if the result depends on clusters that did not respond.
func (h *Held) majority(checks []answer) error {
	clusterCount, quorum := len(h.l.members), h.l.quorum()
	confirming, denying := 0, 0
	var newestLock *v1alpha1.DeploymentLock
	var errs []error
	for _, check := range checks {
		switch {
		case check.ours:
			confirming++
		case check.err != nil:
			errs = append(errs, check.err)
		default:
			denying++
			if check.lock != nil && (newestLock == nil || check.lock.Spec.Token > newestLock.Spec.Token) {
				newestLock = check.lock
			}
		}
	}
	switch {
	case confirming >= quorum:
		return nil
	case denying > clusterCount-quorum:
		return h.lostTo(newestLock)
	default:
		errs = append(errs, fmt.Errorf("%d of %d clusters confirm the lock, %d are required", confirming, clusterCount, quorum))
		return fault.New(fault.Transient, "verify lock %s: %w", h.ID(), errors.Join(errs...))
	}
}

// stopIfDecided tells queryClusters when to stop waiting. It returns an expired timer once the remaining clusters
// cannot change the outcome, and nil before that.
func (h *Held) decided(checks []answer) <-chan time.Time {
	confirming, denying := 0, 0
	for _, check := range checks {
		if check.ours {
			confirming++
		} else if check.err == nil {
			denying++
		}
	}
	if confirming >= h.l.quorum() || denying > len(h.l.members)-h.l.quorum() {
		return expiredTimer()
	}
	return nil
}

// rememberLoss stores the first fault.LockLost error, and returns it in place of later losses.
func (h *Held) rememberLoss(err error) error {
	if !fault.Is(err, fault.LockLost) {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost == nil {
		h.lost = err
	}
	return h.lost
}

// endState returns the error that explains why the hold has ended, or nil, and whether this run has released the lock.
func (h *Held) ended() (err error, released bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lost, h.released
}

// lastRenewalTime returns the start of the hold's TTL: the latest time by which a successful renewal had been sent to
// a majority of the clusters. No other run can have started to count the TTL earlier. It is zero if unknown.
func (h *Held) renewed() time.Time {
	var sentTimes []time.Time
	for _, state := range h.clusters {
		state.mu.Lock()
		sentTimes = append(sentTimes, state.sent)
		state.mu.Unlock()
	}
	slices.SortFunc(sentTimes, func(a, b time.Time) int { return b.Compare(a) })
	return sentTimes[h.l.quorum()-1]
}

// Deadline returns when this process stops relying on the hold unless it is renewed, on the monotonic clock.
func (h *Held) Deadline() time.Time {
	if renewedAt := h.renewed(); !renewedAt.IsZero() {
		return renewedAt.Add(h.l.grace())
	}
	return h.base.Add(h.l.grace())
}

// Check verifies that this run still holds the lock. It reads a majority of the clusters, or renews the lock
// if a renewal is due. Call it immediately before every change whose receiver cannot check the fencing token.
//
// Transient API errors are retried until Deadline; there is at least one attempt. The error is fault.LockLost
// with the new holder and the reason, or the context's error.
func (h *Held) Check(ctx context.Context) error {
	if err, _ := h.ended(); err != nil {
		return err
	}
	deadline := h.Deadline()
	err := retry.Do(ctx, h.l.retries(), func(ctx context.Context) error {
		err := h.prove(ctx)
		if fault.Is(err, fault.Transient) && h.l.clock.Now().Before(deadline) {
			return retry.RetryableError(err)
		}
		return err
	})
	switch {
	case err == nil, fault.Is(err, fault.LockLost):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("verify lock %s: %w", h.ID(), context.Cause(ctx))
	default:
		return h.rememberLoss(h.unverifiedLoss(err))
	}
}

// ExplainError returns the real cause of a step's error. If err occurs after Deadline and the lock is in fact lost, the
// result is that loss; otherwise it is err. When a suspended process resumes, its requests and waits time out before
// KeepRenewed detects the loss, and those timeouts would hide the cause.
func (h *Held) Attribute(ctx context.Context, err error) error {
	_, released := h.ended()
	if released || err == nil {
		return err
	}
	if fault.Is(err, fault.LockLost) || h.l.clock.Now().Before(h.Deadline()) {
		return err
	}
	if lost := h.Check(ctx); fault.Is(lost, fault.LockLost) {
		return lost
	}
	return err
}

// unverifiedHoldError returns the error for a hold that could not be verified in time, although no new holder is
// known.
func (h *Held) unverifiedLoss(err error) error {
	return fault.New(fault.LockLost, "lock %s could not be verified or renewed for %s, so another run may hold it", h.ID(), formatDuration(h.l.grace())).
		Wrap(err).
		Hint("%s; completed work is not repeated", remedy.CommandAgain)
}

// retryBackoff returns the backoff after transient API errors. It lasts for at most one TTL; callers may stop
// earlier.
func (l *Lock) retries() retry.Backoff {
	maxDelay := min(time.Second, l.ttl/30)
	return retry.WithMaxDuration(l.ttl, retry.WithJitterPercent(30, retry.WithCappedDuration(maxDelay, retry.NewFibonacci(maxDelay/8+1))))
}

// verifyOnce makes one attempt to confirm the hold: a renewal if one is due, and otherwise a read of the clusters.
func (h *Held) prove(ctx context.Context) error {
	if renewedAt := h.renewed(); renewedAt.IsZero() || h.l.clock.Since(renewedAt) >= h.l.renewal() {
		return h.renew(ctx)
	}
	return h.rememberLoss(h.majority(each(ctx, h.l.members, func(ctx context.Context, cluster *member) answer {
		reading := cluster.read(ctx)
		if reading.err != nil {
			return answer{err: reading.err}
		}
		return answer{ours: heldBy(reading.lock, h.l.holder.Run.UID, h.token), lock: reading.lock}
	}, h.decided)))
}

// renew writes a renewal to all clusters concurrently, and returns as soon as the responses decide the
// outcome.
func (h *Held) renew(ctx context.Context) error {
	h.renewing <- struct{}{}
	defer func() { <-h.renewing }()
	if err, _ := h.ended(); err != nil {
		return err
	}
	mayJoin := !h.renewed().IsZero()
	return h.rememberLoss(h.majority(each(ctx, h.l.members, func(ctx context.Context, cluster *member) answer {
		return h.renewIn(ctx, cluster, mayJoin)
	}, h.decided)))
}

// renewInCluster renews the lock in one cluster. If mayJoin is true, it also takes the lock in a cluster that does not
// record this hold, because the cluster was unreachable or its object was deleted.
func (h *Held) renewIn(ctx context.Context, cluster *member, mayJoin bool) answer {
	state := h.clusters[cluster]
	select {
	case state.writing <- struct{}{}:
	default:
		return answer{err: fault.New(fault.Transient, "cluster %s: the previous renewal is still pending", cluster.name)}
	}
	defer func() { <-state.writing }()
	current, err := state.last(ctx, cluster)
	if err != nil {
		return answer{err: err}
	}
	result, sentAt, err := cluster.swap(ctx, current, func(latest *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		return h.renewal(latest, mayJoin && len(h.l.members) > 1)
	})
	state.mu.Lock()
	defer state.mu.Unlock()
	switch {
	case err == nil:
		state.lock, state.sent = result, sentAt
		return answer{ours: true}
	case errors.Is(err, errNotOurs):
		state.lock, state.sent = nil, time.Time{}
		return answer{lock: result}
	default:
		state.lock = nil
		return answer{err: err}
	}
}

// renewedObject returns the object to write for a renewal, or errNotOurs.
func (h *Held) renewal(current *v1alpha1.DeploymentLock, mayJoin bool) (*v1alpha1.DeploymentLock, error) {
	l := h.l
	if _, released := h.ended(); released {
		return nil, errNotOurs
	}
	switch {
	case heldBy(current, l.holder.Run.UID, h.token):
		updated := current.DeepCopy()
		holder, renewedAt := l.holder, metav1.NewMicroTime(l.wall())
		updated.Spec.Holder, updated.Spec.RenewedAt, updated.Spec.TTLSeconds = &holder, &renewedAt, int32(l.ttl/time.Second)
		updated.Spec.Renewals++
		if updated.Spec.FoundingGeneration == l.generation { // the new list of clusters is in effect; see Lock.acquireWithToken
			updated.Spec.Generation, updated.Spec.Members, updated.Spec.FoundingGeneration = l.generation, l.names, 0
		}
		return updated, nil
	case mayJoin && current == nil:
		updated := new(v1alpha1.DeploymentLock)
		l.write(updated, h.token)
		return updated, nil
	case mayJoin && h.canJoin(current):
		updated := current.DeepCopy()
		l.write(updated, h.token)
		return updated, nil
	}
	return nil, errNotOurs
}

// canJoin reports whether a cluster's lock is free, and has an older token and no newer member list than this hold.
func (h *Held) canJoin(current *v1alpha1.DeploymentLock) bool {
	generation := max(current.Spec.Generation, current.Spec.FoundingGeneration)
	return current.Spec.Holder == nil && current.Spec.Token < h.token && generation <= h.l.generation
}

// KeepRenewed renews the lock in the background until stop is called or ctx ends. If the lock is lost, the returned
// context is cancelled with a fault.LockLost cause. That happens at the first renewal that detects the loss,
// or at Deadline if no renewal has succeeded. stop ends the renewals, but does not release the lock.
func (h *Held) Keep(ctx context.Context) (lockedCtx context.Context, stop func()) {
	lockedCtx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := h.keep(lockedCtx); err != nil {
			cancel(err)
		}
	}()
	return lockedCtx, func() {
		cancel(context.Canceled)
		<-done
	}
}

// renewUntilLost renews the lock until it is lost, and returns that error. It returns nil if ctx ends or the lock is
// released.
func (h *Held) keep(ctx context.Context) error {
	failing := false
	var lastAttemptAt time.Time
	for {
		pause := time.Duration(0)
		if renewedAt := h.renewed(); !renewedAt.IsZero() {
			pause = h.l.renewal() - h.l.clock.Since(renewedAt)
		}
		if failing { // the duration of the failed attempt counts toward the pause
			pause = jitter(min(2*time.Second, h.l.ttl/30)) - h.l.clock.Since(lastAttemptAt)
		}
		if !h.pause(ctx, pause) {
			return nil
		}
		lastAttemptAt = h.l.clock.Now()
		err := h.renewBefore(ctx, h.Deadline())
		_, released := h.ended()
		switch {
		case released || ctx.Err() != nil:
			return nil //nolint:nilerr // the lock is no longer needed, so a failed renewal is irrelevant
		case err == nil:
			if failing {
				h.l.log.Info("lock renewal recovered", "id", h.ID())
			}
			failing = false
		case fault.Is(err, fault.LockLost):
			return err
		case !h.l.clock.Now().Before(h.Deadline()):
			return h.rememberLoss(h.unverifiedLoss(err))
		default:
			if !failing {
				h.l.log.Warn("lock renewal failed, retrying", "id", h.ID(), "error", err, "left", formatDuration(h.Deadline().Sub(h.l.clock.Now())))
			}
			failing = true
		}
	}
}

// renewBefore renews the lock with a deadline. A process that was suspended past the deadline still gets the time for
// one request, because it is possible that no other run has taken the lock in the meantime.
func (h *Held) renewBefore(ctx context.Context, deadline time.Time) error {
	left := deadline.Sub(h.l.clock.Now())
	if left <= 0 {
		left = h.l.requestTimeout()
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	return h.renew(ctx)
}

// sleep waits for d. It returns false if ctx ends first.
func (h *Held) pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := h.l.clock.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C():
		return true
	}
}

// Release frees the lock and adds the hold to its history. A repeated call does nothing. If the lock no longer
// belongs to this hold, Release leaves it and returns fault.LockLost. Transient API errors are retried for a
// sixth of the TTL. A cluster that does not respond stays locked until the run ends or the TTL expires.
func (h *Held) Release(ctx context.Context) error {
	h.renewing <- struct{}{} // a renewal must not mistake the release for a loss
	defer func() { <-h.renewing }()
	if _, released := h.ended(); released {
		return nil
	}
	err := retry.Do(ctx, retry.WithMaxDuration(h.l.ttl/6, h.l.retries()), func(ctx context.Context) error {
		return onlyTransient(h.releaseOnce(ctx))
	})
	if err != nil {
		return fmt.Errorf("release lock %s: %w", h.ID(), err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.released = true
	if h.lost == nil {
		h.lost = fault.New(fault.LockLost, "lock %s was already released by this run", h.ID())
	}
	return nil
}

func (h *Held) releaseOnce(ctx context.Context) error {
	gracePeriod := min(time.Second, h.l.requestTimeout())
	checks := eachPrompt(ctx, h.l, h.l.members, h.releaseIn, func(checks []answer) <-chan time.Time {
		if h.decided(checks) == nil {
			return nil
		}
		return h.l.clock.After(gracePeriod)
	})
	if err := h.majority(checks); err != nil {
		return err
	}
	for _, check := range checks {
		if check.err != nil {
			h.l.log.Warn("failed to release the lock in a member cluster, where it remains until its TTL expires", "id", h.ID(), "error", check.err)
		}
	}
	return nil
}

// releaseInCluster frees the lock in one cluster. In the result, heldByThisRun means that this run has released the
// lock there.
func (h *Held) releaseIn(ctx context.Context, cluster *member) answer {
	state := h.clusters[cluster]
	state.writing <- struct{}{} // a slow renewal must not be written after the release
	defer func() { <-state.writing }()
	current, err := state.last(ctx, cluster)
	if err != nil {
		return answer{err: err}
	}
	o, _, err := cluster.swap(ctx, current, func(latest *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		if !heldBy(latest, h.l.holder.Run.UID, h.token) {
			return nil, errNotOurs
		}
		o := latest.DeepCopy()
		end(o, endReleased, "", h.l.wall())
		return o, nil
	})
	switch {
	case err == nil:
		return answer{ours: true}
	case errors.Is(err, errNotOurs):
		ownEntry := h.historyEntry(o)
		return answer{ours: ownEntry != nil && ownEntry.Ending == endReleased, lock: o}
	default:
		return answer{err: err}
	}
}

// historyEntry returns this hold's entry in the lock's history; nil if there is none.
func (h *Held) historyEntry(o *v1alpha1.DeploymentLock) *v1alpha1.PreviousHolder {
	if o == nil {
		return nil
	}
	for i, p := range o.Status.Previous {
		if p.Token == h.token && p.Run.UID == h.l.holder.Run.UID {
			return &o.Status.Previous[i]
		}
	}
	return nil
}
