package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
)

func TestOptionsThatAMemberCannotHaveAreRefused(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]Options{
		"ends with -a to -h":    {Name: "x-i", Mode: state.Full},
		"exactly one node":      {Name: "x-a", Mode: state.Full, Nodes: 2},
		"omit --control-plane":  {Name: "x-a", Mode: state.ControlPlane},
		"end --state with /x-a": {Name: "x-a", Mode: state.Full, State: "/states/y"},
	} {
		o.Member = true
		_, err := New(o)
		require.ErrorContains(t, err, want)
	}
}

func TestAnExistingClusterDoesNotBecomeAMember(t *testing.T) {
	t.Parallel()
	c, err := New(Options{Name: "x-c", Mode: state.Full, Member: true})
	require.NoError(t, err)
	require.NoError(t, c.requireTopology(state.Spec{Name: "x-c", Member: 3}))
	require.ErrorContains(t, c.requireTopology(state.Spec{Name: "x-c"}), "cluster --name x-c down")
}
