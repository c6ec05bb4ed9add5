package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sethvargo/go-retry"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file acquires the lock. A run (the Workflow, Job or Pod that carries out an operation) holds the lock from its
// acquisition until its release or loss; that period is called a hold. If the network spans several Kubernetes clusters
// (its member clusters), each has a DeploymentLock object, and a run must win a majority of them: it must write itself
// into those objects as the holder. Each hold has a fencing token, a number that rises with every acquisition.

// The ways in which a hold of the lock can end. The CRD defines these values.
const (
	endReleased = "Released" // the holder released the lock
	endExpired  = "Expired"  // the holder did not renew the lock within the TTL
	endRunGone  = "RunGone"  // the holder's Workflow, Job or Pod has finished or was deleted
	endForced   = "Forced"   // a user ran force-unlock
)

// waitLogInterval is how often a waiting run logs the lock's holder.
const waitLogInterval = 15 * time.Second

// maxQuickRetries is how many times Acquire retries after a lost race or a transient API error, even if its time to
// wait has run out.
const maxQuickRetries = 5

// errContended means that another run won the race for a free lock.
var errContended = errors.New("another run acquired the lock first")

// Acquire takes the lock for this run (a Workflow, Job or Pod). If another run holds it, Acquire waits for at
// most wait, and logs the holder regularly. Lost races and transient API errors are retried even if wait is
// zero. If this run already holds the lock, Acquire returns the existing hold.
//
// The error has one of these codes:
//   - fault.LockBusy if another run holds the lock. It wraps a *BusyError that describes the holder.
//   - fault.Transient if too few clusters respond.
//   - fault.Config if a retry cannot help: a permission is missing, the namespace is being deleted, or this run's
//     list of member clusters is outdated.
func (l *Lock) Acquire(ctx context.Context, wait time.Duration) (*Hold, error) {
	if l.holder.Run.UID == "" {
		return nil, fault.New(fault.Config, "acquire lock %s: this run has no UID", l.name)
	}
	start := l.clock.Now()
	lockWaiter := l.newWaiter(ctx)
	defer lockWaiter.stop()
	quickRetry := backoff.Jittered(50, retry.WithCappedDuration(time.Second, retry.NewExponential(50*time.Millisecond)))
	var quickRetries uint64
	var lastHolder *Info
	for {
		hold, info, err := l.tryAcquire(ctx)
		if hold != nil {
			return hold, nil
		}
		if info != nil {
			lastHolder = info
		}
		waited := l.clock.Since(start)
		pause := l.pollInterval()
		switch {
		case err != nil && !errors.Is(err, errContended) && !fault.HasCode(err, fault.Transient):
			return nil, err
		case err != nil:
			// A lost race or a transient error has its own retry budget, independent of wait.
			if quickRetries < maxQuickRetries {
				pause, _ = quickRetry(quickRetries)
				quickRetries++
				break
			}
			if waited >= wait {
				return nil, l.retriesExhaustedError(ctx, lastHolder, waited, err)
			}
		case waited >= wait:
			return nil, l.busyError(lastHolder, waited)
		default:
			lockWaiter.logHolder(*info, waited, wait)
			pause = min(pause, max(wait-waited, 0))
			if info.expiresIn > 0 {
				pause = min(pause, info.expiresIn+rand.N(50*time.Millisecond))
			}
		}
		wakeOnChange := info != nil
		if err := lockWaiter.sleep(ctx, pause, wakeOnChange); err != nil {
			return nil, l.interruptedError(lastHolder, err)
		}
	}
}

// retriesExhaustedError returns the error of an Acquire that has used up its retries. lastHolder is the last holder
// seen, if any.
func (l *Lock) retriesExhaustedError(ctx context.Context, lastHolder *Info, waited time.Duration, err error) error {
	if errors.Is(err, errContended) {
		if info, inspectErr := l.Inspect(ctx); inspectErr == nil && info.IsHeld {
			return l.busyError(&info, waited)
		}
		return fault.New(fault.LockBusy, "acquire lock %s: %w, %d times in a row", l.name, err, maxQuickRetries).WithAdvice("%s", remedy.RunCommandAgain)
	}
	if lastHolder != nil {
		return fmt.Errorf("acquire lock %s: %w; last seen: %s", l.name, err, lastHolder.summary())
	}
	return fmt.Errorf("acquire lock %s: %w", l.name, err)
}

