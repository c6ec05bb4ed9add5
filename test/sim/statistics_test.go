//go:build sim

package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

var (
	statisticsDir = flag.String("statistics", "", "directory in which the suites of all processes store their statistics")
	complete      = flag.Bool("complete", false, "require every kind of action in the statistics, and limit the exemptions")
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
	all, random := Statistics{}, Statistics{}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		var part Statistics
		require.NoError(t, json.Unmarshal(raw, &part))
		all.Add(part)
		if strings.HasPrefix(filepath.Base(file), "TestRandomHistories-") {
			random.Add(part)
		}
	}
	fmt.Println(all)
	if *complete {
		require.Empty(t, all.Missing())
		require.NoError(t, checkExcused(random))
	}
}

// maxExcused is the percentage of the random histories that may need an exemption, as docs/status.md states.
const maxExcused = 15

// checkExcused keeps a wide exemption from hiding violations.
func checkExcused(s Statistics) error {
	excused, all := s[shareTable][withExemption][histories], s[shareTable][anyHistory][histories]
	if all == 0 || 100*excused > maxExcused*all {
		return fmt.Errorf("%d of %d random histories pass only with an exemption; the limit is %d%%", excused, all, maxExcused)
	}
	return nil
}

func TestTooManyExemptionsFail(t *testing.T) {
	s := Statistics{}
	require.Error(t, checkExcused(s), "no history was counted")
	s.add(shareTable, anyHistory, histories, 100)
	s.add(shareTable, withExemption, histories, maxExcused)
	require.NoError(t, checkExcused(s))
	s.add(shareTable, withExemption, histories, 1)
	require.ErrorContains(t, checkExcused(s), "16 of 100")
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
