package drift_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
)

func TestAValidatorThatAnotherNetworkHasIsNoDrift(t *testing.T) {
	t.Parallel()
	s := settled(5)
	for _, pod := range []bool{true, false} {
		v := s.c.Get(4)
		v.StakingRecord.Status, v.SetEntry = chain.Moved, nil
		if !pod {
			v.Pod = nil
		}
		r := drift.Find(s.n, s.c, s.o)
		require.Empty(t, r.Differences)
		require.Nil(t, r.Repair)
	}
}
