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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The ways in which a hold of the lock can end. The CRD defines these values.
const (
	endReleased = "Released"
	endExpired  = "Expired"
	endRunGone  = "RunGone"
	endForced   = "Forced"
)

// reportEvery is how often a waiting run logs the lock's holder.
const reportEvery = 15 * time.Second

// maxQuickRetries is how often Acquire retries a lost race or a transient API error, even if its wait is over.
const maxQuickRetries = 5

// errContended means that another run won the race for a free lock.
var errContended = errors.New("another run acquired the lock first")

// Acquire takes the lock for this run (a Workflow, Job or Pod). If another run holds it, Acquire waits for at
// most wait, and logs the holder regularly. Lost races and transient API errors are retried even if wait is
// zero. If this run already holds the lock, Acquire returns the existing hold.
//
// The error is fault.LockBusy with a *BusyError that describes the holder, fault.Transient if too few clusters
// respond, or fault.Config if a retry cannot help: a permission is missing, the namespace is being deleted, or
// this run's list of member clusters is outdated.
func (l *Lock) Acquire(ctx context.Context, wait time.Duration) (*Held, error) {
	if l.holder.Run.UID == "" {
		return nil, fault.New(fault.Config, "acquire lock %s: this run has no UID", l.name)
	}
	start := l.clock.Now()
	w := l.newWaiter(ctx)
	defer w.stop()
	backoff := retry.WithCappedDuration(time.Second, retry.NewExponential(50*time.Millisecond))
	tries := retry.WithMaxRetries(maxQuickRetries, retry.WithJitterPercent(50, backoff))
	var busy *Info
	for {
		held, info, err := l.try(ctx)
		if held != nil {
			return held, nil
		}
		if info != nil {
			busy = info
		}
		waited := l.clock.Since(start)
		pause := l.poll()
		switch {
		case err != nil && !errors.Is(err, errContended) && !fault.Is(err, fault.Transient):
			return nil, err
		case err != nil:
			// A lost race or a transient error has its own retry budget, independent of wait.
			if d, stop := tries.Next(); !stop {
				pause = d
				break
			}
			if waited >= wait {
				return nil, l.gaveUp(ctx, busy, waited, err)
			}
		case waited >= wait:
			return nil, l.refusal(busy, waited)
		default:
			w.report(*info, waited, wait)
			pause = min(pause, max(wait-waited, 0))
			if info.expiresIn > 0 {
				pause = min(pause, info.expiresIn+rand.N(50*time.Millisecond))
			}
		}
		if err := w.sleep(ctx, pause, info != nil); err != nil {
			return nil, l.interrupted(busy, err)
		}
	}
}

// gaveUp returns the error of an Acquire that has used up its retries. busy is the last holder seen, if any.
func (l *Lock) gaveUp(ctx context.Context, busy *Info, waited time.Duration, err error) error {
	if errors.Is(err, errContended) {
		if info, ierr := l.Inspect(ctx); ierr == nil && info.Held {
			return l.refusal(&info, waited)
		}
		return fault.New(fault.LockBusy, "acquire lock %s: %w, %d times in a row", l.name, err, maxQuickRetries).Hint("%s", remedy.CommandAgain)
	}
	if busy != nil {
		return fmt.Errorf("acquire lock %s: %w; last seen: %s", l.name, err, busy.line())
	}
	return fmt.Errorf("acquire lock %s: %w", l.name, err)
}

func (l *Lock) interrupted(busy *Info, err error) error {
	if busy != nil {
		return fmt.Errorf("wait for lock %s: %w; last seen: %s", l.name, err, busy.line())
	}
	return fmt.Errorf("acquire lock %s: %w", l.name, err)
}

// claim is the decision whether this run may take the lock in one cluster.
type claim struct {
	view
	take   bool   // the lock is free, belongs to this run, or its hold has ended
	ours   bool   // this run holds the lock, with any token
	ending string // how the previous hold ended, if taking the lock is a takeover
	why    string // the reason for the takeover, for the log and the lock's history
}

