//go:build integration

package network_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/test/locktest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// sites are member clusters by name: namespaces of one API server, with a
// network connection of their own. test/lock has real clusters.
type sites map[string]site

func newSites(t *testing.T, names ...string) sites {
	t.Helper()
	ss := sites{}
	for _, name := range names {
		s := newSite(t)
		_, err := s.objects().Patch(t.Context(), "demo", types.MergePatchType,
			[]byte(`{"spec":{"clusters":{"names":["`+strings.Join(names, `","`)+`"]}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		ss[name] = s
	}
	return ss
}

// store of a run in the cluster own.
func (ss sites) store(t *testing.T, own string) (*network.Store, map[string]*locktest.FaultyTransport, *observe.Output) {
	t.Helper()
	nets, clients := map[string]*locktest.FaultyTransport{}, map[string]*kube.Clients{}
	for name, s := range ss {
		clients[name], nets[name] = locktest.Client(t, s.Site)
	}
	st := network.Open(clients[own], "demo")
	l := &observe.Output{}
	st.EnableReplication(own, func() (map[string]*kube.Clients, error) { return clients, nil }, slog.New(slog.NewTextHandler(l, nil)))
	return st, nets, l
}

// eventually waits until every one of the clusters has what was written. A majority
// decides a write; a cluster that is much slower than it gets its copy afterwards.
func (ss sites) eventually(t *testing.T, has func(*v1alpha1.ValidatorNetwork) bool) {
	t.Helper()
	for name, s := range ss {
		require.Eventually(t, func() bool { return has(s.get(t)) }, time.Minute, 50*time.Millisecond, "cluster %s", name)
	}
}

func height(h int64) func(*v1alpha1.ValidatorNetwork) bool {
	return func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height = h; return true }
}

var (
	refuse = locktest.FailAll(locktest.AnyRequest, locktest.Fault{RefuseConnection: true})
	hang   = locktest.FailAll(locktest.AnyRequest, locktest.Fault{Hang: true})
	lose   = locktest.FailAll(func(r *http.Request) bool { return r.Method == http.MethodPatch }, locktest.Fault{DropResponse: true})
)

func TestEveryClusterGetsTheStateAndAMajorityIsEnough(t *testing.T) {
	t.Parallel()
	for n, spare := range map[int]int{2: 0, 3: 1, 5: 2} {
		t.Run(fmt.Sprintf("%d clusters spare %d", n, spare), func(t *testing.T) {
			t.Parallel()
			names := []string{"a", "b", "c", "d", "e"}[:n]
			ss := newSites(t, names...)
			st, nets, _ := ss.store(t, "a")
			_, err := st.SetMembership(t.Context(), 7, firstMembers(6))
			require.NoError(t, err)
			_, err = st.UpdateStatus(t.Context(), 7, height(10))
			require.NoError(t, err)
			ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool { return n.Spec.Validators == 6 && n.Status.Height == 10 })
			// The last ones go away; the first one is the run's own.
			for _, name := range names[n-spare:] {
				nets[name].SetRule(refuse)
			}
			_, err = st.UpdateStatus(t.Context(), 7, height(11))
			require.NoError(t, err)
			got, err := st.Get(t.Context())
			require.NoError(t, err)
			require.EqualValues(t, 11, got.Status.Height)

			nets[names[n-spare-1]].SetRule(refuse)
			if n-spare-1 == 0 {
				t.Fatal("the run's own cluster must stay")
			}
			_, err = st.UpdateStatus(t.Context(), 7, height(12))
			require.Equal(t, fault.Transient, fault.CodeOf(err), "%v", err)
			require.ErrorContains(t, err, fmt.Sprintf("%d of %d member clusters did not respond, %d are required", spare+1, n, kube.Majority(n)))
			for _, name := range names[n-spare-1:] {
				require.ErrorContains(t, err, "cluster "+name+":")
			}
			require.EqualValues(t, 11, ss["a"].get(t).Status.Height, "nothing is written without a majority")
		})
	}
}

func TestTheNewestOfTheCopiesCountsAndLaggardsAreRepairedAndNamed(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	st, nets, _ := ss.store(t, "a")
	_, err := st.UpdateStatus(t.Context(), 1, height(10))
	require.NoError(t, err)
	nets["c"].SetRule(refuse)
	_, err = st.SetMembership(t.Context(), 2, firstMembers(9))
	require.NoError(t, err)
	_, err = st.UpdateStatus(t.Context(), 2, height(20))
	require.NoError(t, err)
	require.EqualValues(t, 10, ss["c"].get(t).Status.Height)
	require.EqualValues(t, 4, ss["c"].get(t).Spec.Validators)

	// A run in the cluster that lags reads what the others have.
	lagging, _, log := ss.store(t, "c")
	got, err := lagging.Get(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 20, got.Status.Height)
	require.EqualValues(t, 9, got.Spec.Validators)
	require.Equal(t, ss["c"].get(t).UID, got.UID, "events are about this cluster's object")
	_, err = lagging.UpdateStatus(t.Context(), 1, height(30))
	require.Equal(t, fault.LockLost, fault.CodeOf(err), "an old token is found out here too: %v", err)

	require.NoError(t, ss["b"].objects().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	_, err = lagging.UpdateStatus(t.Context(), 3, height(30))
	require.NoError(t, err)
	ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool {
		return n.Status.Height == 30 && n.Spec.Validators == 9 && n.Status.Token == 3
	})
	require.Contains(t, log.String(), `cluster=b because="the ValidatorNetwork does not exist there"`)
	require.Contains(t, log.String(), `cluster=c because="its spec has token 0, the newest is 2"`)
	require.NotContains(t, log.String(), "cluster=a")
}

func TestANetworkThatIsGoneFromTheRunsOwnClusterComesBack(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	require.NoError(t, ss["a"].objects().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	st, _, _ := ss.store(t, "a")
	_, err := st.UpdateStatus(t.Context(), 1, height(5))
	require.NoError(t, err)
	require.EqualValues(t, 5, ss["a"].get(t).Status.Height)
}

func TestAWriteWhoseAnswersAreLostIsNotLost(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	st, nets, _ := ss.store(t, "a")
	synced(t, st)
	for _, n := range nets {
		n.SetRule(lose)
	}
	_, err := st.UpdateStatus(t.Context(), 1, height(10))
	require.Equal(t, fault.Transient, fault.CodeOf(err), "%v", err)
	for _, n := range nets {
		n.SetRule(nil)
	}
	got, err := st.Get(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 10, got.Status.Height, "the clusters have it")
	_, err = st.UpdateStatus(t.Context(), 1, height(11))
	require.NoError(t, err, "the next write builds on it")
}

// A writer that is killed between two clusters' writes leaves a state that the
// next one reads and completes.
func TestAKillBetweenAnyTwoWritesLeavesAStateThatTheNextWriteCompletes(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c"}
	for reached := range 8 { // every subset of the clusters
		t.Run(fmt.Sprintf("reached %03b", reached), func(t *testing.T) {
			t.Parallel()
			ss := newSites(t, names...)
			st, nets, _ := ss.store(t, "a")
			_, err := st.UpdateStatus(t.Context(), 1, height(10))
			require.NoError(t, err)
			for i, name := range names {
				if reached&(1<<i) == 0 {
					nets[name].SetRule(locktest.FailAll(func(r *http.Request) bool { return r.Method == http.MethodPatch }, locktest.Fault{RefuseConnection: true}))
				}
			}
			_, err = st.UpdateStatus(t.Context(), 1, height(20)) // and here the writer dies
			complete := reached == 3 || reached > 4              // a majority of three
			require.Equal(t, complete, err == nil, "%v", err)

			next, _, _ := ss.store(t, "b")
			got, err := next.UpdateStatus(t.Context(), 2, func(n *v1alpha1.ValidatorNetwork) bool {
				if complete {
					require.EqualValues(t, 20, n.Status.Height, "what a majority has is never lost")
				}
				n.Status.Bonded = 4
				return true
			})
			require.NoError(t, err)
			ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool {
				return n.Status.Height == got.Status.Height && n.Status.Bonded == 4 && n.Status.Revision == got.Status.Revision
			})
		})
	}
}

func TestAClusterThatHangsIsNotWaitedForLong(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	st, nets, log := ss.store(t, "a")
	nets["b"].SetRule(hang)
	_, err := st.UpdateStatus(t.Context(), 1, height(10))
	require.NoError(t, err)
	require.Contains(t, log.String(), "failed to update the ValidatorNetwork in a member cluster")
	require.Contains(t, log.String(), "cluster b")
	require.Contains(t, log.String(), "no response within", "it was given up after the others had answered")
}

func TestTheMemberListWithTheHighestGenerationCounts(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	_, err := ss["b"].objects().Patch(t.Context(), "demo", types.MergePatchType,
		[]byte(`{"spec":{"token":1,"clusters":{"names":["a","b"],"generation":2}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	st, _, _ := ss.store(t, "a")
	_, err = st.UpdateStatus(t.Context(), 1, height(10))
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b"}, ss["a"].get(t).Spec.Clusters.Names)
	require.Zero(t, ss["c"].get(t).Status.Height, "c is no member any more")

	delete(ss, "b")
	st, _, _ = ss.store(t, "a")
	_, err = st.Get(t.Context())
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, `no credentials for member cluster "b"; add a context with that name`)
}

func TestAStoreWithoutMembersKeepsToItsOwnCluster(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	_, err := ss["a"].store(t, "alone").UpdateStatus(t.Context(), 1, height(10))
	require.NoError(t, err)
	require.EqualValues(t, 10, ss["a"].get(t).Status.Height)
	require.Zero(t, ss["b"].get(t).Status.Height)
	require.NoError(t, ss["a"].objects().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	_, err = ss["a"].store(t, "alone").Get(t.Context())
	require.True(t, apierrors.IsNotFound(err) || fault.HasCode(err, fault.Config))
}

func TestAWriterThatIsStoppedSaysSo(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{"a"}, {"a", "b", "c"}} {
		ss := newSites(t, names...)
		st, _, _ := ss.store(t, "a")
		ctx, cancel := context.WithCancel(t.Context())
		_, err := st.UpdateStatus(ctx, 1, func(n *v1alpha1.ValidatorNetwork) bool {
			cancel()
			n.Status.Height = 10
			return true
		})
		require.ErrorIs(t, err, context.Canceled)
		require.NotContains(t, err.Error(), "%!")
	}
}

func TestAStepThatRecallsTheCopiesLosesNoOtherWrite(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	run, _, _ := ss.store(t, "a")
	step, _, _ := ss.store(t, "a")
	step.ShareCacheWith(run)
	_, err := run.UpdateStatus(t.Context(), 1, height(10))
	require.NoError(t, err)
	ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool { return n.Status.Height == 10 })

	_, err = ss["c"].objects().Patch(t.Context(), "demo", types.MergePatchType, []byte(`{"spec":{"safety":{"signedBlocks":7}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	_, err = step.UpdateStatus(t.Context(), 1, height(11))
	require.NoError(t, err)
	require.EqualValues(t, 7, ss["c"].get(t).Spec.Safety.SignedBlocks, "an edit in one other member")

	newer, nets, _ := ss.store(t, "b")
	nets["a"].SetRule(refuse)
	_, err = newer.UpdateStatus(t.Context(), 2, height(20))
	require.NoError(t, err)
	_, err = step.UpdateStatus(t.Context(), 1, height(12))
	require.Equal(t, fault.LockLost, fault.CodeOf(err), "a newer run that has not reached this cluster: %v", err)
	n, err := step.GetCached(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 20, n.Status.Height)
	require.EqualValues(t, 7, n.Spec.Safety.SignedBlocks)
}
