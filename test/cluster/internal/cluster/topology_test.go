package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
)

func TestNodesAndZones(t *testing.T) {
	t.Parallel()
	single, four := &state.Spec{Name: "one"}, &state.Spec{Name: "one", Workers: 4, Zones: 2}
	cases := map[string]struct {
		nodes, zones int
		existing     *state.Spec
		want         string
	}{
		"too many nodes are refused":             {17, 0, nil, "17 nodes: use 1 to 16"},
		"more zones than nodes are refused":      {4, 5, nil, "5 zones for 4 nodes: use 1 to 4"},
		"zones without nodes are refused":        {0, 3, nil, "zones need several nodes"},
		"a cluster keeps its nodes":              {0, 0, four, ""},
		"a cluster keeps its zones":              {4, 0, four, ""},
		"one node is the default":                {1, 0, single, ""},
		"a single node gets no workers":          {4, 0, single, "exists with one node"},
		"workers do not become a single node":    {1, 0, four, "exists with 4 worker nodes in 2 zones"},
		"the zones of a cluster do not change":   {4, 4, four, "exists with 4 worker nodes in 2 zones"},
		"the same nodes and zones are no change": {4, 2, four, ""},
	}
	for name, tt := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := options(t)
			o.Mode, o.Nodes, o.Zones = state.Full, tt.nodes, tt.zones
			c, err := New(o)
			if tt.existing != nil {
				require.NoError(t, err)
				err = c.requireTopology(*tt.existing)
			}
			if tt.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorIs(t, err, ErrBadOption)
			require.ErrorContains(t, err, tt.want)
		})
	}
}
