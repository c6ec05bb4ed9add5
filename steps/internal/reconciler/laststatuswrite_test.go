package reconciler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestWatchersWithDifferentViewsDoNotOverwriteEachOther(t *testing.T) {
	t.Parallel()
	now, status := time.Now(), ""
	s := &step.Session{Now: func() time.Time { return now }}
	s.Network = &v1alpha1.ValidatorNetwork{Spec: v1alpha1.ValidatorNetworkSpec{Clusters: &v1alpha1.ClustersSpec{}}}
	statusAfter := func(r *LastStatusWrite, view string) string {
		require.NoError(t, r.writeUnlessRepeated(s, view, func() error {
			status = view
			s.Network.Status.Revision++
			return nil
		}))
		return status
	}
	var partial, whole LastStatusWrite
	for _, view := range []string{"without c", "without d"} {
		require.Equal(t, view, statusAfter(&partial, view))
		require.Empty(t, statusAfter(&whole, ""))
		require.Empty(t, statusAfter(&partial, view))
	}
	now = now.Add(statusYieldPeriod)
	require.NotEmpty(t, statusAfter(&partial, "without d"), "the other watcher may have stopped")
}
