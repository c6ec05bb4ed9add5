package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAThirdIsCountedInVotingPower(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		powers [3]int64
		some   roster.Ordinals
		want   bool
	}{
		"exactly a third":         {[3]int64{100, 100, 100}, roster.Ordinals{0}, true},
		"just below a third":      {[3]int64{99, 100, 100}, roster.Ordinals{0}, false},
		"most pods, little power": {[3]int64{10, 0, 100}, roster.Ordinals{0, 1}, false},
		"no recorded power":       {[3]int64{}, roster.Ordinals{0}, true},
		"no node":                 {[3]int64{100, 100, 100}, nil, false},
	} {
		n := rostered(3)
		for i, power := range c.powers {
			n.Status.Roster[i].Power = power
		}
		require.Equal(t, c.want, plan.HaveThirdOfPower(n, c.some, roster.Ordinals{0, 1, 2}), name)
	}
}
