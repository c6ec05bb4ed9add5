//go:build integration

package lock_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/test/locktest"
)

// fleet is member clusters a, b, c and so on. They are namespaces of one API
// server with networks of their own; test/lock has real ones.
type fleet map[string]site

func newFleet(t *testing.T, n int) fleet {
	f := fleet{}
	for i := range n {
		f[string(rune('a'+i))] = newSite(t)
	}
	return f
}

// founded is a fleet whose lock was held once: its member list is in force.
func founded(t *testing.T, n int, edit ...func(*lock.Options)) fleet {
	f := newFleet(t, n)
	founder, _ := f.run(t, "founder", edit...)
	require.NoError(t, f.found(t, founder).Release(t.Context()))
	return f
}

// found acquires the lock with a new member list, and waits until every cluster of that list records it. Acquire
// returns once a majority does. Until the others follow, they describe the list as being introduced.
func (f fleet) found(t *testing.T, founder run) *lock.Hold {
	t.Helper()
	h := founder.acquire(t)
	f.eventually(t, func(s v1alpha1.DeploymentLockSpec) bool { return s.FoundingGeneration == 0 }, founder.members...)
	return h
}

// nets are the networks of one run to each cluster.
type nets map[string]*locktest.FaultyTransport

func (n nets) set(r locktest.Rule, clusters ...string) {
	for _, c := range clusters {
		n[c].SetRule(r)
	}
}

var (
	away = locktest.FailAll(locktest.AnyRequest, locktest.Fault{RefuseConnection: true})
	hung = locktest.FailAll(locktest.AnyRequest, locktest.Fault{Hang: true})
)

func (f fleet) run(t *testing.T, uid string, edit ...func(*lock.Options)) (run, nets) {
	t.Helper()
	n, members := nets{}, map[string]*kube.Clients{}
	for name, s := range f {
		members[name], n[name] = locktest.Client(t, s.Site)
	}
	r := f["a"].run(t, uid, append([]func(*lock.Options){func(o *lock.Options) { o.Clients, o.Members = nil, members }}, edit...)...)
	return r, n
}

func (f fleet) names() []string { return slices.Sorted(maps.Keys(f)) }

// eventually waits for what each of the clusters must record. A majority of them
// decides an operation; the slowest one's write may still be under way after it.
func (f fleet) eventually(t *testing.T, recorded func(v1alpha1.DeploymentLockSpec) bool, clusters ...string) {
	t.Helper()
	for _, c := range clusters {
		require.Eventually(t, func() bool { return recorded(f[c].get(t).Spec) }, time.Minute, ttl/100, "cluster %s", c)
	}
}

func isFree(s v1alpha1.DeploymentLockSpec) bool { return s.Holder == nil }

func TestAMajorityOfTheClustersIsNeededAndEnough(t *testing.T) {
	t.Parallel()
	for n, spare := range map[int]int{1: 0, 2: 0, 3: 1, 5: 2} {
		t.Run(fmt.Sprintf("%d clusters spare %d", n, spare), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, n)
			founder, _ := f.run(t, "founder")
			h := founder.acquire(t)
			for _, c := range f.names() {
				require.Equal(t, "founder", f[c].get(t).Spec.Holder.User, "cluster %s", c)
			}
			other, _ := f.run(t, "other")
			_, err := other.Acquire(t.Context(), 0)
			requireCode(t, fault.LockBusy, err, "founder", "Cluster:    a: founder@")
			require.NoError(t, h.Release(t.Context()))

			names := f.names()
			lucky, net := f.run(t, "lucky")
			net.set(away, names[:spare]...)
			h, err = lucky.Acquire(t.Context(), 0)
			require.NoError(t, err)
			require.NoError(t, h.Check(t.Context()))
			require.Equal(t, spare, lucky.log.lines("member cluster is not responding"), "each by name: %s", lucky.log)
			require.NoError(t, h.Release(t.Context()))

			unlucky, net := f.run(t, "unlucky")
			net.set(away, names[:spare+1]...)
			_, err = unlucky.Acquire(t.Context(), 0)
			requireCode(t, fault.Transient, err)
			if n > 1 {
				require.ErrorContains(t, err, fmt.Sprintf("%d of %d member clusters did not respond, %d are required:", spare+1, n, n-spare))
				for _, c := range names[:spare+1] {
					require.ErrorContains(t, err, "cluster "+c+":")
				}
			}
			f.eventually(t, isFree, names...)
		})
	}
}

