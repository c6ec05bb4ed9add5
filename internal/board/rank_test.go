package board

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestManagedValidatorsWithinASetOf150(t *testing.T) {
	t.Parallel()
	p := Render(facts(many(2), 500, 1).others(148, all))
	require.Len(t, p.Validators, 2, "external validators get no rows")
	require.Equal(t, "under 0.1 %", p.Validators[1].Share)
	require.Equal(t, "148 external validators are in the set, and all are signing. By voting power among 150, validator-0 ranks 1, validator-1 ranks 150.", p.ExternalSummary)
	require.Contains(t, Render(facts(many(4), 500, 400, 2, 1).others(146, all)).ExternalSummary, "rank from 1 to 150 of 150.")
}
