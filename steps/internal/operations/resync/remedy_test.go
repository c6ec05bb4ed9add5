package resync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestNoReplacementIsAdvisedOnAHaltedChain(t *testing.T) {
	t.Parallel()
	c := &census.Census{Units: &workload.Units{}}
	require.Contains(t, sharedSetRemedy(c, census.Validator{}).String(), "kubectl rollcall replace")
	c.Progress = census.Stopped
	require.NotContains(t, sharedSetRemedy(c, census.Validator{}).String(), "kubectl rollcall replace")
}
