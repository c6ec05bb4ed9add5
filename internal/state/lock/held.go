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

// Held is one hold of the lock by this run, from acquisition to release or loss. It is safe for concurrent
// use.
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
	writing chan struct{} // serializes writes; a channel for the same reason as Held.renewing

	mu   sync.Mutex
	lock *v1alpha1.DeploymentLock // as last read or written here
	sent time.Time                // when the last renewal that succeeded was sent; zero if unknown
}

// last returns the cached lock object, or reads it from the cluster if none is cached.
func (s *clusterState) last(ctx context.Context, m *member) (*v1alpha1.DeploymentLock, error) {
	s.mu.Lock()
	seen := s.lock
	s.mu.Unlock()
	if seen != nil {
		return seen, nil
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

// answer is one cluster's response to whether this run holds the lock.
type answer struct {
	ours bool
	lock *v1alpha1.DeploymentLock // the current object unless ours is set; nil if it was deleted
	err  error                    // why the cluster did not respond
}

// errNotOurs ends a swap on a lock that this run doesn't hold.
var errNotOurs = errors.New("not held by this run")

// majority combines the clusters' answers. It returns nil if a majority confirms the hold, fault.LockLost if
// no majority is possible, and fault.Transient if the missing responses would decide.
func (h *Held) majority(answers []answer) error {
	n, q := len(h.l.members), h.l.quorum()
	ours, others := 0, 0
	var last *v1alpha1.DeploymentLock
	var errs []error
	for _, s := range answers {
		switch {
		case s.ours:
			ours++
		case s.err != nil:
			errs = append(errs, s.err)
		default:
			others++
			if s.lock != nil && (last == nil || s.lock.Spec.Token > last.Spec.Token) {
				last = s.lock
			}
		}
	}
	switch {
	case ours >= q:
		return nil
	case others > n-q:
		return h.lostTo(last)
	default:
		errs = append(errs, fmt.Errorf("%d of %d clusters confirm the lock, %d are required", ours, n, q))
		return fault.New(fault.Transient, "verify lock %s: %w", h.ID(), errors.Join(errs...))
	}
}

// decided returns an expired timer once the remaining clusters cannot change the outcome, and nil before that.
func (h *Held) decided(answers []answer) <-chan time.Time {
	ours, others := 0, 0
	for _, s := range answers {
		if s.ours {
			ours++
		} else if s.err == nil {
			others++
		}
	}
	if ours >= h.l.quorum() || others > len(h.l.members)-h.l.quorum() {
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

func (h *Held) ended() (err error, released bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lost, h.released
}

// renewed returns the start of the hold's TTL: the latest time by which a successful renewal had been sent to
// a majority of the clusters. No other run can have started to count the TTL earlier. It is zero if unknown.
func (h *Held) renewed() time.Time {
	var sent []time.Time
	for _, s := range h.clusters {
		s.mu.Lock()
		sent = append(sent, s.sent)
		s.mu.Unlock()
	}
	slices.SortFunc(sent, func(a, b time.Time) int { return b.Compare(a) })
	return sent[h.l.quorum()-1]
}

// Deadline returns when this process stops relying on the hold unless it is renewed, on the monotonic clock.
func (h *Held) Deadline() time.Time {
	if r := h.renewed(); !r.IsZero() {
		return r.Add(h.l.grace())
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

// Attribute replaces an error that occurs after Deadline with the loss of the lock, if the lock is in fact
// lost. When a suspended process resumes, its requests and waits time out before Keep detects the loss.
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

// unverifiedLoss returns the error for a hold that could not be verified in time, although no new holder is
// known.
func (h *Held) unverifiedLoss(err error) error {
	return fault.New(fault.LockLost, "lock %s could not be verified or renewed for %s, so another run may hold it", h.ID(), formatDuration(h.l.grace())).Wrap(err).
		Hint("%s; completed work is not repeated", remedy.CommandAgain)
}

// retries returns the backoff after transient API errors. It lasts for at most one TTL; callers may stop
// earlier.
func (l *Lock) retries() retry.Backoff {
	pace := min(time.Second, l.ttl/30)
	return retry.WithMaxDuration(l.ttl, retry.WithJitterPercent(30, retry.WithCappedDuration(pace, retry.NewFibonacci(pace/8+1))))
}

func (h *Held) prove(ctx context.Context) error {
	if r := h.renewed(); r.IsZero() || h.l.clock.Since(r) >= h.l.renewal() {
		return h.renew(ctx)
	}
	return h.rememberLoss(h.majority(each(ctx, h.l.members, func(ctx context.Context, m *member) answer {
		v := m.read(ctx)
		if v.err != nil {
			return answer{err: v.err}
		}
		return answer{ours: heldBy(v.lock, h.l.holder.Run.UID, h.token), lock: v.lock}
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
	safe := !h.renewed().IsZero()
	return h.rememberLoss(h.majority(each(ctx, h.l.members, func(ctx context.Context, m *member) answer {
		return h.renewIn(ctx, m, safe)
	}, h.decided)))
}

// renewIn renews the lock in one cluster. With join, it also takes the lock in a cluster that this hold lacks,
// because the cluster was unreachable or its object was deleted.
func (h *Held) renewIn(ctx context.Context, m *member, join bool) answer {
	s := h.clusters[m]
	select {
	case s.writing <- struct{}{}:
	default:
		return answer{err: fault.New(fault.Transient, "cluster %s: the previous renewal is still pending", m.name)}
	}
	defer func() { <-s.writing }()
	current, err := s.last(ctx, m)
	if err != nil {
		return answer{err: err}
	}
	o, sent, err := m.swap(ctx, current, func(now *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		return h.renewal(now, join && len(h.l.members) > 1)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.lock, s.sent = o, sent
		return answer{ours: true}
	case errors.Is(err, errNotOurs):
		s.lock, s.sent = nil, time.Time{}
		return answer{lock: o}
	default:
		s.lock = nil
		return answer{err: err}
	}
}

// renewal returns the object to write for a renewal, or errNotOurs.
func (h *Held) renewal(now *v1alpha1.DeploymentLock, join bool) (*v1alpha1.DeploymentLock, error) {
	l := h.l
	if _, released := h.ended(); released {
		return nil, errNotOurs
	}
	switch {
	case heldBy(now, l.holder.Run.UID, h.token):
		o := now.DeepCopy()
		holder, at := l.holder, metav1.NewMicroTime(l.wall())
		o.Spec.Holder, o.Spec.RenewedAt, o.Spec.TTLSeconds = &holder, &at, int32(l.ttl/time.Second)
		o.Spec.Renewals++
		if o.Spec.FoundingGeneration == l.generation { // the new member list is complete; see Lock.take
			o.Spec.Generation, o.Spec.Members, o.Spec.FoundingGeneration = l.generation, l.names, 0
		}
		return o, nil
	case join && now == nil:
		o := new(v1alpha1.DeploymentLock)
		l.write(o, h.token)
		return o, nil
	case join && h.canJoin(now):
		o := now.DeepCopy()
		l.write(o, h.token)
		return o, nil
	}
	return nil, errNotOurs
}

// canJoin reports whether a cluster's lock is free, and has an older token and no newer member list than this hold.
func (h *Held) canJoin(now *v1alpha1.DeploymentLock) bool {
	generation := max(now.Spec.Generation, now.Spec.FoundingGeneration)
	return now.Spec.Holder == nil && now.Spec.Token < h.token && generation <= h.l.generation
}

// Keep renews the lock in the background until stop is called or ctx ends. If the lock is lost, the returned
// context is cancelled with a fault.LockLost cause. That happens at the first renewal that detects the loss,
// or at Deadline if no renewal has succeeded. stop ends the renewals, but does not release the lock.
func (h *Held) Keep(ctx context.Context) (kept context.Context, stop func()) {
	kept, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := h.keep(kept); err != nil {
			cancel(err)
		}
	}()
	return kept, func() {
		cancel(context.Canceled)
		<-done
	}
}

// keep renews the lock until it is lost, and returns that error. It returns nil if ctx ends or the lock is
// released.
func (h *Held) keep(ctx context.Context) error {
	failing := false
	var tried time.Time
	for {
		pause := time.Duration(0)
		if r := h.renewed(); !r.IsZero() {
			pause = h.l.renewal() - h.l.clock.Since(r)
		}
		if failing { // the duration of the failed attempt counts toward the pause
			pause = jitter(min(2*time.Second, h.l.ttl/30)) - h.l.clock.Since(tried)
		}
		if !h.pause(ctx, pause) {
			return nil
		}
		tried = h.l.clock.Now()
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

// renewBefore renews the lock with a deadline. A process that was suspended past the deadline gets one request
// timeout, because no other run may have taken the lock in the meantime.
func (h *Held) renewBefore(ctx context.Context, deadline time.Time) error {
	left := deadline.Sub(h.l.clock.Now())
	if left <= 0 {
		left = h.l.requestTimeout()
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	return h.renew(ctx)
}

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
	answers := eachPrompt(ctx, h.l, h.l.members, h.releaseIn, func(answers []answer) <-chan time.Time {
		if h.decided(answers) == nil {
			return nil
		}
		return h.l.clock.After(gracePeriod)
	})
	if err := h.majority(answers); err != nil {
		return err
	}
	for _, s := range answers {
		if s.err != nil {
			h.l.log.Warn("failed to release the lock in a member cluster, where it remains until its TTL expires", "id", h.ID(), "error", s.err)
		}
	}
	return nil
}

// releaseIn frees the lock in one cluster. In its answer, ours means that this run has released the lock
// there.
func (h *Held) releaseIn(ctx context.Context, m *member) answer {
	s := h.clusters[m]
	s.writing <- struct{}{} // a slow renewal must not be written after the release
	defer func() { <-s.writing }()
	current, err := s.last(ctx, m)
	if err != nil {
		return answer{err: err}
	}
	o, _, err := m.swap(ctx, current, func(now *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		if !heldBy(now, h.l.holder.Run.UID, h.token) {
			return nil, errNotOurs
		}
		o := now.DeepCopy()
		end(o, endReleased, "", h.l.wall())
		return o, nil
	})
	switch {
	case err == nil:
		return answer{ours: true}
	case errors.Is(err, errNotOurs):
		p := h.historyEntry(o)
		return answer{ours: p != nil && p.Ending == endReleased, lock: o}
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
