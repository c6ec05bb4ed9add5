//go:build integration

package lock_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/locktest"
)

func TestUncontendedAcquireAndReleaseTakeFourRequestsIncludingTheNetworksToken(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	since := time.Now()
	h := s.run(t, "first", withFloor(s)).acquire(t)
	require.EqualValues(t, 8, h.Token(), "the network remembers 7")
	require.Equal(t, "demo-8", h.ID())
	require.NoError(t, h.Release(t.Context()))
	second := s.run(t, "second", withFloor(s))
	second.acquire(t)
	// The release step is a process of its own.
	h, err := second.Attach(t.Context())
	require.NoError(t, err)
	require.NoError(t, h.Release(t.Context()))
	require.NoError(t, h.Release(t.Context()), "a second release is no error and no request")

	require.Equal(t, []string{"GET demo", "GET kube-root-ca.crt", "PUT demo", "GET demo", "PUT demo"}, second.net.Requests())
	audited := s.Requests(t, since, func(e kubetest.AuditEvent) bool { return e.UserAgent == t.Name() && e.ObjectRef.Namespace == s.NS })
	require.Len(t, audited, 4+5)

	o := s.get(t)
	require.Nil(t, o.Spec.Holder)
	require.EqualValues(t, 9, o.Spec.Token)
	require.Len(t, o.Status.Previous, 2)
	require.Equal(t, "second", o.Status.Previous[0].User)
	require.Equal(t, "Released", o.Status.Previous[0].Ending)
}

// A lock stuck with no job running, "again in 20000 seconds".
func TestALockWhoseRunIsOverIsTakenAtOnce(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T, s site, name string) (ref v1alpha1.RunReference, over func()){
		"Job deleted":       jobDeleted,
		"Job failed":        jobEnds(func(j *batchv1.JobSpec) { j.ActiveDeadlineSeconds = ptr.To[int64](1) }),
		"Job complete":      jobEnds(func(j *batchv1.JobSpec) { j.Completions = ptr.To[int32](0) }),
		"Pod deleted":       podDeleted,
		"Pod failed":        podFailed,
		"Workflow deleted":  workflowDeleted,
		"Workflow replaced": workflowReplaced,
		"Workflow failed":   workflowFailed,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			ref, over := start(t, s, "the-run")
			old := s.run(t, ref.UID, func(o *lock.Options) { o.Holder.Run = ref }).acquire(t)
			over()

			h := s.run(t, "next").acquire(t) // without a wait
			require.Equal(t, old.Token()+1, h.Token())
			p := s.get(t).Status.Previous[0]
			require.Equal(t, "RunGone", p.Ending)
			require.Regexp(t, ref.Kind+" the-run (no longer exists|has finished)", p.By)
			requireCode(t, fault.LockLost, old.Check(t.Context()), "demo-1", "next@host-of-next", p.By, "demo-2")
		})
	}
}

func TestALockWhoseRunIsAliveIsNotTaken(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T, s site, name string) v1alpha1.RunReference{
		"Job with pods": func(t *testing.T, s site, name string) v1alpha1.RunReference {
			return s.job(t, name, func(*batchv1.JobSpec) {})
		},
		"Workflow in its exit handler": func(t *testing.T, s site, name string) v1alpha1.RunReference {
			ref := s.workflow(t, name)
			s.workflowStatus(t, name, map[string]any{"phase": "Failed"})
			return ref
		},
		"Workflow that nothing has looked at yet": func(t *testing.T, s site, name string) v1alpha1.RunReference { return s.workflow(t, name) },
		"kind of object that nobody knows": func(t *testing.T, s site, name string) v1alpha1.RunReference {
			return v1alpha1.RunReference{APIVersion: "tekton.dev/v1", Kind: "PipelineRun", Name: name, UID: name}
		},
		"API that the cluster doesn't serve": func(t *testing.T, s site, name string) v1alpha1.RunReference {
			return v1alpha1.RunReference{APIVersion: "argoproj.io/v9", Kind: "Workflow", Name: name, UID: name}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			ref := start(t, s, "the-run")
			h := s.run(t, ref.UID, func(o *lock.Options) { o.Holder.Run = ref }).acquire(t)
			_, err := s.run(t, "next").Acquire(t.Context(), 0)
			requireCode(t, fault.LockBusy, err, "the-run")
			require.NoError(t, h.Check(t.Context()))
		})
	}
}

