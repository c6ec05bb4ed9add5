//go:build sim

package sim

import (
	"regexp"
	"slices"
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

// sevenInPairs is a network whose rolls restart two validators at a time, each with a long trial.
func sevenInPairs(each bool) history.Setup {
	stakes := history.Stakes{100, 100, 100, 100, 100, 100, 100}
	return history.Setup{Each: each, NoBudget: true, World: history.World{Stakes: stakes, AtOnce: 2, MinReadySeconds: 70}}
}

func TestACrashedValidatorIsRolledBackBeforeTheRestOfItsBatch(t *testing.T) {
	r := play(t, scenario(sevenInPairs(false), action{Kind: history.RollCrashingOne, N: 4}), true)
	require.Nil(t, r.Violation, strings.Join(r.Trace, "\n"))
	require.ErrorContains(t, r.LastErr, "validator-4 did not sign with the new pod template, and the batch of validator-3, validator-4 was rolled back")
	require.NotContains(t, r.LastErr.Error(), "validator-3, validator-4 did not")
}

func TestThePlanShowsTheBatchesAndTrialsOfItsRun(t *testing.T) {
	for each, trials := range map[bool]int{false: 4, true: 1} {
		r := play(t, scenario(sevenInPairs(each), on(history.RollTemplate, 0)), true)
		require.NoError(t, r.LastErr)
		batches := strings.Split(strings.Join(r.Trace, "\n"), `msg="restarting `)[1:]
		require.Len(t, batches, 4)
		require.Len(t, slices.DeleteFunc(batches, func(log string) bool { return !strings.Contains(log, "for its trial") }), trials)
		require.Contains(t, string(r.Printed), "The first validator must stay ready for 1m10s")
		require.Equal(t, trials > 1, strings.Contains(string(r.Printed), "Each further batch must stay ready for up to 1m10s"))
	}
}
