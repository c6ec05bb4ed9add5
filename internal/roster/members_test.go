package roster_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestMembersAreKeptByName(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		names, members string
		retired        string // in the spec
		wasRetired     string // in the status
		staked         string // in the roster, besides the members
		count          int
		want, skipped  string
	}{
		"a name cleared from spec.retired displaces no member": {names: "a b c d", members: "a c d", wasRetired: "b", count: 3, want: "a c d", skipped: "b"},
		"a higher count then adds that name":                   {names: "a b c d e", members: "a c d", wasRetired: "b", count: 4, want: "a b c d", skipped: "b"},
		"a cleared name joins before an earlier spare":         {names: "a b c d", members: "a b", wasRetired: "d", count: 3, want: "a b d"},
		"a name moved to the front displaces no member":        {names: "d a b c", members: "a b c", count: 3, want: "a b c", skipped: "d"},
		"a lower count removes the last member":                {names: "d a b c", members: "a b c", count: 2, want: "a b", skipped: "d"},
		"a validator that still has a stake joins first":       {names: "d a b c", members: "a b", staked: "c", count: 3, want: "a b c", skipped: "d"},
		"a retired member leaves, and no other":                {names: "a b c d", members: "a b c", retired: "b", count: 2, want: "a c"},
		"a member that is no longer listed stays":              {names: "a c d", members: "a b c", count: 3, want: "a c b"},
		"without members the list decides":                     {names: "d a b c", staked: "a b c", count: 3, want: "d a b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: strings.Fields(c.names)}
			n.Spec.Retired, n.Status.Retired, n.Status.Members = strings.Fields(c.retired), strings.Fields(c.wasRetired), strings.Fields(c.members)
			enroll(n, "Bonded", c.members+" "+c.staked)
			enroll(n, "Unstaking", c.wasRetired)
			o := roster.LayoutOf(n)
			got, err := o.ValidatorsForCount(c.count)
			require.NoError(t, err)
			require.Equal(t, c.want, strings.Join(o.Names(got), " "))
			require.Equal(t, c.skipped, strings.Join(o.Names(o.SkippedValidators()), " "))
		})
	}
}

// enroll adds roster entries. A name that is not listed gets the ordinal after the list.
func enroll(n *v1alpha1.ValidatorNetwork, state v1alpha1.BondState, names string) {
	for name := range strings.FieldsSeq(names) {
		ordinal, ok := roster.LayoutOf(n).Ordinal(name)
		if !ok {
			ordinal = len(n.Spec.Workload.Names)
		}
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(ordinal), Name: name, State: state})
	}
}

func TestThePodOfASkippedValidatorDoesNotCount(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Status.Members = "v", []string{"v-0", "v-1", "v-3", "v-4"}
	o := roster.LayoutOf(n)
	require.True(t, o.IsRetiredOrSkipped(2))
	for replicas, want := range map[int]int{3: 2, 4: 3, 5: 4, 6: 6} {
		require.Equal(t, want, o.ValidatorCountForReplicas(replicas), "%d replicas", replicas)
		wanted, err := o.ValidatorsForCount(want)
		require.NoError(t, err)
		require.Less(t, wanted[len(wanted)-1], replicas, "the count needs no more than its %d replicas", replicas)
	}
}

func TestAReturningValidatorJoinsBeforeASkippedOne(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Spec.Retired, n.Status.Members = "v", []string{"v-3"}, []string{"v-0", "v-2"}
	got, err := roster.LayoutOf(n).WithReinstated([]string{"v-3"}).ValidatorsForCount(3)
	require.NoError(t, err)
	require.Equal(t, roster.Ordinals{0, 2, 3}, got)
}

func TestTheTemplatesSecretIsFoundByItsOwnOrdinal(t *testing.T) {
	t.Parallel()
	o := order("{name}-node", "alice", "bob")
	secret, err := o.ExpandPlaceholdersForName("keys-{ordinal}", "bob")
	require.NoError(t, err)
	require.Equal(t, "keys-1", secret)
	secret, err = o.ExpandPlaceholdersForName("{pod}-keys", "template")
	require.NoError(t, err)
	require.Equal(t, "template-node-0-keys", secret)
	_, err = o.ExpandPlaceholdersForName("keys-{id}", "template")
	require.Equal(t, fault.Config, fault.CodeOf(err), "a template that is not listed has no ordinal")
}
