//go:build sim

package sim

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

// A roll of one validator at a time violates no invariant, so this test requires the batches, and
// that reconcile finishes a roll that was killed in the middle of one.
func TestAutomaticBatches(t *testing.T) {
	restarting := regexp.MustCompile(`msg="restarting ([^"]+)"`)
	rolled := func(roll action) (r Result, trace string) {
		h := scenario(history.Setup{Large: true}, action{Kind: history.Scale, N: history.LargeValidators}, roll)
		r = play(t, h, true)
		trace = h.String() + "\n" + strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, trace)
		require.True(t, r.Ready, trace)
		require.Equal(t, history.LargeValidators, strings.Count(trace, "is created: chain:v1, sign, edit 1"), "each validator gets the template once\n%s", trace)
		return r, trace
	}
	r, trace := rolled(on(history.RollTemplate, 0))
	require.NoError(t, r.Commands[1].Err, trace)
	var sizes []int
	for _, batch := range restarting.FindAllStringSubmatch(trace, -1) {
		sizes = append(sizes, len(strings.Split(batch[1], ",")))
	}
	require.Equal(t, []int{1, 3, 3, 3, 3}, sizes, trace)

	// Five consecutive effects include one between two deletions of a batch.
	for effect := range 5 {
		rolled(on(history.RollTemplate, 0).killedAfter(r.Commands[1].Effects/2 + effect))
	}
}