// claimOn decides whether this run may take one cluster's lock. It checks last whether the holder's run still
// exists, because that needs a request. runs caches those results by UID.
func (l *Lock) claimOn(ctx context.Context, v view, runs map[string]runState) claim {
	c := claim{view: v}
	switch {
	case v.err != nil:
	case v.lock == nil || v.lock.Spec.Holder == nil:
		c.take = true
	case v.lock.Spec.Holder.Run.UID == l.holder.Run.UID:
		c.take, c.ours = true, true
	case v.leftover:
		c.take, c.ending, c.why = true, v.endedAs, "other member clusters show that the holding has ended"
	case v.unchangedFor >= ttlOf(v.lock):
		c.take, c.ending = true, endExpired
		c.why = fmt.Sprintf("the lock was not renewed for %s; its TTL is %s", formatDuration(v.unchangedFor), formatDuration(ttlOf(v.lock)))
	default:
		uid := v.lock.Spec.Holder.Run.UID
		r, asked := runs[uid]
		if !asked {
			r = l.lookUpRun(ctx, v)
			runs[uid] = r
		}
		if r.how != "" {
			c.take, c.ending, c.why = true, endRunGone, r.how
		}
	}
	return c
}

func ttlOf(o *v1alpha1.DeploymentLock) time.Duration {
	return time.Duration(o.Spec.TTLSeconds) * time.Second
}

// try makes one attempt to acquire the lock. It returns the new hold, a description of the run that holds the
// lock, or an error.
func (l *Lock) try(ctx context.Context) (*Held, *Info, error) {
	views := l.readAll(ctx, l.members)
	if err := l.requireQuorum(views); err != nil {
		return nil, nil, err
	}
	required, err := l.requirementsFor(ctx, views)
	if err != nil {
		return nil, nil, err
	}
	runs := map[string]runState{}
	var claims []claim
	takeable := 0
	for _, v := range views {
		c := l.claimOn(ctx, v, runs)
		if c.take {
			takeable++
		}
		claims = append(claims, c)
	}
	if h, err := l.reenter(ctx, claims, required); h != nil || err != nil {
		return h, nil, err
	}
	var retired []claim
	for _, v := range required.retired {
		retired = append(retired, l.claimOn(ctx, v, runs))
	}
	olderListsFree := required.coversOlderLists(slices.Concat(claims, retired))
	allRetiredAnswered := len(answered(required.retired)) == len(required.retired)
	switch {
	case takeable < required.need, !olderListsFree && allRetiredAnswered:
		info := l.info(slices.Concat(views, required.retired))
		return nil, &info, nil
	case !olderListsFree:
		return nil, nil, l.unanswered("clusters leaving the member list", required.retired, "a majority of the previous list must respond once")
	}
	token, err := l.nextToken(ctx, slices.Concat(views, required.retired))
	if err != nil {
		return nil, nil, err
	}
	h, err := l.take(ctx, claims, retired, required, token)
	return h, nil, err
}

// requireQuorum returns an error unless a majority of distinct member clusters has responded.
func (l *Lock) requireQuorum(views []view) error {
	if err := l.distinct(); err != nil {
		return err
	}
	missing := len(views) - len(answered(views))
	if len(views)-missing >= l.quorum() {
		return nil
	}
	if len(l.members) == 1 {
		return views[0].err
	}
	return l.unanswered("member clusters", views, fmt.Sprintf("%d are required", l.quorum()))
}

// unanswered returns an error that lists each cluster that did not respond, with the cause.
func (l *Lock) unanswered(what string, views []view, need string) error {
	var errs []error
	code := fault.Transient
	for _, v := range views {
		if v.err != nil {
			errs = append(errs, v.err)
		}
		if v.err != nil && !fault.Is(v.err, fault.Transient) {
			code = fault.CodeOf(v.err) // a retry cannot help
		}
	}
	return fault.New(code, "%d of %d %s did not respond, %s", len(errs), len(views), what, need).Wrap(errors.Join(errs...))
}

// nextToken returns a fencing token above those in the responding clusters and in the ValidatorNetwork.
func (l *Lock) nextToken(ctx context.Context, views []view) (int64, error) {
	var top int64
	for _, v := range answered(views) {
		if v.lock != nil {
			top = max(top, v.lock.Spec.Token)
		}
	}
	if l.floor != nil {
		floor, err := l.floor(ctx)
		if err != nil {
			return 0, fmt.Errorf("read the network's highest fencing token: %w", err)
		}
		top = max(top, floor)
	}
	return top + 1, nil
}