func TestLosersReleaseBackOffAndOneOfManyContendersWins(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	const crowd = 6
	order := oneByOne(t, crowd, func(uid string) run {
		r, _ := f.run(t, uid, func(o *lock.Options) { o.TTL = 20 * time.Second })
		return r
	})
	require.True(t, slices.IsSorted(order), "tokens in the order of the holdings: %v", order)
	require.Len(t, slices.Compact(order), crowd, "every token once")
}

func TestAMinorityThatFailsInTheMiddleDoesntStopARunLosingTheMajorityDoes(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	r, net := f.run(t, "first", busy)
	h := r.acquire(t)
	kept := keep(t, h)
	net.set(hung, "b")
	before := f["a"].get(t).Spec.Renewals
	require.Eventually(t, func() bool { return f["a"].get(t).Spec.Renewals > before+1 }, time.Minute, 100*time.Millisecond)
	require.NoError(t, context.Cause(kept))
	// Now no timeout ends a request to b: a check that waits for b never returns.
	checked := make(chan error, 1)
	returned, release := context.WithCancel(t.Context())
	net.set(func(*http.Request) *locktest.Fault {
		<-returned.Done()
		return &locktest.Fault{Hang: true}
	}, "b")
	go func() { checked <- h.Check(t.Context()) }()
	require.Eventually(t, func() bool { return len(checked) > 0 }, time.Minute, 10*time.Millisecond, "a check does not wait for a minority")
	release()
	require.NoError(t, <-checked)

	net.set(away, "c")
	requireCode(t, fault.LockLost, lostWithin(kept, t, 2*time.Minute), "could not be verified or renewed", "cluster c: ", "of 3 clusters confirm the lock, 2 are required")
}