func TestEveryPrintedDurationIsRightAndHasAUnit(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.run(t, "first").acquire(t)
	_, err := s.run(t, "next", newVirtualTime().use).Acquire(t.Context(), time.Second)
	requireCode(t, fault.LockBusy, err, "Expires in: 2m59s unless renewed (TTL 3m0s, no renewal seen for 1s)", "waited 1s")
}

// A suspended process could not recover; the fix let two run.
func TestAHolderPausedBeyondItsTTLIsFenced(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	first := s.run(t, "first", short)
	h := first.acquire(t)
	kept := keep(t, h)
	first.net.SetRule(locktest.FailAll(locktest.AnyRequest, locktest.Fault{Hang: true})) // as good as SIGSTOP for all others
	next, err := s.run(t, "next").Acquire(t.Context(), 5*ttl)
	require.NoError(t, err)
	require.Equal(t, "Expired", s.get(t).Status.Previous[0].Ending)

	first.net.SetRule(nil) // wakes
	requireCode(t, fault.LockLost, h.Check(t.Context()))
	requireCode(t, fault.LockLost, lostWithin(kept, t, time.Minute))
	require.NoError(t, next.Check(t.Context()))
	requireCode(t, fault.LockLost, h.Release(t.Context()), "next@host-of-next")
	require.NoError(t, next.Check(t.Context()), "the old holder's release must not free it")
	_, err = first.Attach(t.Context())
	requireCode(t, fault.LockLost, err, "the lock was not renewed for", "next@host-of-next", "demo-2")
}

func TestAHolderPausedBeyondItsTTLGoesOnWhenNobodyCame(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	first := s.run(t, "first", short)
	h := first.acquire(t)
	require.Eventually(t, func() bool { return time.Now().After(h.Deadline()) }, 2*ttl, ttl/20)
	require.NoError(t, h.Check(t.Context()))
	require.Equal(t, "PUT demo", last(first.net.Requests()), "a proof this late must be a write")
	require.True(t, h.Deadline().After(time.Now()))
}

func TestATimeoutOfAFencedHolderIsTheLossOfItsLock(t *testing.T) {
	t.Parallel()
	s, timeout := newSite(t), fault.New(fault.Transient, "a request has timed out")
	h := s.run(t, "first", short).acquire(t)
	require.Same(t, timeout, h.ExplainError(t.Context(), timeout))
	_, err := s.run(t, "next").Acquire(t.Context(), 5*ttl)
	require.NoError(t, err)
	for _, code := range []fault.Code{fault.Transient, fault.TimedOut, fault.Unexpected} { // a Job retries each of these
		requireCode(t, fault.LockLost, h.ExplainError(t.Context(), fault.New(code, "too late")), "next@host-of-next")
	}
	require.NoError(t, h.ExplainError(t.Context(), nil))
}

func last(s []string) string { return s[len(s)-1] }

// Renewals raced with 409.
func TestRenewalsSurviveConflicts(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	first := s.run(t, "first", busy)
	h := first.acquire(t)
	kept := keep(t, h)
	var conflicts atomic.Int64
	first.net.SetRule(func(r *http.Request) *locktest.Fault {
		if r.Method != http.MethodPut || conflicts.Load() >= 3 {
			return nil
		}
		conflicts.Add(1)
		s.touch(t) // somebody labels the object between our read and our write
		return nil
	})
	before := s.get(t).Spec.Renewals
	require.Eventually(t, func() bool { return kept.Err() != nil || conflicts.Load() == 3 && s.get(t).Spec.Renewals > before }, time.Minute, 100*time.Millisecond)
	require.NoError(t, context.Cause(kept))
	require.NoError(t, h.Check(t.Context()))
}

// touch changes the object in a way that means nothing to the lock.
func (s site) touch(t *testing.T) {
	if err := s.patch(fmt.Sprintf(`{"metadata":{"annotations":{"touched":"%d"}}}`, time.Now().UnixNano())); err != nil {
		t.Errorf("touch lock: %v", err)
	}
}

