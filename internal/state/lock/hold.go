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
	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Hold is this run's ownership of the lock, from its acquisition to its release or loss. If the lock spans several
// Kubernetes clusters (the member clusters), the run holds it while a majority of them confirm that. A Hold is safe for
// concurrent use.
type Hold struct {
	lock       *Lock
	token      int64
	knownSince time.Time // when this process learned that the run holds the lock

	// renewing is a semaphore that allows one renewal or release at a time. It is not a mutex, because it stays locked
	// during API requests, and the fake clock of tests (testing/synctest) does not advance while a goroutine waits for
	// a mutex.
	renewing chan struct{}
	clusters map[*memberCluster]*clusterState

	mu       sync.Mutex
	lossErr  error // why the hold has ended; nil while it lasts
	released bool
}

// clusterState is the state of a hold in one member cluster.
type clusterState struct {
	writing chan struct{} // serializes writes; a channel for the same reason as Hold.renewing

	mu            sync.Mutex
	lock          *v1alpha1.DeploymentLock // as last read from or written to this cluster
	renewalSentAt time.Time                // when the last renewal that succeeded was sent; zero if unknown
}

// cachedOrRead returns the cached lock object, or reads it from the cluster if none is cached.
func (s *clusterState) cachedOrRead(ctx context.Context, m *memberCluster) (*v1alpha1.DeploymentLock, error) {
	s.mu.Lock()
	cached := s.lock
	s.mu.Unlock()
	if cached != nil {
		return cached, nil
	}
	return m.get(ctx)
}

func (l *Lock) newHold(token int64) *Hold {
	h := &Hold{lock: l, token: token, knownSince: l.clock.Now(), renewing: make(chan struct{}, 1), clusters: map[*memberCluster]*clusterState{}}
	for _, m := range l.members {
		h.clusters[m] = &clusterState{writing: make(chan struct{}, 1)}
	}
	return h
}

// Token returns the fencing token, which accompanies every change that the run makes.
func (h *Hold) Token() int64 { return h.token }

// ID identifies the hold in messages and for force-unlock, for example "demo-7".
func (h *Hold) ID() string { return ID(h.lock.name, h.token) }

// holdCheck is one cluster's response to whether this run holds the lock.
type holdCheck struct {
	heldByThisRun bool
	lock          *v1alpha1.DeploymentLock // the cluster's lock object, used only if heldByThisRun is false; nil if it was deleted
	err           error                    // why the cluster did not respond
}

// errNotOurs aborts a write to a lock object that this run does not hold.
var errNotOurs = errors.New("not held by this run")