func TestAClusterThatWasAwayOrForgotTheLockIsBroughtBackIn(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	r, net := f.run(t, "first", busy)
	net.set(away, "a")
	h := r.acquire(t)
	kept := keep(t, h)
	require.Nil(t, f["a"].get(t).Spec.Holder)
	net.set(nil, "a")
	ours := func(c string) func() bool {
		return func() bool {
			u, err := f[c].Objects(v1alpha1.LockResource).Get(t.Context(), "demo", metav1.GetOptions{})
			if err != nil {
				return false
			}
			spec, _ := u.Object["spec"].(map[string]any)
			return spec["holder"] != nil && spec["token"] == h.Token()
		}
	}
	require.Eventually(t, ours("a"), time.Minute, 100*time.Millisecond)
	require.NoError(t, f["b"].Objects(v1alpha1.LockResource).Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	require.Eventually(t, ours("b"), time.Minute, 100*time.Millisecond)
	require.NoError(t, context.Cause(kept))
	require.NoError(t, h.Release(t.Context()))
	f.eventually(t, isFree, f.names()...)
}

func TestSlowClustersAreNamedAndNotWaitedFor(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	r, net := f.run(t, "first")
	net.set(locktest.FailAll(locktest.AnyRequest, locktest.Fault{ResponseDelay: 20 * time.Second}), "b")
	h := r.acquire(t)
	require.Contains(t, r.log.String(), "cluster b: no response within 1s after the majority responded")
	info, err := r.Inspect(t.Context())
	require.NoError(t, err)
	require.True(t, info.IsHeld)
	require.Len(t, info.Clusters, 3)
	require.Contains(t, info.Clusters[1].Error, "no response within")
	require.NoError(t, h.Release(t.Context()))
}

func TestAPartitionedHolderIsFencedByTheMajority(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	r, net := f.run(t, "first", short)
	h := r.acquire(t)
	kept := keep(t, h)
	net.set(away, "a", "b")
	next, _ := f.run(t, "next")
	n, err := next.Acquire(t.Context(), 5*ttl)
	require.NoError(t, err)
	require.Greater(t, n.Token(), h.Token())
	requireCode(t, fault.LockLost, lostWithin(kept, t, ttl))
	net.set(nil, "a", "b")
	requireCode(t, fault.LockLost, h.Check(t.Context()))
	require.NoError(t, n.Check(t.Context()))
}

func TestTwoMemberListsNeverBothHaveAMajority(t *testing.T) {
	t.Parallel()
	list := func(generation int64, names ...string) func(*lock.Options) {
		return func(o *lock.Options) { o.Generation, o.Names = generation, names }
	}
	setup := func(t *testing.T) (fleet, *lock.Hold) {
		f := newFleet(t, 5)
		old, _ := f.run(t, "old", list(1, "a", "b", "c"))
		return f, f.found(t, old)
	}

	t.Run("the new list waits for the holder of the old one", func(t *testing.T) {
		t.Parallel()
		f, h := setup(t)
		// Any majority of the new list is free; c alone, its old member, is held.
		next, _ := f.run(t, "new", list(2, "c", "d", "e"))
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.LockBusy, err, "old@")
		require.NoError(t, h.Release(t.Context()))
		n := f.found(t, next)
		require.Greater(t, n.Token(), h.Token())

		late, _ := f.run(t, "late", list(1, "a", "b", "c"))
		_, err = late.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "this run's member list (a, b, c) is generation 1", "generation 2 (c, d, e)")
	})
	t.Run("the new list needs all of its clusters once", func(t *testing.T) {
		t.Parallel()
		f, h := setup(t)
		require.NoError(t, h.Release(t.Context()))
		next, net := f.run(t, "new", list(2, "c", "d", "e"))
		net.set(away, "c")
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.Transient, err, "is new, so all of its clusters must respond once", "cluster c")
		late, _ := f.run(t, "late", list(1, "a", "b", "c"))
		require.NoError(t, late.acquire(t).Release(t.Context()), "nothing was founded, so the old list is in force")
	})
	t.Run("the new list needs a majority of the old one", func(t *testing.T) {
		t.Parallel()
		f, h := setup(t)
		require.NoError(t, h.Release(t.Context()))
		next, net := f.run(t, "new", list(2, "c", "d", "e"))
		net.set(away, "a", "b")
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.Transient, err, "clusters leaving the member list did not respond", "cluster a:", "cluster b:")
		net.set(nil, "b")
		h = next.acquire(t)
		require.NoError(t, h.Release(t.Context()))
		late, net := f.run(t, "late", list(1, "a", "b", "c"))
		net.set(away, "c")
		_, err = late.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "generation 2")
	})
	t.Run("a new list that lost the race for one of its clusters is not in force", func(t *testing.T) {
		t.Parallel()
		old := list(1, "c", "d", "e")
		f := founded(t, 5, old)
		next, net := f.run(t, "new", list(2, "a", "b", "c"))
		rival, _ := f.run(t, "rival", old)
		var h *lock.Hold
		var once sync.Once
		net.set(func(r *http.Request) *locktest.Fault {
			if locktest.IsWrite(r) {
				once.Do(func() { h = rival.acquire(t) }) // a and b are written already
			}
			return nil
		}, "c")
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.LockBusy, err, "rival@")
		another, _ := f.run(t, "another", list(2, "a", "b", "c"))
		_, err = another.Acquire(t.Context(), 0)
		requireCode(t, fault.LockBusy, err, "rival@")
		require.NoError(t, h.Check(t.Context()))
		require.NoError(t, h.Release(t.Context()))
		require.Greater(t, another.acquire(t).Token(), h.Token())
	})
	t.Run("a new list whose first run died in the middle is not in force", func(t *testing.T) {
		t.Parallel()
		old := list(1, "c", "d", "e")
		f := founded(t, 5, old)
		dying, net := f.run(t, "dying", list(2, "a", "b", "c"), short)
		ctx, die := context.WithCancel(t.Context())
		net.set(func(r *http.Request) *locktest.Fault {
			if locktest.IsWrite(r) {
				die()
				net.set(away, "a", "b", "c") // a and b are written, and stay so
				return &locktest.Fault{RefuseConnection: true}
			}
			return nil
		}, "c")
		_, err := dying.Acquire(ctx, 0)
		require.Error(t, err)
		require.Equal(t, "dying", f["b"].get(t).Spec.Holder.User)
		rival, _ := f.run(t, "rival", old)
		h := rival.acquire(t)
		another, net := f.run(t, "another", list(2, "a", "b", "c"))
		net.set(locktest.FailAll(locktest.IsWrite, locktest.Fault{RequestDelay: ttl / 30}), "b")
		_, err = another.Acquire(t.Context(), 2*ttl)
		requireCode(t, fault.LockBusy, err, "rival@")
		require.NoError(t, h.Release(t.Context()))
		n := another.acquire(t)
		f.eventually(t, func(s v1alpha1.DeploymentLockSpec) bool { return s.Generation == 2 && s.FoundingGeneration == 0 }, "a", "b", "c")
		require.NoError(t, n.Release(t.Context()))
		_, err = rival.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "generation 2")
	})
	t.Run("runs of the old list are refused where the new one is being introduced", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 3)
		single := f["b"].run(t, "single")
		require.NoError(t, single.acquire(t).Release(t.Context()))
		next, net := f.run(t, "new")
		net.set(locktest.FailAll(locktest.IsWrite, locktest.Fault{Status: http.StatusForbidden}), "c")
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "c")
		_, err = single.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "generation 1 of the member list is being introduced, but", "single cluster")
		net.set(nil, "c")
		require.NoError(t, next.acquire(t).Release(t.Context()))
	})
	t.Run("a list without credentials for a cluster that leaves is told", func(t *testing.T) {
		t.Parallel()
		f, h := setup(t)
		require.NoError(t, h.Release(t.Context()))
		next, _ := f.run(t, "new", list(2, "c", "d", "e"), func(o *lock.Options) { delete(o.Members, "a") })
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "cluster a is leaving the member list", "keep the cluster in the member clusters' kubeconfig")
	})
	t.Run("another list of the same generation is refused", func(t *testing.T) {
		t.Parallel()
		f, _ := setup(t)
		next, _ := f.run(t, "new", list(1, "c", "d", "e"))
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "increase spec.clusters.generation when you change the list")
	})
	t.Run("a run that knows only one cluster is refused", func(t *testing.T) {
		t.Parallel()
		f, _ := setup(t)
		_, err := f["a"].run(t, "single").Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "the lock spans the member clusters a, b, c")
	})
	t.Run("one cluster becomes three", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 3)
		single := f["b"].run(t, "single").acquire(t)
		next, _ := f.run(t, "new")
		_, err := next.Acquire(t.Context(), 0)
		requireCode(t, fault.LockBusy, err, "single@")
		require.NoError(t, single.Release(t.Context()))
		require.Greater(t, next.acquire(t).Token(), single.Token())
	})
}