func TestManyRenewersOfOneRunDontDisturbEachOther(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.run(t, "first", busy).acquire(t)
	var kept []context.Context
	for range 4 {
		other, err := s.run(t, "first", busy).Attach(t.Context())
		require.NoError(t, err)
		kept = append(kept, keep(t, other))
	}
	require.Eventually(t, func() bool { return s.get(t).Spec.Renewals > 5 }, time.Minute, 100*time.Millisecond)
	for _, k := range kept {
		require.NoError(t, context.Cause(k))
	}
	require.NoError(t, h.Check(t.Context()))
}

// Renewing in a terminating namespace: endless 403.
func TestATerminatingNamespaceIsReportedOnceAndEndsTheRun(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	// A finalizer keeps the namespace in Terminating.
	_, err := s.Admin().CoreV1().ConfigMaps(s.NS).Create(t.Context(), &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: "keep", Finalizers: []string{"rollcall.dev/test"}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	defer func() {
		_, err := s.Admin().CoreV1().ConfigMaps(s.NS).Patch(context.Background(), "keep", "application/merge-patch+json",
			[]byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
		require.NoError(t, err)
	}()
	first := s.run(t, "first", busy)
	h := first.acquire(t)
	kept, stop := h.KeepRenewed(t.Context())
	defer stop()
	require.NoError(t, s.Admin().CoreV1().Namespaces().Delete(t.Context(), s.NS, metav1.DeleteOptions{}))
	requireCode(t, fault.LockLost, lostWithin(kept, t, 2*time.Minute), "deleted", "namespace")
	stop()
	asked := len(first.net.Requests())
	_, err = s.run(t, "next").Acquire(t.Context(), time.Minute)
	requireCode(t, fault.Config, err, "namespace "+s.NS+" is being deleted")
	require.Len(t, first.net.Requests(), asked, "no renewal after the loss")
	require.LessOrEqual(t, first.log.lines("level=WARN"), 1)
}

// The same run could not take its lock again.
func TestTheLockIsReentrantForTheSameRunNotForTheSameUser(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	alice := func(o *lock.Options) { o.Holder.User, o.Holder.Host = "alice", "laptop" }
	h := s.run(t, "run-1", alice).acquire(t)
	again := s.run(t, "run-1", alice, func(o *lock.Options) { o.Holder.Step, o.Holder.Pod = "verify", "retry-2" }).acquire(t)
	require.Equal(t, h.Token(), again.Token())
	require.NoError(t, h.Check(t.Context()))
	o := s.get(t)
	require.Equal(t, "verify", o.Spec.Holder.Step)
	require.Equal(t, "retry-2", o.Spec.Holder.Pod)
	require.Empty(t, o.Status.Previous)

	_, err := s.run(t, "run-2", alice).Acquire(t.Context(), 0)
	requireCode(t, fault.LockBusy, err)
}

// Wish: contact, host, expiry, override. And: "another operation is in progress".
func TestTheRefusalTellsEverythingAboutTheHolder(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	ref := s.workflow(t, "scale-up-abc")
	s.run(t, "alice", func(o *lock.Options) { o.Holder.Run = ref }).acquire(t)
	_, err := s.run(t, "bob").Acquire(t.Context(), 0)
	requireCode(t, fault.LockBusy, err,
		"lock demo in namespace "+s.NS+" is held by another run; nothing was changed",
		"ID:         demo-1", "Token:      1", "Holder:     alice", "Host:       host-of-alice", "Pod:        pod-of-alice",
		"Run:        Workflow scale-up-abc (uid "+ref.UID+")", "Operation:  scale-up", "Step:       stake", "Reason:     more validators",
		"Since:      20", "Renewed:    20", "Expires in: 3m0s unless renewed",
		"To inspect: kubectl -n "+s.NS+" get deploymentlock demo", "To wait:    ", "ROLLCALL_LOCK_WAIT",
		"To unlock:  kubectl rollcall -n "+s.NS+" force-unlock demo-1 --reason")
	var busy *lock.BusyError
	require.ErrorAs(t, err, &busy)
	require.Equal(t, "alice", busy.Info.Holder.User)
}

// The loop printed "attempting again" but never slept, then lost the details.
func TestAWaitReallyWaitsAndItsLastRefusalHasTheDetails(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.run(t, "first", func(o *lock.Options) { o.TTL = 10 * time.Second }).acquire(t)
	keep(t, h)
	next := s.run(t, "next", newVirtualTime().use)
	_, err := next.Acquire(t.Context(), 3*time.Second)
	requireCode(t, fault.LockBusy, err, "ID:         demo-1", "Holder:     first", "; waited 3s")
	require.LessOrEqual(t, len(next.net.Requests()), 14, "%v", next.net.Requests())
	require.Equal(t, 1, next.log.lines("waiting for the lock"), "one line per 15 s: %s", next.log)
	require.Equal(t, 1, next.log.lines("id=demo-1"))
}

func TestAWaiterGetsTheLockAsSoonAsItIsFree(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.run(t, "first").acquire(t)
	next := s.run(t, "next", func(o *lock.Options) { o.Clock = neverPolls{} })
	got := next.wait(t.Context())
	require.Eventually(t, func() bool { return slices.Contains(next.net.Requests(), "WATCH deploymentlocks") }, time.Minute, 10*time.Millisecond)
	require.NoError(t, h.Release(t.Context()))
	require.Eventually(t, func() bool { return len(got) > 0 }, time.Minute, 10*time.Millisecond, "the watch wakes the waiter")
	require.NoError(t, <-got)
}

func TestAWaiterNeedsNoWatch(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.run(t, "first").acquire(t)
	next := s.run(t, "next")
	next.net.SetRule(locktest.FailAll(locktest.IsWatch, locktest.Fault{Status: http.StatusForbidden}))
	got := next.wait(t.Context())
	require.Eventually(t, func() bool { return slices.Contains(next.net.Requests(), "WATCH deploymentlocks") }, time.Minute, 10*time.Millisecond)
	require.NoError(t, h.Release(t.Context()))
	require.NoError(t, <-got)
}

func TestACancelledWaitEndsAtOnceAndNamesTheHolder(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.run(t, "first").acquire(t)
	ctx, cancel := context.WithCancel(t.Context())
	next := s.run(t, "next")
	got := next.wait(ctx)
	require.Eventually(t, func() bool { return next.log.lines("waiting for the lock") > 0 }, time.Minute, 10*time.Millisecond)
	cancel()
	err := <-got
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, "demo-1 held by first@host-of-first")
}

// A failed renewal was only logged and work went on.
func TestWorkIsCancelledWithTheCauseWhenRenewalsFail(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]locktest.Fault{
		"500":     {Status: http.StatusInternalServerError},
		"refused": {RefuseConnection: true},
		"hang":    {Hang: true}, // a hanging renew request made two leaders
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			virtual := newVirtualTime()
			first := s.run(t, "first", short, virtual.use)
			h := first.acquire(t)
			acquired := virtual.Now()
			first.net.SetRule(locktest.FailAll(locktest.AnyRequest, f))
			cause := lostWithin(keep(t, h), t, 2*time.Minute)
			requireCode(t, fault.LockLost, cause, "lock demo-1 could not be verified or renewed for 6s")
			require.Less(t, virtual.Since(acquired), ttl, "before others may start")
			require.LessOrEqual(t, first.log.lines("level=WARN"), 1, "said once: %s", first.log)
			first.net.SetRule(nil)
			requireCode(t, fault.LockLost, h.Check(t.Context()), "could not be verified")
		})
	}
}

