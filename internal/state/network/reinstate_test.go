package network_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func TestReinstateAddsOnlyTheNamedValidators(t *testing.T) {
	t.Parallel()
	type vnet = v1alpha1.ValidatorNetwork
	for name, c := range map[string]struct {
		change  func(*vnet)
		names   string
		members string // afterwards
		retired string
		code    fault.Code
	}{
		"one of two retired validators":     {names: "b", members: "a b c", retired: "e"},
		"one that follows a spare":          {names: "e", members: "a c e", retired: "b"},
		"both":                              {names: "e b", members: "a b c e"},
		"a member":                          {names: "a", members: "a c", retired: "b e"},
		"a second time, before the plan":    {change: func(n *vnet) { n.Spec.Retired, n.Spec.Wanted = []string{"e"}, 3 }, names: "b", members: "a b c", retired: "e"},
		"after the name was cleared":        {change: func(n *vnet) { n.Spec.Retired = []string{"e"} }, names: "b", members: "a b c", retired: "e"},
		"after another name was cleared":    {change: func(n *vnet) { n.Spec.Retired = []string{"e"} }, names: "e", code: fault.Refused},
		"an unknown name":                   {names: "x", code: fault.Config},
		"above the limit":                   {change: func(n *vnet) { n.Spec.Safety.MaxValidators = 2 }, names: "b", code: fault.Config},
		"another network has its key":       {change: func(n *vnet) { network.MarkKeyMovedOut(n, 1) }, names: "b", code: fault.Refused},
		"the network has accepted no plans": {change: func(n *vnet) { n.Status = v1alpha1.ValidatorNetworkStatus{} }, names: "b", code: fault.Refused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &vnet{}
			n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"a", "b", "c", "d", "e"}}
			n.Spec.Safety.MaxValidators, n.Spec.Wanted, n.Status.Wanted = 5, 2, 2
			n.Spec.Retired, n.Status.Retired, n.Status.Members = []string{"b", "e"}, []string{"b", "e"}, []string{"a", "c"}
			for o, state := range map[int]v1alpha1.BondState{0: "Bonded", 1: "Unstaking", 2: "Bonded", 4: "Unstaked"} {
				network.EnsureRosterEntry(n, o).State = state
			}
			if c.change != nil {
				c.change(n)
			}
			request, err := network.ReinstateEdit(n, roster.LayoutOf(n), strings.Fields(c.names))
			if c.members == "" {
				require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
				return
			}
			require.NoError(t, err)
			request.Apply(n)
			order := roster.LayoutOf(n)
			members, err := order.ValidatorsForCount(int(network.TargetCount(n, network.CountInputs{})))
			require.NoError(t, err)
			require.Equal(t, c.members, strings.Join(order.Names(members), " "))
			require.Equal(t, c.retired, strings.Join(roster.RetiredNames(n), " "))
		})
	}
}