func TestForceUnlockFreesAMajority(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	r, _ := f.run(t, "first")
	h := r.acquire(t)
	boss, net := f.run(t, "boss")
	net.set(away, "c")
	require.NoError(t, boss.ForceUnlock(t.Context(), h.ID(), "gone home"))
	requireCode(t, fault.LockLost, h.Check(t.Context()), "gone home")
	require.Greater(t, func() int64 { n, _ := f.run(t, "next"); return n.acquire(t).Token() }(), h.Token())
}

func TestForceUnlockEndsAnAcquisitionUnderWay(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	boss, _ := f.run(t, "boss")
	first, net := f.run(t, "first")
	var once sync.Once
	net.set(func(r *http.Request) *locktest.Fault {
		if r.Method == http.MethodPost { // it has cluster a, and is about to create the lock in b
			once.Do(func() { require.NoError(t, boss.ForceUnlock(t.Context(), "demo-1", "wrong number")) })
		}
		return nil
	}, "b")
	require.Greater(t, first.acquire(t).Token(), int64(1), "demo-1 was force-unlocked")
}

func TestARunThatLivesInOneClusterIsLookedUpThereAndOnlyThere(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	ref := f["b"].workflow(t, "the-run")
	of := func(o *lock.Options) { o.Holder.Run = ref }
	nowhere, _ := f.run(t, ref.UID, of)
	h := nowhere.acquire(t)
	next, _ := f.run(t, "next")
	_, err := next.Acquire(t.Context(), 0)
	requireCode(t, fault.LockBusy, err)
	require.NoError(t, h.Release(t.Context()))

	ref.Cluster = "b"
	home, _ := f.run(t, ref.UID, of)
	h = home.acquire(t)
	_, err = next.Acquire(t.Context(), 0)
	requireCode(t, fault.LockBusy, err)
	f["b"].deleteWorkflow(t, "the-run")
	n, err := next.Acquire(t.Context(), 0)
	require.NoError(t, err)
	require.Greater(t, n.Token(), h.Token())
	requireCode(t, fault.LockLost, h.Check(t.Context()), "Workflow the-run no longer exists")
}