// reenter renews and returns the hold that this run already has; nil if it has none. The renewal records the
// current step, host and pod.
//
// It fails if the run might hold a majority together with the clusters that did not respond. A new acquisition
// would overwrite that hold, and might then fail, leaving the run without the lock.
func (l *Lock) reenter(ctx context.Context, claims []claim, required requirements) (*Held, error) {
	if required.founding {
		return nil, nil
	}
	var views []view
	unreachable := 0
	for _, c := range claims {
		views = append(views, c.view)
		if c.err != nil {
			unreachable++
		}
	}
	for _, token := range tokens(claims) {
		h, n, fresh := l.holding(token), 0, 0
		for _, c := range claims {
			if c.ours && c.lock.Spec.Token == token {
				h.clusters[c.m].lock = c.lock
				n++
				if c.unchangedFor < ttlOf(c.lock) {
					fresh++
				}
			}
		}
		switch q := l.quorum(); {
		case n < q && fresh+unreachable >= q:
			return nil, l.unanswered("member clusters", views, fmt.Sprintf("%d confirm that this run holds lock %s, %d are required to continue", n, h.ID(), q))
		case n < q:
			continue
		}
		switch err := h.renew(ctx); {
		case fault.Is(err, fault.LockLost):
			return nil, errContended
		case err != nil:
			return nil, err
		default:
			return h, nil
		}
	}
	return nil, nil
}

// tokens returns the distinct tokens with which this run holds the lock, highest first.
func tokens(claims []claim) []int64 {
	var ts []int64
	for _, c := range claims {
		if c.ours {
			ts = append(ts, c.lock.Spec.Token)
		}
	}
	slices.Sort(ts)
	slices.Reverse(ts)
	return slices.Compact(ts)
}

// takeMembers writes this run's hold to the member clusters. It uses their sorted order, so that competing
// runs conflict in the first cluster, and stops when it can no longer win enough of them. After the first
// success it writes to the rest concurrently, unless the member list is new.
func (l *Lock) takeMembers(ctx context.Context, h *Held, claims []claim, required requirements) (touched []*member, taken []claim, lost []error) {
	left := slices.DeleteFunc(slices.Clone(claims), func(c claim) bool { return !c.take })
	for len(left) > 0 && len(taken)+len(left) >= required.need {
		batch := left[:1]
		if len(taken) > 0 && !required.founding {
			batch = left
		}
		left = left[len(batch):]
		errs := make([]error, len(batch))
		var writes sync.WaitGroup
		for i, c := range batch {
			writes.Go(func() {
				o, sent, err := c.m.swap(ctx, c.lock, l.acquisition(c, required, h.token))
				errs[i] = err
				if err == nil {
					h.clusters[c.m].lock, h.clusters[c.m].sent = o, sent
				}
			})
		}
		writes.Wait()
		for i, c := range batch {
			touched = append(touched, c.m)
			if errs[i] != nil {
				lost = append(lost, errs[i])
				continue
			}
			taken = append(taken, c)
			if c.ending != "" && !c.leftover {
				l.log.Info("took over the lock", "id", h.ID(), "cluster", c.m.name, "from", describeHolder(*c.lock.Spec.Holder), "because", c.why)
			}
		}
	}
	return touched, taken, lost
}

// take acquires the lock with a token. If it wins too few clusters, it releases those that it has taken.
func (l *Lock) take(ctx context.Context, claims, retired []claim, required requirements, token int64) (*Held, error) {
	h := l.holding(token)
	touched, taken, lost := l.takeMembers(ctx, h, claims, required)
	won := len(taken)
	for _, c := range retired {
		if won < required.need || !c.take {
			continue
		}
		if _, _, err := c.m.swap(ctx, c.lock, l.retirement(c, token)); err != nil {
			lost = append(lost, err)
			continue
		}
		taken = append(taken, c)
	}
	if won >= required.need && required.coversOlderLists(taken) {
		if !required.founding {
			return h, nil
		}
		// The new member list is now in effect. The first renewal records that.
		switch err := h.renew(ctx); {
		case err == nil:
			return h, nil
		case fault.Is(err, fault.LockLost):
			lost = append(lost, errContended)
		default:
			lost = append(lost, err)
		}
	}
	l.releasePartial(ctx, touched, token)
	if len(lost) == 0 {
		return nil, errContended
	}
	for _, err := range lost {
		// Prefer any other error to a lost race, because a retry may not fix it.
		if !errors.Is(err, errContended) && !errors.Is(err, errConflict) {
			return nil, err
		}
	}
	return nil, errContended
}

