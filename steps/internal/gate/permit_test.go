package gate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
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

func TestWhichTransitionsCanBeRolledBack(t *testing.T) {
	t.Parallel()
	for kind, want := range map[v1alpha1.TransitionKind]bool{
		v1alpha1.TransitionRestart: true, v1alpha1.TransitionRotate: true, v1alpha1.TransitionHandover: true,
		v1alpha1.TransitionRollback: false, v1alpha1.TransitionRecover: false, v1alpha1.TransitionResync: false,
	} {
		require.Equal(t, want, Revertible(&v1alpha1.Transition{Kind: kind, FromRevision: "a", ToRevision: "b"}), kind)
		require.False(t, Revertible(&v1alpha1.Transition{Kind: kind, FromRevision: "a", ToRevision: "a"}), kind)
		require.False(t, Revertible(&v1alpha1.Transition{Kind: kind, FromRevision: "a", ToRevision: "b", NoRollback: true}), kind)
	}
}

func TestNoPodIsDeletedWithoutARecord(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "no transition", func(t *testing.T, f *steptest.Fake) {
		g := gateOn(t, f)
		require.ErrorContains(t, g.Replace(t.Context(), g.Last.Units, Order{Pod: f.Validators[0].Pod, Revision: steptest.Revision}), "no transition")
		require.Empty(t, f.Deleted)
	})
}
