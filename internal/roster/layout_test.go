package roster_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestNamesStandForOrdinals(t *testing.T) {
	t.Parallel()
	each := order("{name}-pocketd", "alice", "bob", "carol")
	require.True(t, each.HasNamedValidators())
	require.Equal(t, "bob", each.Name(1))
	require.Equal(t, "validator bob", each.DisplayName(1))
	require.Equal(t, "validator-b", order("{name}-node", "validator-b").DisplayName(0), "no word twice")
	require.Equal(t, "bob-pocketd", each.StatefulSetName(1))
	require.Equal(t, "bob-pocketd-0", each.PodName(1))
	require.Equal(t, "http://bob-pocketd.net:26657 bob-pocketd-0 1 002", each.ExpandPlaceholders("http://{name}-pocketd.{namespace}:26657 {pod} {ordinal} {id}", 1))
	o, ok := each.Ordinal("carol")
	require.True(t, ok)
	require.Equal(t, 2, o)

	one := order("validator")
	require.False(t, one.HasNamedValidators())
	require.Equal(t, "validator-2", one.Name(2), "that of its pod")
	require.Equal(t, "validator-2", one.DisplayName(2))
	require.Equal(t, "validator-2-keys", one.ExpandPlaceholders("{name}-keys", 2))
	o, ok = one.Ordinal("validator-2")
	require.True(t, ok)
	require.Equal(t, 2, o)
}

func TestTheFirstThatArentRetiredAreWanted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		order   roster.Layout
		retired []string
		count   int
		want    roster.Ordinals
		err     string
	}{
		"one StatefulSet":                {order: order("validator"), count: 3, want: roster.Ordinals{0, 1, 2}},
		"one StatefulSet, one is out":    {order: order("validator"), retired: []string{"validator-1"}, count: 3, want: roster.Ordinals{0, 2, 3}},
		"names":                          {order: order("{name}", "a", "b", "c"), count: 2, want: roster.Ordinals{0, 1}},
		"names, the first is out":        {order: order("{name}", "a", "b", "c"), retired: []string{"a"}, count: 2, want: roster.Ordinals{1, 2}},
		"more than there are":            {order: order("{name}", "a", "b", "c"), retired: []string{"a"}, count: 3, err: "the desired count is 3, but only 2 of the 3 listed validators are not retired; add a name to spec.workload.names"},
		"a name that isn't there":        {order: order("{name}", "a", "b"), retired: []string{"Bob_1"}, err: `unknown validator "Bob_1": valid names are a, b`},
		"a pod that isn't the network's": {order: order("validator"), retired: []string{"bob"}, err: `unknown validator "bob": valid names are validator-0, validator-1 and so on`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, err := c.order.WithRetired(c.retired)
			var got roster.Ordinals
			if err == nil {
				got, err = o.ValidatorsForCount(c.count)
			}
			if c.err != "" {
				require.Equal(t, fault.Config, fault.CodeOf(err))
				require.ErrorContains(t, err, c.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

func TestWhoIsOnlyInTheRosterIsKnownByName(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Spec.Workload.Names = "{name}", []string{"alice", "carol"}
	n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 0, Name: "alice"}, {Ordinal: 2, Name: "bob"}}
	o := roster.LayoutOf(n)
	require.Equal(t, "bob", o.Name(2))
	require.True(t, o.IsUnlisted(2))
	require.False(t, o.IsUnlisted(1))
	_, err := o.ValidatorsForCount(3)
	require.ErrorContains(t, err, "only 2 of the 2 listed validators")
}

// order is that of a network in the namespace net.
func order(set string, names ...string) roster.Layout {
	n := &v1alpha1.ValidatorNetwork{}
	n.Namespace, n.Spec.Workload.StatefulSet, n.Spec.Workload.Names = "net", set, names
	return roster.LayoutOf(n)
}

func TestExpand(t *testing.T) {
	t.Parallel()
	for template, want := range map[string]string{
		"http://{pod}.validator.{namespace}:26657": "http://val-7.validator.net:26657",
		"{ordinal}-{pod}-{ordinal}":                "7-val-7-7",
		"fixed":                                    "fixed",
		"{unknown} {POD} {pod":                     "{unknown} {POD} {pod",
		"":                                         "",
	} {
		require.Equal(t, want, order("val").ExpandPlaceholders(template, 7), template)
	}
	require.Equal(t, "{ordinal}-0", order("{ordinal}").ExpandPlaceholders("{pod}", 0), "a replacement is not expanded again")
}

func TestOnlyListedValidatorsStayRetired(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Spec.Workload.Names = "{name}", []string{"alice", "carol"}
	n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 2, Name: "unlisted"}}
	n.Spec.Retired = []string{"unknown", "unlisted", "carol"}
	require.Equal(t, []string{"carol"}, roster.LayoutOf(n).ListedRetiredNames())
	require.Equal(t, []string{"unknown", "unlisted", "carol"}, n.Spec.Retired, "the spec is unchanged")
}