// acquisition returns the change that records this run as the holder. If the object has changed since c was
// read, the race is lost, unless the change is this run's own write whose response was lost.
//
// An acquisition that introduces a new member list keeps the previous list in the object. That list stays in
// effect until all required clusters are won.
func (l *Lock) acquisition(c claim, required requirements, token int64) change {
	return func(now *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		switch {
		case heldBy(now, l.holder.Run.UID, token):
			return nil, nil
		case !same(now, c.lock):
			return nil, errContended
		}
		o := draft(now)
		if c.ending != "" {
			end(o, c.ending, describeHolder(l.holder)+": "+c.why, l.wall())
		}
		older := o.Spec
		l.write(o, token)
		if required.founding {
			o.Spec.Generation, o.Spec.Members, o.Spec.FoundingGeneration = older.Generation, older.Members, l.generation
		}
		return o, nil
	}
}

func same(a, b *v1alpha1.DeploymentLock) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.UID == b.UID && a.ResourceVersion == b.ResourceVersion
}

// write sets the spec of o to a new hold of this run.
func (l *Lock) write(o *v1alpha1.DeploymentLock, token int64) {
	now := metav1.NewMicroTime(l.wall())
	holder := l.holder
	o.Spec = v1alpha1.DeploymentLockSpec{
		Holder: &holder, Token: token, TTLSeconds: int32(l.ttl / time.Second),
		AcquiredAt: &now, RenewedAt: &now, Generation: l.generation, Members: l.names,
	}
}

// retirement returns the change that records the new member list in a cluster that has left it, so that runs
// with the previous list are refused.
func (l *Lock) retirement(c claim, token int64) change {
	return func(now *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
		switch {
		case now != nil && now.Spec.Holder == nil && now.Spec.Generation == l.generation:
			return nil, nil
		case !same(now, c.lock):
			return nil, errContended
		}
		o := draft(now)
		end(o, c.ending, describeHolder(l.holder)+": "+c.why, l.wall())
		o.Spec.Token, o.Spec.Generation, o.Spec.Members, o.Spec.FoundingGeneration = token, l.generation, l.names, 0
		return o, nil
	}
}

// releasePartial releases the clusters that a failed acquisition has taken. A cluster that does not respond
// stays locked until this run ends or the TTL expires.
func (l *Lock) releasePartial(ctx context.Context, members []*member, token int64) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*l.requestTimeout())
	defer cancel()
	each(ctx, members, func(ctx context.Context, m *member) error {
		o, err := m.get(ctx)
		if err != nil || !heldBy(o, l.holder.Run.UID, token) {
			return err
		}
		_, _, err = m.swap(ctx, o, func(now *v1alpha1.DeploymentLock) (*v1alpha1.DeploymentLock, error) {
			if !heldBy(now, l.holder.Run.UID, token) {
				return nil, nil
			}
			o := now.DeepCopy()
			o.Spec.Holder, o.Spec.AcquiredAt, o.Spec.RenewedAt, o.Spec.Renewals = nil, nil, nil, 0
			return o, nil
		})
		if err != nil {
			l.log.Warn("failed to release a partially acquired lock", "cluster", m.name, "error", err)
		}
		return err
	}, func([]error) <-chan time.Time { return nil })
}

// describeHolder returns a holder's user, host, pod and run in one line.
func describeHolder(h v1alpha1.Holder) string {
	s := cmp.Or(h.User, "unknown user")
	if h.Host != "" {
		s += "@" + h.Host
	}
	var in []string
	if h.Pod != "" {
		in = append(in, "pod "+h.Pod)
	}
	if h.Run.Kind != "" && h.Run.Name != h.Pod {
		in = append(in, h.Run.Kind+" "+h.Run.Name)
	}
	if len(in) == 0 && h.Run.UID != "" {
		in = append(in, "run "+h.Run.UID)
	}
	if len(in) == 0 {
		return s
	}
	return s + " (" + strings.Join(in, ", ") + ")"
}
