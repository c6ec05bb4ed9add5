package lock

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// lockOn returns a lock on the fake member clusters 0, 1, ...
func lockOn(t *testing.T, clusters int) *Lock {
	t.Helper()
	members := map[string]*kube.Clients{}
	for i := range clusters {
		members[strconv.Itoa(i)] = clients()
	}
	l, err := New(Options{Name: "demo", Members: members, Generation: 1, Holder: v1alpha1.Holder{Run: v1alpha1.RunReference{UID: "ours"}}})
	require.NoError(t, err)
	return l
}

// fakeClaims returns a claim on a member for each character: + is free, h is held by another run, and
// x, m and r are free, but the cluster forbids the write, reports a conflict, or forbids the renewal. Another
// run takes t over before the renewal.
func fakeClaims(members []*memberCluster, states string) (claims []claim) {
	forbidden := apierrors.NewForbidden(v1alpha1.LockResource.GroupResource(), "demo", errors.New("RBAC"))
	for i, state := range states {
		client := members[i].clients.Dynamic.(*fake.FakeDynamicClient)
		fail := func(verb string, err error) {
			client.PrependReactor(verb, "*", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, err })
		}
		// Unlike an API server, the fake sets no resource version.
		client.PrependReactor("create", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
			a.(clienttesting.CreateAction).GetObject().(*unstructured.Unstructured).SetResourceVersion("1")
			return false, nil, nil
		})
		switch state {
		case 'x':
			fail("create", forbidden)
		case 'm':
			fail("create", apierrors.NewAlreadyExists(v1alpha1.LockResource.GroupResource(), "demo"))
		case 'r':
			fail("update", forbidden)
		case 't':
			client.PrependReactor("update", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
				taken := a.(clienttesting.UpdateAction).GetObject().(*unstructured.Unstructured).DeepCopy()
				err := errors.Join(
					unstructured.SetNestedField(taken.Object, "other", "spec", "holder", "run", "uid"),
					client.Tracker().Update(a.GetResource(), taken, a.GetNamespace()),
				)
				return true, nil, apierrors.NewConflict(v1alpha1.LockResource.GroupResource(), "demo", err)
			})
		}
		claims = append(claims, claim{lockReading: lockReading{cluster: members[i]}, canTake: state != 'h'})
	}
	return claims
}

func TestTheLockIsTakenOnlyWithAMajority(t *testing.T) {
	t.Parallel()
	const won, contended, forbidden = "", "contended", "RBAC"
	founding := func(older ...string) requirements {
		return requirements{minClusters: 3, isNewList: true, previousLists: [][]string{older}}
	}
	for name, c := range map[string]struct {
		members, retired string
		requirements     requirements
		want             string
		retires          bool
	}{
		"every cluster":                      {members: "+++", requirements: requirements{minClusters: 2}, want: won},
		"two of three":                       {members: "+x+", requirements: requirements{minClusters: 2}, want: won},
		"a majority that refuses renewals":   {members: "rr+", requirements: requirements{minClusters: 2}, want: won},
		"another run has a majority":         {members: "+hh", requirements: requirements{minClusters: 2}, want: contended},
		"another run is faster":              {members: "+mm", requirements: requirements{minClusters: 2}, want: contended},
		"a majority refuses":                 {members: "+mx", requirements: requirements{minClusters: 2}, want: forbidden},
		"a new list with most of the old":    {members: "+++", retired: "+h", requirements: founding("0", "old0", "old1"), want: won, retires: true},
		"a new list without most of the old": {members: "+++", retired: "hh", requirements: founding("0", "old0", "old1"), want: contended},
		"a new list without all its members": {members: "++x", retired: "++", requirements: founding("0", "old0", "old1"), want: forbidden},
		"a new list that is taken over":      {members: "ttt", requirements: founding("0"), want: contended},
		"a new list that is not confirmed":   {members: "rrr", requirements: founding("0"), want: forbidden},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := lockOn(t, 3)
			defer time.Sleep(l.ttl) // in virtual time, for the requests that a majority has left behind
			leaving := []*memberCluster{newMemberCluster("old0", clients(), l), newMemberCluster("old1", clients(), l)}
			h, err := l.acquireWithToken(t.Context(), fakeClaims(l.members, c.members), fakeClaims(leaving, c.retired), c.requirements, 1)
			require.Equal(t, c.want == won, h != nil, name)
			switch c.want {
			case won:
				require.NoError(t, err, name)
			case contended:
				require.Same(t, errContended, err, name)
			default:
				require.ErrorContains(t, err, c.want, name)
			}
			record, err := leaving[0].get(t.Context())
			require.NoError(t, err, name)
			require.Equal(t, c.retires, record != nil, name)
		})
	}
}

func TestAnOlderListIsOutvotedOnlyByItsOwnFreeClusters(t *testing.T) {
	t.Parallel()
	on := func(cluster string, free bool, err error) claim {
		return claim{lockReading: lockReading{cluster: &memberCluster{name: cluster}, err: err}, canTake: free}
	}
	previous, a := requirements{previousLists: [][]string{{"a", "b", "c"}}}, on("a", true, nil)
	require.True(t, previous.coversPreviousLists([]claim{a, on("b", true, nil)}))
	require.False(t, previous.coversPreviousLists([]claim{a, on("b", false, nil)}))
	require.False(t, previous.coversPreviousLists([]claim{a, on("b", true, errConflict)}))
	require.False(t, previous.coversPreviousLists([]claim{a, on("d", true, nil)}))
}

func TestAnAttemptNeedsTheAnswersOfAMajority(t *testing.T) {
	t.Parallel()
	answers, silent := lockReading{}, lockReading{err: fault.New(fault.Transient, "no response")}
	require.NoError(t, lockOn(t, 3).requireQuorum([]lockReading{answers, silent, answers}))
	require.ErrorContains(t, lockOn(t, 3).requireQuorum([]lockReading{answers, silent, silent}), "2 of 3 member clusters did not respond")
	require.ErrorContains(t, lockOn(t, 4).requireQuorum([]lockReading{answers, answers, silent, silent}), "3 are required")
	require.Same(t, silent.err, lockOn(t, 1).requireQuorum([]lockReading{silent}))
}

func TestALostLockNamesTheNewestHolder(t *testing.T) {
	t.Parallel()
	heldBy := func(user string, token int64) holdCheck {
		return holdCheck{lock: &v1alpha1.DeploymentLock{Spec: v1alpha1.DeploymentLockSpec{Token: token, Holder: &v1alpha1.Holder{User: user}}}}
	}
	answers := []holdCheck{heldBy("alice", 8), heldBy("bob", 9), heldBy("carol", 9), heldBy("dave", 8)}
	require.ErrorContains(t, lockOn(t, 4).newHold(7).requireMajority(answers), "bob")
}
