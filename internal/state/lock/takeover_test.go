package lock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// heldByJob returns a lock object with a TTL of one minute. Its Job does not exist in the fake cluster 0.
func heldByJob(uid string, token int64) *v1alpha1.DeploymentLock {
	run := v1alpha1.RunReference{APIVersion: "batch/v1", Kind: "Job", Name: "scale", UID: uid, Cluster: "0"}
	return &v1alpha1.DeploymentLock{Spec: v1alpha1.DeploymentLockSpec{Token: token, TTLSeconds: 60, Holder: &v1alpha1.Holder{Run: run}}}
}

func TestWhoMayTakeALock(t *testing.T) {
	t.Parallel()
	theirs := heldByJob("theirs", 7)
	for name, c := range map[string]struct {
		reading lockReading
		want    claim
	}{
		"the cluster does not respond":    {lockReading{err: errConflict}, claim{}},
		"the lock does not exist":         {lockReading{}, claim{canTake: true}},
		"the lock is free":                {lockReading{lock: &v1alpha1.DeploymentLock{}}, claim{canTake: true}},
		"this run holds it":               {lockReading{lock: heldByJob("ours", 7)}, claim{canTake: true, heldByThisRun: true}},
		"a live run holds it":             {lockReading{lock: theirs, unchangedFor: time.Minute - 1}, claim{}},
		"a live run has not renewed it":   {lockReading{lock: theirs, unchangedFor: time.Minute}, claim{canTake: true, previousEnding: endExpired}},
		"other clusters show its release": {lockReading{lock: theirs, isLeftover: true, endedAs: endReleased}, claim{canTake: true, previousEnding: endReleased}},
		"its run no longer exists":        {lockReading{lock: heldByJob("deleted", 7)}, claim{canTake: true, previousEnding: endRunGone}},
	} {
		l := lockOn(t, 1)
		c.reading.cluster = l.members[0]
		got := l.evaluateClaim(t.Context(), c.reading, map[string]runState{"theirs": {alive: true}})
		got.lockReading, got.takeoverReason = lockReading{}, ""
		require.Equal(t, c.want, got, name)
	}
}

func TestATokenIsAboveEveryKnownToken(t *testing.T) {
	t.Parallel()
	readings := []lockReading{{lock: heldByJob("a", 7)}, {}, {lock: heldByJob("b", 5)}}
	for recorded, want := range map[int64]int64{0: 8, 6: 8, 9: 10} {
		l := lockOn(t, 3)
		if recorded > 0 {
			l.highestKnownToken = func(context.Context) (int64, error) { return recorded, nil }
		}
		token, err := l.nextToken(t.Context(), readings)
		require.NoError(t, err)
		require.Equal(t, want, token, "the network has token %d", recorded)
	}
}

func TestAHoldIsOneRunWithOneToken(t *testing.T) {
	t.Parallel()
	require.True(t, isHeldBy(heldByJob("ours", 7), "ours", 7))
	require.False(t, isHeldBy(heldByJob("ours", 8), "ours", 7))
	require.False(t, isHeldBy(heldByJob("theirs", 7), "ours", 7))
}

func TestACheckWaitsThroughAnOutageUntilItsDeadline(t *testing.T) {
	t.Parallel()
	unavailable := apierrors.NewServiceUnavailable("restarting")
	missing := apierrors.NewNotFound(v1alpha1.LockResource.GroupResource(), "demo")
	for name, c := range map[string]struct {
		failure         error
		lasts, wantWait time.Duration
		want            fault.Code
	}{
		"a short outage": {unavailable, 10 * time.Second, 10 * time.Second, fault.OK},
		"a long outage":  {unavailable, time.Hour, DefaultTTL * 2 / 3, fault.LockLost},
		"a deleted lock": {missing, 10 * time.Second, 0, fault.LockLost},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, began := lockOn(t, 1), time.Now()
			hold, err := l.acquireWithToken(t.Context(), fakeClaims(l.members, "+"), nil, requirements{minClusters: 1}, 1)
			require.NoError(t, err, name)
			l.members[0].clients.Dynamic.(*fake.FakeDynamicClient).PrependReactor("*", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
				return time.Since(began) < c.lasts, nil, c.failure
			})
			err = hold.Check(t.Context())
			require.Equal(t, c.want, fault.CodeOf(err), "%s: %v", name, err)
			require.InDelta(t, c.wantWait.Seconds(), time.Since(began).Seconds(), 2, "%s, in virtual time", name)
		})
	}
}
