package census

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// fakeSplit is a halted chain on which each node's endpoint is its app hash.
type fakeSplit struct{ fakeInspector }

func (fakeSplit) Inspect(_ context.Context, e chain.Endpoint) (chain.NodeInspection, error) {
	return chain.NodeInspection{Height: liveHead, AppHash: string(e)}, nil
}

func TestAnAppHashSplitCountsEachValidatorsPowerOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		power    int64  // of validator 1, which has two nodes; validator 0 has 3
		diverged []bool // validator 0, validator 1 and its further node
	}{
		"more nodes, but less power": {2, []bool{false, true, true}},
		"equal power":                {3, []bool{true, true, true}},
		"more power":                 {4, []bool{true, false, false}},
	} {
		k, found := taker(fakeSplit{}, liveHead, liveHead)
		k.Network.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{Name: "standby", SignsFor: "v-1"}}
		found.Get(0).SetEntry, found.Get(1).SetEntry = &chain.SetMember{Power: 3}, &chain.SetMember{Power: c.power}
		standby := *found.Get(1)
		standby.Ordinal = roster.LayoutOf(k.Network).AuxiliaryNodes()[0]
		found.Height, found.Progress, found.AuxiliaryNodes = liveHead, ChainHalted, []Validator{standby}
		k.EndpointOverride = func(o int) chain.Endpoint { return map[int]chain.Endpoint{0: "AA", 1: "BB", standby.Ordinal: "BB"}[o] }
		k.CompareAppHashes(t.Context(), found)
		for i, v := range found.AllNodes() {
			require.Equal(t, c.diverged[i], v.Divergence != "", "%s: node %d", name, i)
		}
	}
}
