package resync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestNoReplacementIsAdvisedOnAHaltedChain(t *testing.T) {
	t.Parallel()
	c := &census.Census{NodeStates: &workload.NodeStates{}}
	require.Contains(t, sharedStatefulSetAdvice(c, census.Validator{}).String(), "kubectl rollcall replace")
	c.Progress = census.ChainHalted
	require.NotContains(t, sharedStatefulSetAdvice(c, census.Validator{}).String(), "kubectl rollcall replace")
}
