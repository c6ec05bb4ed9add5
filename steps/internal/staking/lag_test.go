package staking

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestABatchWaitsBrieflyWhileTheLivePowerChanges(t *testing.T) {
	t.Parallel()
	const last = steptest.StartHeight - 1 // the last canonical commit
	for name, c := range map[string]struct {
		signs      func(height int64) bool
		down, want bool
	}{
		"every validator signs":            {},
		"a validator has long been silent": {signs: steptest.NeverSigns, down: true},
		"a live validator's node is down":  {down: true, want: true},
		"a validator has missed one vote":  {signs: func(h int64) bool { return h < last }},
		"a validator has missed two votes": {signs: func(h int64) bool { return h < last-1 }, want: true},
		"a validator has just returned":    {signs: func(h int64) bool { return h == last }, want: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[2].Signs, f.Validators[2].IsUnreachable = c.signs, c.down
			found, err := f.Session(t).TakeCensus(t.Context(), census.Options{})
			require.NoError(t, err)
			var lag commitLag
			require.Equal(t, c.want, lag.mustWait(found))
			found.Height += lagBlocks
			require.False(t, lag.mustWait(found))
		})
	}
}
