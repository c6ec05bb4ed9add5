package gate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestTheOldestPermitOfABatchSetsItsDeadline(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "two permits", func(t *testing.T, f *steptest.Fake) {
		g, oldest := gateOn(t, f), time.Now().Add(-3*time.Second)
		g.permits = map[int]time.Time{0: oldest.Add(time.Second), 1: oldest}
		var got time.Time
		require.NoError(t, g.WhileSpare(t.Context(), roster.Ordinals{0, 1}, nil, func(deadline time.Time) error { got = deadline; return nil }))
		require.Equal(t, oldest.Add(DecisionLife), got)
		require.Empty(t, g.permits, "a permit allows one deletion")
	})
}

func TestOnlyAServingPodNeedsAQuorumWithoutIt(t *testing.T) {
	t.Parallel()
	for name, ready := range map[string]bool{"ready": true, "not ready": false} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[3].Signs = steptest.Never
			f.Restarted(0).Pod = string(f.Validators[0].Pod.UID)
			if !ready {
				f.Validators[0].Unready()
			}
			err := gateOn(t, f).Recreate(t.Context(), roster.Ordinals{0})
			require.Equal(t, ready, fault.Is(err, fault.Refused), "%v", err)
			require.Equal(t, ready, len(f.Deleted) == 0)
		})
	}
}

func TestTheGateMeasuresTheGapBetweenBlocks(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "one second", func(t *testing.T, f *steptest.Fake) { require.Equal(t, time.Second, gateOn(t, f).Gap) })
}

func TestNoPodIsDeletedWithoutARecord(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "no transition", func(t *testing.T, f *steptest.Fake) {
		g := gateOn(t, f)
		require.ErrorContains(t, g.Replace(t.Context(), g.Last.Units, Order{Pod: f.Validators[0].Pod, Revision: steptest.Revision}), "no transition")
		require.Empty(t, f.Deleted)
	})
}
