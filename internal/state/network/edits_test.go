//go:build integration

package network_test

import (
	"log/slog"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/test/locktest"
)

// without returns the store of a process in the cluster own that cannot reach another cluster.
func (ss sites) without(t *testing.T, own, lost string) *network.Store {
	t.Helper()
	st, nets, _ := ss.store(t, own)
	nets[lost].SetRule(refuse)
	return st
}

func synced(t *testing.T, st *network.Store) *v1alpha1.ValidatorNetwork {
	t.Helper()
	n, err := st.Sync(t.Context())
	require.NoError(t, err)
	return n
}

// acceptedSites returns three members with an accepted count of 6, and the store of a process in a.
func acceptedSites(t *testing.T) (sites, *network.Store) {
	t.Helper()
	ss := newSites(t, "a", "b", "c")
	st, _, _ := ss.store(t, "a")
	_, err := st.SetMembership(t.Context(), 1, firstMembers(6))
	require.NoError(t, err)
	ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool { return n.Status.Wanted == 6 })
	return ss, st
}

func (s site) editAs(t *testing.T, manager, spec string) {
	t.Helper()
	_, err := s.objects().Patch(t.Context(), "demo", types.MergePatchType, []byte(`{"spec":`+spec+`}`), metav1.PatchOptions{FieldManager: manager})
	require.NoError(t, err)
}

func TestAnEditSurvivesItsClusterAndAnOutdatedCopy(t *testing.T) {
	t.Parallel()
	ss, _ := acceptedSites(t)
	for _, edit := range []string{
		`{"wanted":5}`, `{"retired":["validator-1"]}`, `{"safety":{"survive":"cluster"}}`,
		`{"upgrades":[{"name":"v2","image":"chain:2"}]}`, `{"upgrades":null}`,
		`{"workload":{"statefulSet":"{name}","names":["x","y"],"nodes":[{"name":"x","cluster":"b"}]},"clusters":{"default":"a"}}`,
	} {
		ss["c"].editAs(t, "kubectl-patch", edit)
		want := ss["c"].get(t).Spec
		synced(t, ss.without(t, "b", "a"))
		n, err := ss.without(t, "a", "c").UpdateStatus(t.Context(), 1, height(1))
		require.NoError(t, err)
		require.Equal(t, want, n.Spec, edit)
		require.Equal(t, want, ss["a"].get(t).Spec, edit)
		require.EqualValues(t, 5, network.TargetCount(n, network.CountInputs{}))
	}
}

func TestAnEditOfAnOutdatedCopyUndoesNothing(t *testing.T) {
	t.Parallel()
	ss, _ := acceptedSites(t)
	st := ss.without(t, "b", "a")
	_, err := st.SetMembership(t.Context(), 2, firstMembers(7))
	require.NoError(t, err)
	_, err = st.SetUpgradeEntry(t.Context(), v1alpha1.UpgradeSpec{Name: "v2", Image: "chain:2"})
	require.NoError(t, err)
	ss["a"].editAs(t, "kubectl-patch", `{"wanted":5,"lock":{"ttlSeconds":33}}`)

	st, _, log := ss.store(t, "a")
	synced(t, st)
	ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool {
		return n.Spec.Wanted == 7 && len(n.Spec.Upgrades) == 1 && n.Spec.Lock.TTLSeconds == 33
	})
	require.Contains(t, log.String(), "an edit of spec.wanted or spec.retired in cluster a was discarded")
}

func TestASecondEditDuringReplicationIsKept(t *testing.T) {
	t.Parallel()
	ss, _ := acceptedSites(t)
	st, nets, _ := ss.store(t, "a")
	ss["c"].editAs(t, "kubectl-patch", `{"wanted":7}`)
	again := sync.OnceFunc(func() { ss["c"].editAs(t, "kubectl-patch", `{"wanted":8}`) })
	nets["c"].SetRule(func(r *http.Request) *locktest.Fault {
		if locktest.IsWrite(r) {
			again()
		}
		return nil
	})
	require.EqualValues(t, 8, synced(t, st).Spec.Wanted)
}

