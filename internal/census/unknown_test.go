package census

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestAWitnessThatCannotBeComparedIsNoEvidence(t *testing.T) {
	t.Parallel()
	a := fakeChain{headAt: time.Now(), nodes: map[chain.Endpoint]fakeNode{
		"http://v-0": {height: liveHead, commitErr: fault.New(fault.Transient, "no response")},
		"http://w":   {height: liveHead, fork: true},
	}}
	k, c := taker(a, liveHead)
	c.Height, c.Witnesses = liveHead, []Witness{{Number: 1, Endpoint: "http://w", Node: &chain.Node{Height: liveHead}}}
	require.NoError(t, k.crossCheck(t.Context(), c, k.source(c, c.Get(0))))
	require.False(t, c.HasUsableWitness())
	require.Contains(t, c.WitnessProblem(c.Witnesses[0]), "cannot be compared")
}

// fakeSteerable records the advice of a census.
type fakeSteerable struct {
	chain.Adapter
	first    chain.Endpoint
	outdated []chain.Endpoint
}

func (f *fakeSteerable) PreferNode(first chain.Endpoint, outdated []chain.Endpoint) {
	f.first, f.outdated = first, outdated
}

func TestStakingRecordsAreNotReadFromAStuckNode(t *testing.T) {
	t.Parallel()
	a := &fakeSteerable{}
	k, c := taker(a, 900, 1000)
	c.Height = 1000
	k.steerAdapterToSyncedNodes(c)
	require.Equal(t, &fakeSteerable{first: "http://v-1", outdated: []chain.Endpoint{"http://v-0"}}, a)
}