// requireMajority combines the results of the clusters. It returns nil if a majority confirms the hold, fault.LockLost
// if no majority is possible, and fault.Transient if the result depends on clusters that did not respond.
func (h *Hold) requireMajority(checks []holdCheck) error {
	clusterCount, quorum := len(h.lock.members), h.lock.quorum()
	confirming, denying := 0, 0
	var newestLock *v1alpha1.DeploymentLock
	var errs []error
	for _, check := range checks {
		switch {
		case check.heldByThisRun:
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
		return h.lockLostError(newestLock)
	default:
		errs = append(errs, fmt.Errorf("%d of %d clusters confirm the lock, %d are required", confirming, clusterCount, quorum))
		return fault.New(fault.Transient, "verify lock %s: %w", h.ID(), errors.Join(errs...))
	}
}

// stopIfDecided tells queryClusters when to stop waiting. It returns an expired timer once the remaining clusters
// cannot change the outcome, and nil before that.
func (h *Hold) stopIfDecided(checks []holdCheck) <-chan time.Time {
	confirming, denying := 0, 0
	for _, check := range checks {
		if check.heldByThisRun {
			confirming++
		} else if check.err == nil {
			denying++
		}
	}
	if confirming >= h.lock.quorum() || denying > len(h.lock.members)-h.lock.quorum() {
		return expiredTimer()
	}
	return nil
}

// rememberLoss stores the first fault.LockLost error, and returns that error in place of any later fault.LockLost
// error. Other errors are returned unchanged.
func (h *Hold) rememberLoss(err error) error {
	if !fault.HasCode(err, fault.LockLost) {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lossErr == nil {
		h.lossErr = err
	}
	return h.lossErr
}

// endState returns the error that explains why the hold has ended, or nil, and whether this run has released the lock.
func (h *Hold) endState() (err error, released bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lossErr, h.released
}

// lastRenewalTime returns when the hold's TTL started; zero if that is unknown. That is the latest time T such that a
// majority of the clusters have accepted a renewal that was sent at T or later. For example, if the last renewals
// that three clusters accepted were sent at 10:00, 10:01 and 10:02, T is 10:01. Another run starts to count the TTL
// only when it reads a renewal, so it cannot have started before T in a majority.
func (h *Hold) lastRenewalTime() time.Time {
	var sentTimes []time.Time
	for _, state := range h.clusters {
		state.mu.Lock()
		sentTimes = append(sentTimes, state.renewalSentAt)
		state.mu.Unlock()
	}
	slices.SortFunc(sentTimes, func(a, b time.Time) int { return b.Compare(a) })
	return sentTimes[h.lock.quorum()-1]
}

// Deadline returns when this process stops relying on the hold unless it is renewed, on the monotonic clock.
func (h *Hold) Deadline() time.Time {
	if renewedAt := h.lastRenewalTime(); !renewedAt.IsZero() {
		return renewedAt.Add(h.lock.trustPeriod())
	}
	return h.knownSince.Add(h.lock.trustPeriod())
}

// Check verifies that this run still holds the lock. It reads a majority of the clusters, or renews the lock
// if a renewal is due. Call it immediately before every change whose receiver cannot check the fencing token.
//
// Transient API errors are retried until Deadline; there is at least one attempt. The error is fault.LockLost
// with the new holder and the reason, or the context's error.
func (h *Hold) Check(ctx context.Context) error {
	if err, _ := h.endState(); err != nil {
		return err
	}
	deadline := h.Deadline()
	err := backoff.Retry(ctx, h.lock.retryBackoff(), func(ctx context.Context) error {
		err := h.verifyOnce(ctx)
		if fault.HasCode(err, fault.Transient) && h.lock.clock.Now().Before(deadline) {
			return retry.RetryableError(err)
		}
		return err
	})
	switch {
	case err == nil, fault.HasCode(err, fault.LockLost):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("verify lock %s: %w", h.ID(), context.Cause(ctx))
	default:
		return h.rememberLoss(h.unverifiedHoldError(err))
	}
}

// ExplainError returns the real cause of err, the error with which the lock's holder has failed.
//
// Suppose that this process is suspended past Deadline, and another run takes the lock. When the process resumes, its
// requests and waits time out before KeepRenewed detects the loss. The user would see only a timeout. So after
// Deadline, ExplainError checks the lock, and returns the fault.LockLost error if the lock is lost. In all other
// cases it returns err.
func (h *Hold) ExplainError(ctx context.Context, err error) error {
	_, released := h.endState()
	if released || err == nil {
		return err
	}
	if fault.HasCode(err, fault.LockLost) || h.lock.clock.Now().Before(h.Deadline()) {
		return err
	}
	if lost := h.Check(ctx); fault.HasCode(lost, fault.LockLost) {
		return lost
	}
	return err
}

// unverifiedHoldError returns the error for a hold that could not be verified in time, although no new holder is
// known.
func (h *Hold) unverifiedHoldError(err error) error {
	return fault.New(fault.LockLost, "lock %s could not be verified or renewed for %s, so another run may hold it",
		h.ID(), formatDuration(h.lock.trustPeriod())).
		Wrap(err).
		WithAdvice("%s; completed work is not repeated", remedy.RunCommandAgain)
}

// retryBackoff returns the backoff after transient API errors. It lasts for at most one TTL; callers may stop
// earlier.
func (l *Lock) retryBackoff() retry.Backoff {
	maxDelay := min(time.Second, l.ttl/30)
	growing := retry.WithCappedDuration(maxDelay, retry.NewFibonacci(maxDelay/8+1))
	withoutRepeat := func(attempt uint64) (time.Duration, bool) { return growing(attempt + 1) } // the sequence starts with 1, 1
	return backoff.Within(l.ttl, backoff.Jittered(30, withoutRepeat))
}

// verifyOnce makes one attempt to confirm the hold: a renewal if one is due, and otherwise a read of the clusters.
func (h *Hold) verifyOnce(ctx context.Context) error {
	if renewedAt := h.lastRenewalTime(); renewedAt.IsZero() || h.lock.clock.Since(renewedAt) >= h.lock.renewalInterval() {
		return h.renew(ctx)
	}
	return h.rememberLoss(h.requireMajority(queryClusters(ctx, h.lock.members, func(ctx context.Context, cluster *memberCluster) holdCheck {
		reading := cluster.read(ctx)
		if reading.err != nil {
			return holdCheck{err: reading.err}
		}
		return holdCheck{heldByThisRun: isHeldBy(reading.lock, h.lock.holder.Run.UID, h.token), lock: reading.lock}
	}, h.stopIfDecided)))
}

// renew writes a renewal to all clusters concurrently, and returns as soon as the responses decide the
// outcome.
func (h *Hold) renew(ctx context.Context) error {
	h.renewing <- struct{}{}
	defer func() { <-h.renewing }()
	if err, _ := h.endState(); err != nil {
		return err
	}
	// The hold is extended to further clusters only after this process has written it to a majority.
	takeIfFree := !h.lastRenewalTime().IsZero()
	return h.rememberLoss(h.requireMajority(queryClusters(ctx, h.lock.members, func(ctx context.Context, cluster *memberCluster) holdCheck {
		return h.renewInCluster(ctx, cluster, takeIfFree)
	}, h.stopIfDecided)))
}

// renewInCluster renews the lock in one cluster. If takeIfFree is true, it also takes a free lock in a cluster that
// does not record this hold. That happens if the cluster was unreachable during the acquisition, or if its lock object
// was deleted.
func (h *Hold) renewInCluster(ctx context.Context, cluster *memberCluster, takeIfFree bool) holdCheck {
	state := h.clusters[cluster]
	select {
	case state.writing <- struct{}{}:
	default:
		return holdCheck{err: fault.New(fault.Transient, "cluster %s: the previous renewal is still pending", cluster.name)}
	}
	defer func() { <-state.writing }()
	current, err := state.cachedOrRead(ctx, cluster)
	if err != nil {
		return holdCheck{err: err}
	}
	result, sentAt, err := cluster.compareAndSwap(ctx, current, func(latest *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		return h.renewedObject(latest, takeIfFree && len(h.lock.members) > 1)
	})
	state.mu.Lock()
	defer state.mu.Unlock()
	switch {
	case err == nil:
		state.lock, state.renewalSentAt = result, sentAt
		return holdCheck{heldByThisRun: true}
	case errors.Is(err, errNotOurs):
		state.lock, state.renewalSentAt = nil, time.Time{}
		return holdCheck{lock: result}
	default:
		state.lock = nil
		return holdCheck{err: err}
	}
}

// renewedObject returns the object to write for a renewal, or errNotOurs.
func (h *Hold) renewedObject(current *v1alpha1.DeploymentLock, takeIfFree bool) (*v1alpha1.DeploymentLock, error) {
	l := h.lock
	if _, released := h.endState(); released {
		return nil, errNotOurs
	}
	switch {
	case isHeldBy(current, l.holder.Run.UID, h.token):
		updated := current.DeepCopy()
		holder, renewedAt := l.holder, metav1.NewMicroTime(l.wallClock())
		updated.Spec.Holder, updated.Spec.RenewedAt, updated.Spec.TTLSeconds = &holder, &renewedAt, int32(l.ttl/time.Second)
		updated.Spec.Renewals++
		// If this run has acquired the lock with a new list of member clusters, its first renewal puts that list into
		// effect; see Lock.acquireWithToken.
		if updated.Spec.FoundingGeneration == l.generation {
			updated.Spec.Generation, updated.Spec.Members, updated.Spec.FoundingGeneration = l.generation, l.memberNames, 0
		}
		return updated, nil
	case takeIfFree && current == nil:
		updated := new(v1alpha1.DeploymentLock)
		l.setNewHold(updated, h.token)
		return updated, nil
	case takeIfFree && h.canExtendTo(current):
		updated := current.DeepCopy()
		l.setNewHold(updated, h.token)
		return updated, nil
	}
	return nil, errNotOurs
}

// canExtendTo reports whether this hold can be extended to a cluster that does not record it. The cluster's lock must be
// free, its token must be lower than the hold's, and its list of member clusters must not be newer than this run's.
func (h *Hold) canExtendTo(current *v1alpha1.DeploymentLock) bool {
	generation := max(current.Spec.Generation, current.Spec.FoundingGeneration)
	return current.Spec.Holder == nil && current.Spec.Token < h.token && generation <= h.lock.generation
}

// KeepRenewed renews the lock in the background until stop is called or ctx ends. If the lock is lost, the returned
// context is cancelled with a fault.LockLost cause. That happens at the first renewal that detects the loss,
// or at Deadline if no renewal has succeeded. stop ends the renewals, but does not release the lock.
func (h *Hold) KeepRenewed(ctx context.Context) (lockedCtx context.Context, stop func()) {
	lockedCtx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := h.renewUntilLost(lockedCtx); err != nil {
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
func (h *Hold) renewUntilLost(ctx context.Context) error {
	failing := false
	var lastAttemptAt time.Time
	for {
		pause := time.Duration(0)
		if renewedAt := h.lastRenewalTime(); !renewedAt.IsZero() {
			pause = h.lock.renewalInterval() - h.lock.clock.Since(renewedAt)
		}
		if failing { // the duration of the failed attempt counts toward the pause
			pause = jitter(min(2*time.Second, h.lock.ttl/30)) - h.lock.clock.Since(lastAttemptAt)
		}
		if !h.sleep(ctx, pause) {
			return nil
		}
		lastAttemptAt = h.lock.clock.Now()
		err := h.renewBefore(ctx, h.Deadline())
		_, released := h.endState()
		switch {
		case released || ctx.Err() != nil:
			return nil //nolint:nilerr // the lock is no longer needed, so a failed renewal is irrelevant
		case err == nil:
			if failing {
				h.lock.log.Info("lock renewal recovered", "id", h.ID())
			}
			failing = false
		case fault.HasCode(err, fault.LockLost):
			return err
		case !h.lock.clock.Now().Before(h.Deadline()):
			return h.rememberLoss(h.unverifiedHoldError(err))
		default:
			if !failing {
				h.lock.log.Warn("lock renewal failed, retrying", "id", h.ID(), "error", err, "left", formatDuration(h.Deadline().Sub(h.lock.clock.Now())))
			}
			failing = true
		}
	}
}

// renewBefore renews the lock with a deadline. A process that was suspended past the deadline still gets the time for
// one request, because it is possible that no other run has taken the lock in the meantime.
func (h *Hold) renewBefore(ctx context.Context, deadline time.Time) error {
	left := deadline.Sub(h.lock.clock.Now())
	if left <= 0 {
		left = h.lock.requestTimeout()
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	return h.renew(ctx)
}

// sleep waits for d. It returns false if ctx ends first.
func (h *Hold) sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := h.lock.clock.NewTimer(d)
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
func (h *Hold) Release(ctx context.Context) error {
	h.renewing <- struct{}{} // a renewal must not mistake the release for a loss
	defer func() { <-h.renewing }()
	if _, released := h.endState(); released {
		return nil
	}
	err := backoff.Retry(ctx, backoff.Within(h.lock.ttl/6, h.lock.retryBackoff()), func(ctx context.Context) error {
		return retryIfTransient(h.releaseOnce(ctx))
	})
	if err != nil {
		return fmt.Errorf("release lock %s: %w", h.ID(), err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.released = true
	if h.lossErr == nil {
		h.lossErr = fault.New(fault.LockLost, "lock %s was already released by this run", h.ID())
	}
	return nil
}

func (h *Hold) releaseOnce(ctx context.Context) error {
	gracePeriod := min(time.Second, h.lock.requestTimeout())
	checks := queryClustersSkippingSlow(ctx, h.lock, h.lock.members, h.releaseInCluster, func(checks []holdCheck) <-chan time.Time {
		if h.stopIfDecided(checks) == nil {
			return nil
		}
		return h.lock.clock.After(gracePeriod)
	})
	if err := h.requireMajority(checks); err != nil {
		return err
	}
	for _, check := range checks {
		if check.err != nil {
			h.lock.log.Warn("failed to release the lock in a member cluster, where it remains until its TTL expires", "id", h.ID(), "error", check.err)
		}
	}
	return nil
}

// releaseInCluster frees the lock in one cluster. In the result, heldByThisRun means that this run has released the
// lock there.
func (h *Hold) releaseInCluster(ctx context.Context, cluster *memberCluster) holdCheck {
	state := h.clusters[cluster]
	state.writing <- struct{}{} // a slow renewal must not be written after the release
	defer func() { <-state.writing }()
	current, err := state.cachedOrRead(ctx, cluster)
	if err != nil {
		return holdCheck{err: err}
	}
	o, _, err := cluster.compareAndSwap(ctx, current, func(latest *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		if !isHeldBy(latest, h.lock.holder.Run.UID, h.token) {
			return nil, errNotOurs
		}
		o := latest.DeepCopy()
		endHold(o, endReleased, "", h.lock.wallClock())
		return o, nil
	})
	switch {
	case err == nil:
		return holdCheck{heldByThisRun: true}
	case errors.Is(err, errNotOurs):
		// An earlier attempt might already have released the lock here. The lock's history then shows that.
		ownEntry := h.historyEntry(o)
		return holdCheck{heldByThisRun: ownEntry != nil && ownEntry.Ending == endReleased, lock: o}
	default:
		return holdCheck{err: err}
	}
}

// historyEntry returns this hold's entry in the lock's history; nil if there is none.
func (h *Hold) historyEntry(o *v1alpha1.DeploymentLock) *v1alpha1.PreviousHolder {
	if o == nil {
		return nil
	}
	for i, p := range o.Status.Previous {
		if p.Token == h.token && p.Run.UID == h.lock.holder.Run.UID {
			return &o.Status.Previous[i]
		}
	}
	return nil
}
