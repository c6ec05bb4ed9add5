package plan_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestThePlanStatesEachPause(t *testing.T) {
	t.Parallel()
	n := network()
	n.Spec.Safety.RestartSeconds = 40
	p, err := plan.MakeRoll(n, running(3).serving().Census, plan.RollingRestart{Ordinals: first(t, 3), AllowPause: true}, plan.Batcher{AtOnce: operation.AutoRestartLimit})
	require.NoError(t, err)
	require.Len(t, p.Batches, 3, "each restarts alone")
	var text strings.Builder
	require.NoError(t, p.Write(&text))
	require.Contains(t, text.String(), "Pause: no blocks for about 40s during each restart of validator-0, validator-1, validator-2")
	require.Equal(t, 3, strings.Count(text.String(), "paused"))

	p, err = plan.MakeRoll(n, running(4).serving().Census, plan.RollingRestart{Ordinals: first(t, 4), AllowPause: true}, plan.Batcher{AtOnce: 1})
	require.NoError(t, err)
	require.Nil(t, p.Pause)
}

func TestTheRefusalOfAPauseRepeatsTheRequest(t *testing.T) {
	t.Parallel()
	for command, r := range map[string]plan.RollingRestart{
		"roll --allow-pause":                           {Ordinals: first(t, 3)},
		"roll validator-1 --no-rollback --allow-pause": {Ordinals: roster.Ordinals{1}, NoRollback: true},
	} {
		_, err := plan.MakeRoll(network(), running(3).serving().Census, r, plan.Batcher{AtOnce: 1})
		require.Equal(t, fault.Refused, fault.CodeOf(err))
		require.Contains(t, fault.Describe(err).Next, "kubectl rollcall "+command)
	}
}

func TestAPauseDoesNotCoverASilentValidator(t *testing.T) {
	t.Parallel()
	r := plan.RollingRestart{AllowPause: true}
	batch, waitFor, err := r.NextBatch(network(), running(4).silent(3).serving().Census, roster.Ordinals{0}, 1)
	require.NoError(t, err)
	require.Empty(t, batch)
	require.Contains(t, waitFor, "validator-3 to sign")
}