func TestWorkIsCancelledWithinOneRenewalPeriodWhenTheLockIsTaken(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	virtual := newVirtualTime()
	h := s.run(t, "first", virtual.use).acquire(t)
	acquired := virtual.Now()
	require.NoError(t, s.run(t, "boss").ForceUnlock(t.Context(), h.ID(), "holder is on holiday"))
	cause := lostWithin(keep(t, h), t, time.Minute)
	require.Equal(t, lock.DefaultTTL/3, virtual.Since(acquired), "at the first renewal")
	requireCode(t, fault.LockLost, cause, "demo-1", "force-unlocked", "boss", "holder is on holiday")
}

func TestRenewalsSurviveTroublesOfTheAPI(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]locktest.Fault{
		"429":          {Status: http.StatusTooManyRequests},
		"500":          {Status: http.StatusInternalServerError},
		"refused":      {RefuseConnection: true},
		"hang":         {Hang: true},
		"lost answers": {DropResponse: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			first := s.run(t, "first", busy)
			h := first.acquire(t)
			kept := keep(t, h)
			before := s.get(t).Spec.Renewals
			first.net.SetRule(locktest.FailNext(2, locktest.IsWrite, f))
			require.Eventually(t, func() bool { return s.get(t).Spec.Renewals > before+1 }, time.Minute, 100*time.Millisecond)
			require.NoError(t, kept.Err())
			require.NoError(t, h.Check(t.Context()))
		})
	}
}