// interruptedError returns the error of a wait whose context has ended. lastHolder is the last holder seen, if any.
func (l *Lock) interruptedError(lastHolder *Info, err error) error {
	if lastHolder != nil {
		return fmt.Errorf("wait for lock %s: %w; last seen: %s", l.name, err, lastHolder.summary())
	}
	return fmt.Errorf("acquire lock %s: %w", l.name, err)
}

// claim is one cluster's lock as it was read, together with the decision whether this run is allowed to take it.
type claim struct {
	lockReading
	canTake        bool   // the lock is free, belongs to this run, or its hold has ended
	heldByThisRun  bool   // this run holds the lock, with any token
	previousEnding string // how the previous hold ended, if taking the lock is a takeover
	takeoverReason string // the reason for the takeover, for the log and the lock's history
}

// evaluateClaim decides whether this run is allowed to take one cluster's lock. Whether the holder's run still exists
// is the last check, because it needs an API request. runStates caches the results of those requests by run UID.
func (l *Lock) evaluateClaim(ctx context.Context, reading lockReading, runStates map[string]runState) claim {
	decision := claim{lockReading: reading}
	switch {
	case reading.err != nil:
	case reading.lock == nil || reading.lock.Spec.Holder == nil:
		decision.canTake = true
	case reading.lock.Spec.Holder.Run.UID == l.holder.Run.UID:
		decision.canTake, decision.heldByThisRun = true, true
	case reading.isLeftover:
		decision.canTake, decision.previousEnding, decision.takeoverReason = true, reading.endedAs, "other member clusters show that the holding has ended"
	case reading.unchangedFor >= ttlOf(reading.lock):
		decision.canTake, decision.previousEnding = true, endExpired
		decision.takeoverReason = fmt.Sprintf("the lock was not renewed for %s; its TTL is %s",
			formatDuration(reading.unchangedFor), formatDuration(ttlOf(reading.lock)))
	default:
		uid := reading.lock.Spec.Holder.Run.UID
		holderRun, cached := runStates[uid]
		if !cached {
			holderRun = l.lookUpRun(ctx, reading)
			runStates[uid] = holderRun
		}
		if holderRun.endReason != "" {
			decision.canTake, decision.previousEnding, decision.takeoverReason = true, endRunGone, holderRun.endReason
		}
	}
	return decision
}

func ttlOf(o *v1alpha1.DeploymentLock) time.Duration {
	return time.Duration(o.Spec.TTLSeconds) * time.Second
}

// tryAcquire makes one attempt to acquire the lock. It returns the new hold, a description of the run that holds the
// lock, or an error.
func (l *Lock) tryAcquire(ctx context.Context) (*Hold, *Info, error) {
	readings := l.readAll(ctx, l.members)
	if err := l.requireQuorum(readings); err != nil {
		return nil, nil, err
	}
	required, err := l.requirementsFor(ctx, readings)
	if err != nil {
		return nil, nil, err
	}
	runStates := map[string]runState{}
	var claims []claim
	takeable := 0
	for _, reading := range readings {
		c := l.evaluateClaim(ctx, reading, runStates)
		if c.canTake {
			takeable++
		}
		claims = append(claims, c)
	}
	if hold, err := l.resumeOwnHold(ctx, claims, required); hold != nil || err != nil {
		return hold, nil, err
	}
	// If the list of member clusters has changed, the run must also win a majority of each previous list. That can involve
	// clusters that are leaving the list; see clusterlist.go.
	var leavingClaims []claim
	for _, reading := range required.leavingReadings {
		leavingClaims = append(leavingClaims, l.evaluateClaim(ctx, reading, runStates))
	}
	previousListsFree := required.coversPreviousLists(slices.Concat(claims, leavingClaims))
	allLeavingResponded := len(successfulReadings(required.leavingReadings)) == len(required.leavingReadings)
	switch {
	case takeable < required.minClusters, !previousListsFree && allLeavingResponded:
		info := l.summarize(slices.Concat(readings, required.leavingReadings))
		return nil, &info, nil
	case !previousListsFree:
		return nil, nil, l.unreachableClustersError("clusters leaving the member list", required.leavingReadings,
			"a majority of the previous list must respond once")
	}
	token, err := l.nextToken(ctx, slices.Concat(readings, required.leavingReadings))
	if err != nil {
		return nil, nil, err
	}
	hold, err := l.acquireWithToken(ctx, claims, leavingClaims, required, token)
	return hold, nil, err
}

