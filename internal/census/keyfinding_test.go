package census

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestAnArrivingKeyThatTheNodeHasLoadedStaysInTheSecret(t *testing.T) {
	t.Parallel()
	k, _ := downNetwork(1, nodeContainer(0, ""))
	c := &Census{Progress: ChainHalted, NodeStates: k.Workload.(fakeWorkloads).units}
	advice := func(runningKey string) string {
		finding, found := c.KeyFinding(k.Network, Validator{
			Identity: chain.Identity{Address: "TEMPORARY"}, StakingRecord: chain.StakingRecord{Status: chain.Moved},
			KeyMismatch: "STAKED", Node: &chain.Node{Address: runningKey},
		})
		require.True(t, found)
		return finding.FullAdvice().String()
	}

	require.Equal(t, "restore the temporary key in the Secret", advice("TEMPORARY"))
	require.Regexp(t, "keep the Secret.*handover v-0 --in --floor HEIGHT", advice("STAKED"))
}