// Unlock impossible because the id was never printed.
func TestForceUnlockNeedsTheIDAndAReasonAndLeavesATrace(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.run(t, "first").acquire(t)
	boss := s.run(t, "boss")
	requireCode(t, fault.Config, boss.ForceUnlock(t.Context(), "demo-1", " "), "a reason is required")
	requireCode(t, fault.Config, boss.ForceUnlock(t.Context(), "demo", "why"), "not an ID of lock demo", "demo-7")
	requireCode(t, fault.Config, boss.ForceUnlock(t.Context(), "other-1", "why"), "not an ID of lock demo")
	requireCode(t, fault.Config, boss.ForceUnlock(t.Context(), "demo-9", "why"), "demo-1 held by first@host-of-first")
	require.NoError(t, h.Check(t.Context()), "refused unlocks change nothing")

	require.NoError(t, boss.ForceUnlock(t.Context(), "demo-1", "laptop was stolen"))
	require.NoError(t, boss.ForceUnlock(t.Context(), "demo-1", "laptop was stolen"), "once more changes nothing")
	o := s.get(t)
	require.Nil(t, o.Spec.Holder)
	require.EqualValues(t, 2, o.Spec.Token)
	require.Len(t, o.Status.Previous, 1)
	p := o.Status.Previous[0]
	require.Equal(t, "Forced", p.Ending)
	require.EqualValues(t, 1, p.Token)
	require.Equal(t, "first", p.User)
	require.Equal(t, "boss@host-of-boss (pod pod-of-boss): laptop was stolen", p.By)
	require.NotNil(t, p.EndedAt)
	events, err := s.Admin().CoreV1().Events(s.NS).List(t.Context(), metav1.ListOptions{FieldSelector: "reason=ForceUnlocked"})
	require.NoError(t, err)
	require.Len(t, events.Items, 1)
	require.Contains(t, events.Items[0].Message, "laptop was stolen")
	require.Equal(t, "demo", events.Items[0].InvolvedObject.Name)

	requireCode(t, fault.LockLost, h.Check(t.Context()), "force-unlocked", "laptop was stolen")
	require.EqualValues(t, 3, s.run(t, "next").acquire(t).Token())
}

// The workflows have no mutex of Argo's: the lock alone lets a crowd through, one by one.
func TestACrowdWithoutAnyOtherMutexGetsThroughOneByOne(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	tokens := oneByOne(t, 12, func(uid string) run { return s.run(t, uid, func(o *lock.Options) { o.TTL = 10 * time.Second }) })
	require.Equal(t, []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}, tokens)
}

func TestWallClocksThatAreHoursOffOrStandStillChangeNothing(t *testing.T) {
	t.Parallel()
	epoch := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, wall := range map[string]func() time.Time{
		"hours behind": func() time.Time { return time.Now().Add(-5 * time.Hour) },
		"hours ahead":  func() time.Time { return time.Now().Add(5 * time.Hour) },
		"standing":     func() time.Time { return epoch },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			h := s.run(t, "first", short, func(o *lock.Options) { o.WallClock = wall }).acquire(t)
			kept, stop := h.KeepRenewed(t.Context())
			_, err := s.run(t, "next").Acquire(t.Context(), 2*ttl)
			requireCode(t, fault.LockBusy, err)
			require.NoError(t, kept.Err())
			stop()
			_, err = s.run(t, "next", newVirtualTime().use).Acquire(t.Context(), 4*ttl)
			require.NoError(t, err)
			ended := s.get(t).Status.Previous[0]
			require.Equal(t, "Expired", ended.Ending)
			require.Regexp(t, `the lock was not renewed for 9(\.1)?s; its TTL is 9s`, ended.By)
		})
	}
}

