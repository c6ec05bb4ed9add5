package step

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStepsOfOnePodKnowThatTheChainMakesBlocks(t *testing.T) {
	t.Parallel()
	file, now := filepath.Join(t.TempDir(), "passed"), time.Now()
	require.Zero(t, loadRecentHeight(file).heightIfFresh(now), "the first step")
	loadRecentHeight(file).record(5, now, time.Minute)
	require.EqualValues(t, 5, loadRecentHeight(file).heightIfFresh(now.Add(time.Minute)))
	require.Zero(t, loadRecentHeight(file).heightIfFresh(now.Add(time.Minute+time.Second)), "it may have stopped since")
	require.Zero(t, loadRecentHeight(file).heightIfFresh(now.Add(-time.Second)), "the clock was set back")
	require.NoError(t, os.Truncate(file, 20))
	require.Zero(t, loadRecentHeight(file).heightIfFresh(now), "its writer was killed")
}