// requireQuorum returns an error unless a majority of distinct member clusters has responded.
func (l *Lock) requireQuorum(readings []lockReading) error {
	if err := l.checkDistinctClusters(); err != nil {
		return err
	}
	unreachable := len(readings) - len(successfulReadings(readings))
	if len(readings)-unreachable >= l.quorum() {
		return nil
	}
	if len(l.members) == 1 {
		return readings[0].err
	}
	return l.unreachableClustersError("member clusters", readings, fmt.Sprintf("%d are required", l.quorum()))
}

// unreachableClustersError returns an error that lists each cluster that did not respond, with the cause.
func (l *Lock) unreachableClustersError(clusterKind string, readings []lockReading, requirement string) error {
	var errs []error
	code := fault.Transient
	for _, reading := range readings {
		if reading.err != nil {
			errs = append(errs, reading.err)
		}
		if reading.err != nil && !fault.HasCode(reading.err, fault.Transient) {
			code = fault.CodeOf(reading.err) // a retry cannot help
		}
	}
	return fault.New(code, "%d of %d %s did not respond, %s", len(errs), len(readings), clusterKind, requirement).Wrap(errors.Join(errs...))
}

// nextToken returns a fencing token above those in the responding clusters and in the ValidatorNetwork.
func (l *Lock) nextToken(ctx context.Context, readings []lockReading) (int64, error) {
	var highest int64
	for _, reading := range successfulReadings(readings) {
		if reading.lock != nil {
			highest = max(highest, reading.lock.Spec.Token)
		}
	}
	if l.highestKnownToken != nil {
		recorded, err := l.highestKnownToken(ctx)
		if err != nil {
			return 0, fmt.Errorf("read the network's highest fencing token: %w", err)
		}
		highest = max(highest, recorded)
	}
	return highest + 1, nil
}

// resumeOwnHold renews and returns the hold that this run already has; nil if it has none. The renewal records the
// current step, host and pod.
//
// It fails if it cannot determine whether the run holds the lock. Suppose that of three clusters, one shows this
// run's hold, one shows a free lock, and one does not respond. The run might still hold two of the three. A new
// acquisition would overwrite that hold with a new token. If that acquisition then failed, the run would have lost a
// valid hold.
func (l *Lock) resumeOwnHold(ctx context.Context, claims []claim, required requirements) (*Hold, error) {
	if required.isNewList {
		return nil, nil
	}
	var readings []lockReading
	unreachable := 0
	for _, c := range claims {
		readings = append(readings, c.lockReading)
		if c.err != nil {
			unreachable++
		}
	}
	for _, token := range ownTokens(claims) {
		hold, confirmed, unexpired := l.newHold(token), 0, 0
		for _, c := range claims {
			if c.heldByThisRun && c.lock.Spec.Token == token {
				hold.clusters[c.cluster].lock = c.lock
				confirmed++
				if c.unchangedFor < ttlOf(c.lock) {
					unexpired++
				}
			}
		}
		switch quorum := l.quorum(); {
		case confirmed < quorum && unexpired+unreachable >= quorum:
			return nil, l.unreachableClustersError("member clusters", readings,
				fmt.Sprintf("%d confirm that this run holds lock %s, %d are required to continue", confirmed, hold.ID(), quorum))
		case confirmed < quorum:
			continue
		}
		switch err := hold.renew(ctx); {
		case fault.HasCode(err, fault.LockLost):
			return nil, errContended
		case err != nil:
			return nil, err
		default:
			return hold, nil
		}
	}
	return nil, nil
}

