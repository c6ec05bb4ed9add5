package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestANodeThatRespondsLateShowsNoNewBlock(t *testing.T) {
	t.Parallel()
	seen := initialHeights{}
	for _, poll := range []struct {
		nodes map[int]chain.Node
		grew  bool
	}{
		{nodes: nil},
		{nodes: map[int]chain.Node{0: {Height: 99}}},
		{nodes: map[int]chain.Node{0: {Height: 99}, 1: {Height: 100}}},
		{nodes: map[int]chain.Node{0: {Height: 100}, 2: {Height: 200, CatchingUp: true}}},
		{nodes: map[int]chain.Node{0: {Height: 101}}, grew: true},
	} {
		_, grew := seen.observe(poll.nodes)
		require.Equal(t, poll.grew, grew, poll.nodes)
	}
}