func TestDeletingTheLockStopsTheRunAndTheTokenStillGoesUp(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	floor := func(o *lock.Options) { o.HighestKnownToken = func(context.Context) (int64, error) { return 41, nil } }
	h := s.run(t, "first", floor, busy).acquire(t)
	require.EqualValues(t, 42, h.Token())
	kept := keep(t, h)
	require.NoError(t, s.Objects(v1alpha1.LockResource).Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	requireCode(t, fault.LockLost, lostWithin(kept, t, time.Minute), "demo-42", "deleted")
	next := s.run(t, "next", func(o *lock.Options) { o.HighestKnownToken = func(context.Context) (int64, error) { return 42, nil } }).acquire(t)
	require.EqualValues(t, 43, next.Token())
}

func TestTheAPIServerRefusesATokenThatGoesDownAndANewHolderWithoutAHigherOne(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.run(t, "first").acquire(t)
	require.ErrorContains(t, s.patch(`{"spec":{"token":0}}`), "token must not decrease")
	require.ErrorContains(t, s.patch(`{"spec":{"holder":{"run":{"uid":"thief"}}}}`), "a new holder requires a token greater than the previous token")
	require.ErrorContains(t, s.patch(`{"spec":{"holder":null,"token":1,"ttlSeconds":0}}`), "ttlSeconds")
	require.NoError(t, s.patch(`{"spec":{"generation":1,"members":["a"]}}`))
	require.ErrorContains(t, s.patch(`{"spec":{"generation":1,"members":["a","b"]}}`), "changing the member clusters requires a higher generation")
}

func (s site) patch(patch string) error {
	_, err := s.Objects(v1alpha1.LockResource).Patch(context.Background(), "demo", "application/merge-patch+json", []byte(patch), metav1.PatchOptions{})
	return err
}

func TestLostAnswersNeitherLoseNorDoubleAHolding(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	first := s.run(t, "first")
	first.net.SetRule(locktest.FailNext(1, locktest.IsWrite, locktest.Fault{DropResponse: true}))
	h := first.acquire(t)
	require.EqualValues(t, 1, h.Token())
	first.net.SetRule(locktest.FailNext(1, locktest.IsWrite, locktest.Fault{DropResponse: true}))
	require.NoError(t, h.Release(t.Context()))
	o := s.get(t)
	require.Nil(t, o.Spec.Holder)
	require.Len(t, o.Status.Previous, 1)
	require.EqualValues(t, 1, o.Spec.Token)
}

func TestAStepOfTheSameRunAttachesAndOneWithoutALockIsTold(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	_, err := s.run(t, "first").Attach(t.Context())
	requireCode(t, fault.LockLost, err, "lock demo")
	h := s.run(t, "first").acquire(t)
	other, err := s.run(t, "first").Attach(t.Context())
	require.NoError(t, err)
	require.Equal(t, h.Token(), other.Token())
	require.NoError(t, other.Check(t.Context()))
	_, err = s.run(t, "stranger").Attach(t.Context())
	requireCode(t, fault.LockLost, err, "held by first@host-of-first", "demo-1")
	require.NoError(t, other.Release(t.Context()))
	_, err = s.run(t, "first").Attach(t.Context())
	requireCode(t, fault.LockLost, err, "demo-1", "was released by its own run at 20")
	require.NoError(t, h.Release(t.Context()), "released by another step of the run already")
	_, err = s.run(t, "stranger").Attach(t.Context())
	requireCode(t, fault.LockLost, err, "free", "run acquire-lock first")
}

func TestAMissingRightIsNamedAndARunThatCantBeLookedUpIsSaidOnce(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	_, err := s.run(t, "first", s.as(t, "nobody")).Acquire(t.Context(), time.Minute)
	requireCode(t, fault.Config, err, "get deploymentlocks", "grant this service account permission", s.NS)

	ref := s.workflow(t, "gone")
	s.run(t, ref.UID, short, func(o *lock.Options) { o.Holder.Run = ref }).acquire(t)
	s.deleteWorkflow(t, "gone")
	next := s.run(t, "next", s.as(t, "locker", rbacv1.PolicyRule{
		APIGroups: []string{v1alpha1.GroupVersion.Group}, Resources: []string{"deploymentlocks"}, Verbs: []string{"get", "create", "update", "watch"},
	}))
	h, err := next.Acquire(t.Context(), 5*ttl)
	require.NoError(t, err, "then the TTL tells")
	require.EqualValues(t, 2, h.Token())
	require.Equal(t, 1, next.log.lines("cannot check the run"), "%s", next.log)
	require.Contains(t, next.log.String(), "grant this service account permission to get workflows in namespace "+s.NS)
}

// as makes the lock's clients those of a service account with just these rights.
func (s site) as(t *testing.T, user string, rules ...rbacv1.PolicyRule) func(*lock.Options) {
	t.Helper()
	if len(rules) > 0 {
		_, err := s.Admin().RbacV1().Roles(s.NS).Create(t.Context(), &rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Name: user}, Rules: rules}, metav1.CreateOptions{})
		require.NoError(t, err)
		_, err = s.Admin().RbacV1().RoleBindings(s.NS).Create(t.Context(), &rbacv1.RoleBinding{
			ObjectMeta: metav1.ObjectMeta{Name: user},
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: user},
			Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: s.NS, Name: user}},
		}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	clients := s.Clients(t, t.Name(), func(c *rest.Config) { c.Impersonate.UserName = "system:serviceaccount:" + s.NS + ":" + user })
	require.Eventually(t, func() bool { // the authorizer learns of new roles in its own time
		_, err := clients.Dynamic.Resource(v1alpha1.LockResource).Namespace(s.NS).Get(t.Context(), "demo", metav1.GetOptions{})
		return apierrors.IsForbidden(err) == (len(rules) == 0)
	}, 30*time.Second, 50*time.Millisecond)
	return func(o *lock.Options) { o.Clients = clients }
}

