//go:build integration

package network_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func (s site) mergePatch(t *testing.T, patch string) {
	t.Helper()
	_, err := s.objects().Patch(t.Context(), "demo", types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	require.NoError(t, err)
}

func TestAStepWritesTheRightEntryAfterTheNamesWereReordered(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.mergePatch(t, `{"spec":{"workload":{"statefulSet":"{name}","names":["a","b","c"]}}}`)
	st := s.store(t, "step")
	record := func(ordinal int, address string) *v1alpha1.ValidatorNetwork {
		n, err := st.UpdateStatus(t.Context(), 1, func(n *v1alpha1.ValidatorNetwork) bool {
			network.EnsureRosterEntry(n, ordinal).Address = address
			return true
		})
		require.NoError(t, err)
		return n
	}
	st.FreezeOrdinals(record(0, "A"))
	s.mergePatch(t, `{"spec":{"workload":{"names":["c","a","b"]}}}`)

	require.Equal(t, "A", network.RosterEntryOf(record(1, "B"), 0).Address, "the step keeps its ordinals")
	n := s.get(t)
	require.Equal(t, []string{"c", "a", "b"}, n.Spec.Workload.Names)
	require.Equal(t, []v1alpha1.RosterEntry{{Ordinal: 1, Name: "a", Address: "A", State: "Unknown"}, {Ordinal: 2, Name: "b", Address: "B", State: "Unknown"}}, n.Status.Roster)
}

func TestARequestSurvivesTheLossOfItsCluster(t *testing.T) {
	t.Parallel()
	ss := newSites(t, "a", "b", "c")
	st, _, _ := ss.store(t, "a")
	m := firstMembers(4)
	m.Retired = []string{"validator-4"}
	_, err := st.SetMembership(t.Context(), 1, m)
	require.NoError(t, err)
	ss.eventually(t, func(n *v1alpha1.ValidatorNetwork) bool { return len(n.Status.Members) == 4 })

	five := func(*v1alpha1.ValidatorNetwork) (network.MembershipEdit, error) {
		return network.MembershipEdit{Wanted: 5}, nil
	}
	require.NoError(t, st.EditMembership(t.Context(), five))
	n, err := ss.without(t, "b", "a").Get(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 5, network.TargetCount(n, network.CountInputs{}))
	require.Equal(t, []string{}, n.Spec.Retired, "an absent list would fall back to status.retired")
}
