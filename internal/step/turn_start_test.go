package step

import (
	"context"
	"io"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/step/spool"
)

func TestAStepThatNeverStartsDoesNotBlockItsPod(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, turnInterrupted, awaitFinalState(filepath.Join(dir, "plan")))
		require.NoError(t, spool.Dir(dir).Print(context.WithoutCancel(t.Context()), io.Discard, []string{"plan"}))
	})
}