func TestAMissingNamespaceIsTold(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.NS = "no-such-namespace"
	_, err := s.run(t, "first").Acquire(t.Context(), time.Minute)
	requireCode(t, fault.Config, err, "no-such-namespace", "create namespace")
}

func TestARenewalOutlivesARestartOfTheAPIServerAndAMissingDefinitionIsTold(t *testing.T) {
	t.Parallel()
	cp := kubetest.Start(t, kubetest.Dedicated())
	bare := site{kubetest.Site{ControlPlane: cp, NS: cp.NewNamespace(t, nil)}}
	_, err := bare.run(t, "early").Acquire(t.Context(), time.Minute)
	requireCode(t, fault.Config, err, "the DeploymentLock CRD is not installed", "manifests/crds")

	s := siteOf(t, cp)
	first := s.run(t, "first", func(o *lock.Options) { o.TTL = 90 * time.Second })
	h := first.acquire(t)
	kept := keep(t, h)
	s.KillServer(t)
	require.NoError(t, h.Check(t.Context()), "a check waits for the server")
	require.NoError(t, kept.Err())
	s.RestartServer(t)
	require.NoError(t, h.Check(t.Context()))
	require.NoError(t, h.Release(t.Context()))
}

// job makes a Job whose pods never start: there is no node.
func (s site) job(t *testing.T, name string, edit func(*batchv1.JobSpec)) v1alpha1.RunReference {
	t.Helper()
	spec := batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{Name: "c", Image: "none"}},
	}}}
	edit(&spec)
	j, err := s.Admin().BatchV1().Jobs(s.NS).Create(t.Context(), &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}, metav1.CreateOptions{})
	require.NoError(t, err)
	return v1alpha1.RunReference{APIVersion: "batch/v1", Kind: "Job", Name: name, UID: string(j.UID)}
}

