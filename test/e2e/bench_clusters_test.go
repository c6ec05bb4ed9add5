//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/bench"
)

// The delay applies to the run's requests and to the chain's peers, but not to the plugin on the host.
// All four clusters run during all rolls, so the host has the same load.
func benchClusters(t *testing.T, _ struct{}) {
	const roundTrip = 100 * time.Millisecond
	s := newClustersSite(t, t.TempDir())
	s.startChain(t, "a", "a", "a", "a")
	s.run(t, "a", fault.OK, "adopt", "--yes", "--network", s.namespace)
	one, oneDetail := s.timeRolls(t, "one-cluster")

	for _, m := range memberNames {
		onMember(t, m, "delay", (roundTrip / 2).String())
		t.Cleanup(func() { onMember(t, m, "delay", "0") })
	}
	s = newClustersSite(t, t.TempDir())
	s.startChain(t, memberNames...)
	s.script(t, "connect")
	s.adopt(t)
	four, fourDetail := s.timeRolls(t, "four-clusters")
	bench.Report(t, bench.AtMost(fmt.Sprintf("roll in 4 clusters with round trips of %s, over one cluster", roundTrip),
		bench.Time, four/one, 1.25, "", fourDetail+" over "+oneDetail))
}

// timeRolls returns the median seconds of several rolls. One roll varies by several seconds, because a
// restarted node dials its peers after a random delay, and a kubelet may retry a mount for much longer.
func (s *clustersSite) timeRolls(t *testing.T, name string) (median float64, detail string) {
	t.Helper()
	const rounds = 3
	var times []float64
	var each []string
	for round := range rounds {
		name := fmt.Sprintf("%s-%d", name, round+1)
		require.True(t, t.Run(name, func(t *testing.T) {
			seconds := s.timeRoll(t, name)
			times, each = append(times, seconds), append(each, fmt.Sprintf("%.1f", seconds))
		}))
	}
	slices.Sort(times)
	return times[rounds/2], strings.Join(each, ", ") + " s"
}

// timeRoll returns the seconds of a roll of all validators, and writes the run's log to out/.
func (s *clustersSite) timeRoll(t *testing.T, name string) (seconds float64) {
	t.Helper()
	s.until(t, "the watcher's first check", func() bool { return len(s.resource(t).Status.Roster) > 0 })
	s.stageTemplate(t)
	s.awaitHealthy(t)
	began := time.Now()
	s.run(t, "a", fault.OK, "roll")
	seconds = time.Since(began).Seconds()
	require.True(t, s.rolled(t), "whether every pod has the new template")
	log := s.kubectl(t, "logs", "--tail=-1", "--all-containers", "job/"+s.resource(t).Status.LastOperation.Run.Name)
	require.NoError(t, os.WriteFile("../../out/roll-"+name+".log", []byte(log), 0o600))
	return seconds
}