func TestTheSameRunGetsItsHoldingBackInSeveralClusters(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	r, _ := f.run(t, "first")
	h := r.acquire(t)
	again, net := f.run(t, "first")
	net.set(away, "a")
	n := again.acquire(t)
	require.Equal(t, h.Token(), n.Token())
	attached, err := again.Attach(context.WithoutCancel(t.Context()))
	require.NoError(t, err)
	require.Equal(t, h.Token(), attached.Token())
}

// A retried step that could not reach all clusters took the lock anew, over its
// own holding, and when that failed the run had neither.
func TestARunDoesNotOverwriteAHoldingThatItCannotProve(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	r, net := f.run(t, "first")
	net.set(away, "a")
	h := r.acquire(t)
	again, net := f.run(t, "first")
	net.set(away, "b")
	_, err := again.Acquire(t.Context(), 0)
	requireCode(t, fault.Transient, err, "cluster b: ", "1 confirm that this run holds lock "+h.ID()+", 2 are required to continue")
	require.NoError(t, h.Check(t.Context()))
	other, _ := f.run(t, "other")
	_, err = other.Acquire(t.Context(), 0)
	requireCode(t, fault.LockBusy, err)
	net.set(nil, "b")
	require.Equal(t, h.Token(), again.acquire(t).Token())
}

func TestOneClusterUnderTwoNamesIsNoMajority(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]fleet{"a new list": newFleet(t, 3), "a list in force": founded(t, 3)} {
		r, _ := fleet{"a": f["a"], "b": f["a"], "c": f["c"]}.run(t, "first")
		_, err := r.Acquire(t.Context(), 0)
		requireCode(t, fault.Config, err, "the members a and b are the same cluster", "clusters add")
		require.Nil(t, f["a"].get(t).Spec.Holder, name)
	}
}

func TestTheLockOfARunInALostClusterIsTakenOverAndStaysFreeWhenTheClusterReturns(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	ref := f["a"].workflow(t, "the-run")
	ref.Cluster = "a"
	lost, _ := f.run(t, ref.UID, short, func(o *lock.Options) { o.Holder.Run = ref })
	lost.acquire(t)
	next, net := f.run(t, "next")
	net.set(hung, "a")
	h, err := next.Acquire(t.Context(), time.Minute)
	require.NoError(t, err)
	require.NoError(t, h.Release(t.Context()))
	require.NotContains(t, net["a"].Requests(), "GET the-run", "each attempt would wait for that request")

	later, _ := f.run(t, "later")
	require.NotNil(t, f["a"].get(t).Spec.Holder)
	is, err := later.InspectHolder(t.Context())
	require.NoError(t, err)
	require.False(t, is.Info.IsHeld)
	require.NoError(t, later.acquire(t).Release(t.Context()))
	f.eventually(t, isFree, f.names()...)
}

func TestACopyThatMissedTheReleaseDoesNotDelayTheNextRun(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.eventually(t, isFree, f.names()...)
	first, net := f.run(t, "first")
	h := first.acquire(t)
	net.set(away, "c")
	require.NoError(t, h.Release(t.Context()))
	require.NotNil(t, f["c"].get(t).Spec.Holder)

	next, net := f.run(t, "next")
	net.set(away, "b")
	require.Greater(t, next.acquire(t).Token(), h.Token())
}

func TestAHoldingThatContinuesAfterAFailedReleaseIsNotTakenOver(t *testing.T) {
	t.Parallel()
	f := founded(t, 3)
	f.eventually(t, isFree, f.names()...)
	first, net := f.run(t, "first")
	h := first.acquire(t)
	net.set(away, "b", "c")
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	released := make(chan error, 1)
	go func() { released <- h.Release(ctx) }()
	f.eventually(t, isFree, "a")
	giveUp()
	require.Error(t, <-released)

	retry, _ := f.run(t, "first")
	continued := retry.acquire(t)
	require.Equal(t, h.Token(), continued.Token())
	other, net := f.run(t, "other")
	net.set(away, "b")
	_, err := other.Acquire(t.Context(), 0)
	requireCode(t, fault.LockBusy, err)
	require.NoError(t, continued.Check(t.Context()))
}
