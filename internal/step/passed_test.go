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
	require.Zero(t, passedIn(file).lately(now), "the first step")
	passedIn(file).note(5, now, time.Minute)
	require.EqualValues(t, 5, passedIn(file).lately(now.Add(time.Minute)))
	require.Zero(t, passedIn(file).lately(now.Add(time.Minute+time.Second)), "it may have stopped since")
	require.Zero(t, passedIn(file).lately(now.Add(-time.Second)), "the clock was set back")
	require.NoError(t, os.Truncate(file, 20))
	require.Zero(t, passedIn(file).lately(now), "its writer was killed")
}