// ownTokens returns the distinct tokens with which this run holds the lock, highest first.
func ownTokens(claims []claim) []int64 {
	var all []int64
	for _, c := range claims {
		if c.heldByThisRun {
			all = append(all, c.lock.Spec.Token)
		}
	}
	slices.Sort(all)
	slices.Reverse(all)
	return slices.Compact(all)
}

// acquireInMembers writes this run's hold to the member clusters. All runs write to the clusters in the same order, so
// competing runs already conflict in the first cluster. It stops when it can no longer win enough clusters. After the
// first success it writes to the remaining clusters concurrently, unless the list of member clusters is new.
func (l *Lock) acquireInMembers(
	ctx context.Context, hold *Hold, claims []claim, required requirements,
) (attempted []*memberCluster, taken []claim, writeErrs []error) {
	remaining := slices.DeleteFunc(slices.Clone(claims), func(c claim) bool { return !c.canTake })
	for len(remaining) > 0 && len(taken)+len(remaining) >= required.minClusters {
		batch := remaining[:1]
		if len(taken) > 0 && !required.isNewList {
			batch = remaining
		}
		remaining = remaining[len(batch):]
		errs := make([]error, len(batch))
		var writes sync.WaitGroup
		for i, c := range batch {
			writes.Go(func() {
				written, sentAt, err := c.cluster.compareAndSwap(ctx, c.lock, l.acquireChange(c, required, hold.token))
				errs[i] = err
				if err == nil {
					hold.clusters[c.cluster].lock, hold.clusters[c.cluster].renewalSentAt = written, sentAt
				}
			})
		}
		writes.Wait()
		for i, c := range batch {
			attempted = append(attempted, c.cluster)
			if errs[i] != nil {
				writeErrs = append(writeErrs, errs[i])
				continue
			}
			taken = append(taken, c)
			if c.previousEnding != "" && !c.isLeftover {
				l.log.Info("took over the lock", "id", hold.ID(), "cluster", c.cluster.name,
					"from", describeHolder(*c.lock.Spec.Holder), "because", c.takeoverReason)
			}
		}
	}
	return attempted, taken, writeErrs
}

// acquireWithToken acquires the lock with a fencing token. If it wins too few clusters, it releases the clusters that
// it has won. leavingClaims are for the clusters that have been removed from the list of member clusters.
func (l *Lock) acquireWithToken(ctx context.Context, claims, leavingClaims []claim, required requirements, token int64) (*Hold, error) {
	hold := l.newHold(token)
	attempted, taken, writeErrs := l.acquireInMembers(ctx, hold, claims, required)
	won := len(taken)
	for _, c := range leavingClaims {
		if won < required.minClusters || !c.canTake {
			continue
		}
		if _, _, err := c.cluster.compareAndSwap(ctx, c.lock, l.leaveListChange(c, token)); err != nil {
			writeErrs = append(writeErrs, err)
			continue
		}
		taken = append(taken, c)
	}
	if won >= required.minClusters && required.coversPreviousLists(taken) {
		if !required.isNewList {
			return hold, nil
		}
		// All required clusters are won, so the new member list can take effect. A renewal writes that list to the lock
		// objects.
		switch err := hold.renew(ctx); {
		case err == nil:
			return hold, nil
		case fault.HasCode(err, fault.LockLost):
			writeErrs = append(writeErrs, errContended)
		default:
			writeErrs = append(writeErrs, err)
		}
	}
	l.releasePartial(ctx, attempted, token)
	if len(writeErrs) == 0 {
		return nil, errContended
	}
	for _, err := range writeErrs {
		// Prefer any other error to a lost race, because a retry may not fix it.
		if !errors.Is(err, errContended) && !errors.Is(err, errConflict) {
			return nil, err
		}
	}
	return nil, errContended
}

