package restart

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestARollbackStartsNoPodWithAnotherKey(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "the key of another validator", func(t *testing.T, f *steptest.Fake) {
		f.RecordRestart(0).Kind = v1alpha1.TransitionRollback
		v := f.Validators[0]
		v.Crash()
		v.PodRevision, v.SecretKeyNumber = "failed", 1
		err := New(f.Session(t), steptest.DefaultTimeouts).RevertPods(t.Context(), roster.Ordinals{0})
		require.ErrorContains(t, err, "but the chain expects")
		require.Empty(t, f.DeletedPods)
	})
}
