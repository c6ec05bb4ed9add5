//go:build sim

package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

var (
	statisticsDir = flag.String("statistics", "", "directory in which the suites of all processes store their statistics")
	complete      = flag.Bool("complete", false, "require every kind of action in the statistics")
)

func (s *suite) storeStatistics() {
	s.t.Helper()
	if *statisticsDir == "" {
		return
	}
	raw, err := json.Marshal(s.statistics)
	require.NoError(s.t, err)
	require.NoError(s.t, os.WriteFile(filepath.Join(*statisticsDir, fmt.Sprintf("%s-%d.json", s.t.Name(), *shard)), raw, 0o600))
}

// TestStatistics prints the sum of the stored statistics.
func TestStatistics(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(*statisticsDir, "*.json"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	all := Statistics{}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		var part Statistics
		require.NoError(t, json.Unmarshal(raw, &part))
		all.Add(part)
	}
	fmt.Println(all)
	if *complete {
		require.Empty(t, all.Missing())
	}
}

func TestOnlyAnOutcomeCounts(t *testing.T) {
	late := on(history.RollOne, 2).killedAfter(1000)
	missing := play(t, scenario(history.Setup{}, late, on(history.DeletePod, 8), on(history.CrashNode, 1), on(history.Recover, 0)), false).Statistics.Missing()
	require.NotContains(t, missing, `the command "roll NAME" has never succeeded`)
	require.NotContains(t, missing, `the fault "crash the process of NAME" has never occurred`)
	require.Contains(t, missing, `the interruption "killed after" has never occurred`)
	require.Contains(t, missing, `the fault "delete the pod of NAME" has never occurred`, "validator-8 has no pod")
	require.Contains(t, missing, `the command "recover" has never succeeded`, "it is refused on a running chain")
}