// acquireChange returns the change that records this run as the holder. If the object was modified after c was read,
// another run has won the race. The exception is an object that already shows this hold: an earlier write of this run
// has succeeded, but its response did not arrive.
//
// An acquisition that introduces a new list of member clusters keeps the previous list in the object, because the new
// list may take effect only after all required clusters are won. Until then, spec.foundingGeneration announces the
// generation (the version number) of the new list.
func (l *Lock) acquireChange(c claim, required requirements, token int64) lockChange {
	return func(current *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		switch {
		case isHeldBy(current, l.holder.Run.UID, token):
			return nil, nil
		case !sameVersion(current, c.lock):
			return nil, errContended
		}
		updated := copyOrNew(current)
		if c.previousEnding != "" {
			endHold(updated, c.previousEnding, describeHolder(l.holder)+": "+c.takeoverReason, l.wallClock())
		}
		previousSpec := updated.Spec
		l.setNewHold(updated, token)
		if required.isNewList {
			updated.Spec.Generation, updated.Spec.Members, updated.Spec.FoundingGeneration = previousSpec.Generation, previousSpec.Members, l.generation
		}
		return updated, nil
	}
}

// sameVersion reports whether a and b are the same version of the same object. nil stands for a missing object.
func sameVersion(a, b *v1alpha1.DeploymentLock) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.UID == b.UID && a.ResourceVersion == b.ResourceVersion
}

// setNewHold sets the spec of o to a new hold of this run.
func (l *Lock) setNewHold(o *v1alpha1.DeploymentLock, token int64) {
	now := metav1.NewMicroTime(l.wallClock())
	holder := l.holder
	o.Spec = v1alpha1.DeploymentLockSpec{
		Holder: &holder, Token: token, TTLSeconds: int32(l.ttl / time.Second),
		AcquiredAt: &now, RenewedAt: &now, Generation: l.generation, Members: l.memberNames,
	}
}

// leaveListChange returns the change that writes the new list of member clusters to a cluster that is no longer in that
// list. Runs that still use the previous list are then refused.
func (l *Lock) leaveListChange(c claim, token int64) lockChange {
	return func(current *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		switch {
		case current != nil && current.Spec.Holder == nil && current.Spec.Generation == l.generation:
			return nil, nil
		case !sameVersion(current, c.lock):
			return nil, errContended
		}
		updated := copyOrNew(current)
		endHold(updated, c.previousEnding, describeHolder(l.holder)+": "+c.takeoverReason, l.wallClock())
		updated.Spec.Token, updated.Spec.Generation, updated.Spec.Members, updated.Spec.FoundingGeneration = token, l.generation, l.memberNames, 0
		return updated, nil
	}
}

// releasePartial releases the clusters that a failed acquisition has taken. A cluster that does not respond
// stays locked until this run ends or the TTL expires.
func (l *Lock) releasePartial(ctx context.Context, members []*memberCluster, token int64) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*l.requestTimeout())
	defer cancel()
	queryClusters(ctx, members, func(ctx context.Context, m *memberCluster) error {
		o, err := m.get(ctx)
		if err != nil || !isHeldBy(o, l.holder.Run.UID, token) {
			return err
		}
		_, _, err = m.compareAndSwap(ctx, o, func(current *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
			if !isHeldBy(current, l.holder.Run.UID, token) {
				return nil, nil
			}
			o := current.DeepCopy()
			o.Spec.Holder, o.Spec.AcquiredAt, o.Spec.RenewedAt, o.Spec.Renewals = nil, nil, nil, 0
			return o, nil
		})
		if err != nil {
			l.log.Warn("failed to release a partially acquired lock", "cluster", m.name, "error", err)
		}
		return err
	}, waitForAllClusters)
}

// describeHolder returns a holder's user, host, pod and run in one line.
func describeHolder(holder v1alpha1.Holder) string {
	text := cmp.Or(holder.User, "unknown user")
	if holder.Host != "" {
		text += "@" + holder.Host
	}
	var details []string
	if holder.Pod != "" {
		details = append(details, "pod "+holder.Pod)
	}
	if holder.Run.Kind != "" && holder.Run.Name != holder.Pod {
		details = append(details, holder.Run.Kind+" "+holder.Run.Name)
	}
	if len(details) == 0 && holder.Run.UID != "" {
		details = append(details, "run "+holder.Run.UID)
	}
	if len(details) == 0 {
		return text
	}
	return text + " (" + strings.Join(details, ", ") + ")"
}
