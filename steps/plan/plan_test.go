package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

func TestEveryOperationHasAPlanner(t *testing.T) {
	t.Parallel()
	for _, o := range operation.All {
		require.NotNil(t, planners[o.Name], o.Name)
	}
}