func TestAReplacedCopyIsAnEditAndARecreatedCopyIsNot(t *testing.T) {
	t.Parallel()
	ss, st := acceptedSites(t)
	u, err := ss["b"].objects().Get(t.Context(), "demo", metav1.GetOptions{})
	require.NoError(t, err)
	u.SetAnnotations(nil)
	require.NoError(t, unstructured.SetNestedField(u.Object, int64(33), "spec", "lock", "ttlSeconds"))
	_, err = ss["b"].objects().Update(t.Context(), u, metav1.UpdateOptions{FieldManager: "kubectl-replace"})
	require.NoError(t, err)
	require.EqualValues(t, 33, synced(t, st).Spec.Lock.TTLSeconds)

	require.NoError(t, ss["a"].objects().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	ss["a"].create(t, "demo")
	ss["a"].mergePatch(t, `{"spec":{"clusters":{"names":["a","b","c"]}}}`)
	synced(t, st)
	require.EqualValues(t, 6, network.TargetCount(synced(t, st), network.CountInputs{}))
	ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool { return n.Spec.Lock.TTLSeconds == 33 && n.Status.Wanted == 6 })
}

func TestReplicationDoesNotTurnAnOldManifestIntoARequest(t *testing.T) {
	t.Parallel()
	ss, st := acceptedSites(t)
	ss["c"].editAs(t, "helm", `{"validators":4,"wanted":4}`)
	require.NoError(t, ss["b"].objects().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	require.NotNil(t, network.ResolveDesiredCount(synced(t, st), network.CountInputs{}).OverriddenManifest)
	require.EqualValues(t, 6, network.TargetCount(synced(t, ss.without(t, "b", "c")), network.CountInputs{}))

	_, err := st.UpdateStatusAndCount(t.Context(), 1, network.CountInputs{RunningValidators: 6}, height(1))
	require.NoError(t, err)
	ss["c"].editAs(t, "helm", `{"validators":5,"safety":{"maxValidators":5}}`)
	require.EqualValues(t, 5, network.TargetCount(synced(t, st), network.CountInputs{}), "a changed manifest counts in every member")
}

func TestMembersAgreeOnWhetherTheSpecIsObserved(t *testing.T) {
	t.Parallel()
	ss, st := acceptedSites(t)
	observed := func(n *v1alpha1.ValidatorNetwork) bool { return n.Status.ObservedGeneration == n.Generation }
	everywhere := func(want bool) {
		for name := range ss {
			other, _, _ := ss.store(t, name)
			require.Equal(t, want, observed(synced(t, other)), name)
		}
	}
	for _, edit := range []string{`{"validators":7}`, `{"validators":8}`, `{"lock":{"ttlSeconds":33}}`} {
		ss["c"].editAs(t, "kubectl-patch", edit)
		everywhere(false)
		_, err := st.UpdateStatus(t.Context(), 1, func(n *v1alpha1.ValidatorNetwork) bool {
			n.Status.ObservedGeneration = n.Generation
			return true
		})
		require.NoError(t, err)
		ss.eventually(t, observed)
		everywhere(true)
	}
}

func TestAWriteToAMinorityNeitherPrevailsNorCountsAsDone(t *testing.T) {
	t.Parallel()
	ss, st := acceptedSites(t)
	cut, nets, _ := ss.store(t, "a")
	for _, name := range []string{"b", "c"} {
		nets[name].SetRule(locktest.FailAll(locktest.IsWrite, locktest.Fault{RefuseConnection: true}))
	}
	write := func(st *network.Store, image string) error {
		_, err := st.SetUpgradeEntry(t.Context(), v1alpha1.UpgradeSpec{Name: "v2", Image: image})
		return err
	}
	require.Error(t, write(cut, "chain:failed"))
	require.Error(t, write(cut, "chain:failed"), "the entry is only in cluster a")
	_, err := cut.UpdateStatus(t.Context(), 1, height(10))
	require.Error(t, err)
	others := ss.without(t, "b", "a")
	require.NoError(t, write(others, "chain:accepted"))
	_, err = others.UpdateStatus(t.Context(), 1, height(20))
	require.NoError(t, err)

	n := synced(t, st)
	require.Equal(t, "chain:accepted", n.Spec.Upgrades[0].Image)
	require.EqualValues(t, 20, n.Status.Height)
}

func TestAStatusWriteIsOneReadAndOnePatchInAnotherMember(t *testing.T) {
	t.Parallel()
	ss, _ := acceptedSites(t)
	st, nets, _ := ss.store(t, "a")
	nets["c"].SetRule(refuse)
	_, err := st.UpdateStatus(t.Context(), 2, height(1))
	require.NoError(t, err)
	synced(t, st)
	require.Equal(t, []string{"GET demo", "PATCH status", "GET demo"}, nets["b"].Requests())
}

func TestMisconfiguredMembersAreNamedAndNothingIsWritten(t *testing.T) {
	t.Parallel()
	ss, _ := acceptedSites(t)
	refused := func(st *network.Store, message string) {
		t.Helper()
		_, err := st.UpdateStatus(t.Context(), 2, height(1))
		require.Equal(t, fault.Config, fault.CodeOf(err), "%v", err)
		require.Regexp(t, message, err.Error())
		require.Zero(t, ss["a"].get(t).Status.Height)
	}
	refused(sites{"a": ss["a"], "b": ss["a"], "c": ss["c"]}.without(t, "a", "c"), "the members a and b are the same cluster")

	clients := map[string]*kube.Clients{}
	for name, s := range ss {
		clients[name] = s.Clients(t, name)
	}
	misnamed := network.Open(clients["a"], "demo")
	misnamed.EnableReplication("b", func() (map[string]*kube.Clients, error) { return clients, nil }, slog.New(slog.DiscardHandler))
	refused(misnamed, "configured as member b, but the context b leads to another cluster")

	st, nets, _ := ss.store(t, "a")
	nets["b"].SetRule(locktest.FailAll(locktest.AnyRequest, locktest.Fault{Status: http.StatusUnauthorized}))
	nets["c"].SetRule(locktest.FailAll(locktest.AnyRequest, locktest.Fault{Status: http.StatusNotFound}))
	refused(st, `(?s)cluster b: .*rejected the credentials.*cluster c: .*CRD \S+ is not installed`)
}

func TestTheRosterFollowsNamesThatWereReorderedInAnotherMember(t *testing.T) {
	t.Parallel()
	ss, st := acceptedSites(t)
	ss["a"].mergePatch(t, `{"spec":{"workload":{"statefulSet":"{name}","names":["x","y"]}}}`)
	_, err := st.UpdateStatus(t.Context(), 1, func(n *v1alpha1.ValidatorNetwork) bool {
		network.EnsureRosterEntry(n, 0).Address = "X"
		return true
	})
	require.NoError(t, err)
	ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool { return len(n.Status.Roster) == 1 })
	ss["c"].mergePatch(t, `{"spec":{"workload":{"names":["y","x"]}}}`)
	n, err := ss.without(t, "a", "b").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, []v1alpha1.RosterEntry{{Ordinal: 1, Name: "x", Address: "X", State: "Unknown"}}, n.Status.Roster)
}

func TestAMemberWhoseCRDLacksAFieldDoesNotDropIt(t *testing.T) {
	t.Parallel()
	ss, _ := acceptedSites(t)
	st, _, _ := ss.store(t, "a")
	st.WithUpgrades(func(object map[string]any) bool {
		return unstructured.SetNestedField(object, true, "spec", "later") == nil
	})
	_, err := st.Sync(t.Context())
	require.Equal(t, fault.Config, fault.CodeOf(err), "%v", err)
	require.ErrorContains(t, err, "is older than this version of Rollcall")
}

func TestAnAnnotationInOneMemberAppliesInAll(t *testing.T) {
	t.Parallel()
	ss, _ := acceptedSites(t)
	for _, step := range []struct{ value, want string }{{`"AB"`, "AB"}, {"null", ""}} {
		ss["c"].mergePatch(t, `{"metadata":{"annotations":{"example.com/tool":"c","`+network.ForgetTxAnnotation+`":`+step.value+`}}}`)
		n, err := ss.without(t, "a", "b").Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, step.want, n.Annotations[network.ForgetTxAnnotation])
		require.NotContains(t, n.Annotations, "example.com/tool")
	}
}
