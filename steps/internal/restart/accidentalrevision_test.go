package restart

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestOnlyAResyncKeepsItsJailDeadlineAfterItsRevisionIsRestored(t *testing.T) {
	t.Parallel()
	const deadline = steptest.StartHeight + 60
	for kind, want := range map[v1alpha1.TransitionKind]int64{v1alpha1.TransitionResync: deadline, v1alpha1.TransitionRotate: 0, v1alpha1.TransitionHandover: 0} {
		steptest.Run(t, string(kind), func(t *testing.T, f *steptest.Fake) {
			transition := f.RecordRestart(0)
			transition.Kind, transition.JailHeight = kind, deadline
			silentTemplate(f)
			f.Validators[0].PodRevision = "bad"
			f.Validators[0].MakeUnready()
			g := runnerOn(t, f)
			require.NoError(t, g.RestoreRevision(t.Context(), 0))
			require.Equal(t, []string{"0 first"}, f.DeletedPods)
			require.True(t, g.PendingTransition(0).NoRollback)
			require.Equal(t, want, g.PendingTransition(0).JailHeight)
		})
	}
}