func jobDeleted(t *testing.T, s site, name string) (v1alpha1.RunReference, func()) {
	ref := s.job(t, name, func(j *batchv1.JobSpec) { j.Suspend = new(true) })
	return ref, func() {
		policy := metav1.DeletePropagationBackground
		require.NoError(t, s.Admin().BatchV1().Jobs(s.NS).Delete(t.Context(), name, metav1.DeleteOptions{PropagationPolicy: &policy}))
	}
}

func jobEnds(edit func(*batchv1.JobSpec)) func(*testing.T, site, string) (v1alpha1.RunReference, func()) {
	return func(t *testing.T, s site, name string) (v1alpha1.RunReference, func()) {
		ref := s.job(t, name, edit)
		return ref, func() {
			require.Eventually(t, func() bool {
				j, err := s.Admin().BatchV1().Jobs(s.NS).Get(t.Context(), name, metav1.GetOptions{})
				require.NoError(t, err)
				for _, c := range j.Status.Conditions {
					if (c.Type == batchv1.JobFailed || c.Type == batchv1.JobComplete) && c.Status == corev1.ConditionTrue {
						return true
					}
				}
				return false
			}, time.Minute, 100*time.Millisecond)
		}
	}
}

func (s site) pod(t *testing.T, name string) v1alpha1.RunReference {
	t.Helper()
	var p *corev1.Pod
	require.Eventually(t, func() bool { // until the namespace has its service account
		var err error
		p, err = s.Admin().CoreV1().Pods(s.NS).Create(t.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "none"}}},
		}, metav1.CreateOptions{})
		return err == nil
	}, 30*time.Second, 100*time.Millisecond)
	return v1alpha1.RunReference{APIVersion: "v1", Kind: "Pod", Name: name, UID: string(p.UID)}
}

func podDeleted(t *testing.T, s site, name string) (v1alpha1.RunReference, func()) {
	return s.pod(t, name), func() {
		require.NoError(t, s.Admin().CoreV1().Pods(s.NS).Delete(t.Context(), name, metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](0)}))
	}
}

func podFailed(t *testing.T, s site, name string) (v1alpha1.RunReference, func()) {
	return s.pod(t, name), func() {
		_, err := s.Admin().CoreV1().Pods(s.NS).Patch(t.Context(), name, "application/merge-patch+json", []byte(`{"status":{"phase":"Failed"}}`), metav1.PatchOptions{}, "status")
		require.NoError(t, err)
	}
}

var workflows = schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "workflows"}

func (s site) workflow(t *testing.T, name string) v1alpha1.RunReference {
	t.Helper()
	o, err := s.Objects(workflows).Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "argoproj.io/v1alpha1", "kind": "Workflow", "metadata": map[string]any{"name": name},
	}}, metav1.CreateOptions{})
	require.NoError(t, err)
	return v1alpha1.RunReference{APIVersion: "argoproj.io/v1alpha1", Kind: "Workflow", Name: name, UID: string(o.GetUID())}
}

func (s site) deleteWorkflow(t *testing.T, name string) {
	t.Helper()
	require.NoError(t, s.Objects(workflows).Delete(t.Context(), name, metav1.DeleteOptions{}))
}

func (s site) workflowStatus(t *testing.T, name string, status map[string]any) {
	t.Helper()
	c := s.Objects(workflows)
	o, err := c.Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	o.Object["status"] = status
	_, err = c.Update(t.Context(), o, metav1.UpdateOptions{})
	require.NoError(t, err)
}

func workflowDeleted(t *testing.T, s site, name string) (v1alpha1.RunReference, func()) {
	return s.workflow(t, name), func() { s.deleteWorkflow(t, name) }
}

func workflowReplaced(t *testing.T, s site, name string) (v1alpha1.RunReference, func()) {
	return s.workflow(t, name), func() {
		s.deleteWorkflow(t, name)
		s.workflow(t, name)
	}
}

func workflowFailed(t *testing.T, s site, name string) (v1alpha1.RunReference, func()) {
	return s.workflow(t, name), func() {
		s.workflowStatus(t, name, map[string]any{"phase": "Failed", "finishedAt": "2026-01-01T00:00:00Z"})
	}
}
