package board

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

func TestTheBoardShowsWhichLossHaltsTheChain(t *testing.T) {
	t.Parallel()
	f := facts(many(5))
	require.Empty(t, Render(f).Domains, "the pods cannot be read")

	f.Locations = map[int]domains.Location{0: {Node: "n0", Zone: "a"}, 1: {Node: "n1", Zone: "a"}, 2: {Node: "n2", Zone: "b"}, 3: {Node: "n3", Zone: "c"}, 4: {Node: "n4"}}
	shown := Render(f).Domains
	require.Equal(t, "The chain survives the loss of any one Kubernetes node.", shown[0].Summary)
	require.Equal(t, DomainGroup{
		Title: "Zones", Summary: "Losing zone a would halt the chain: 300 of 500 voting power would sign, and more than 333 is required.",
		Domains: []Domain{{"a", "40 %", true}, {"b", "20 %", false}, {"c", "20 %", false}, {"unknown", "20 %", false}},
	}, shown[1])
}
