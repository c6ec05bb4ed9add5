//go:build e2e

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/bench"
)

// benchAnswers measures how long a person waits for what changes nothing.
func (d *demo) benchAnswers(t *testing.T) {
	d.at(t, 4)
	report := func(name string, goal float64, do func()) {
		var took []time.Duration
		for range max(*rounds, 3) {
			took = append(took, timeOf(do))
		}
		bench.Report(t, bench.AtMost(name, bench.Time, median(took), goal, "s", list(took)))
	}
	for _, c := range []struct {
		command string
		goal    float64
	}{{"plan 5", 3}, {"status", 0.6}, {"history", 0.6}, {"doctor", 0.6}} {
		report("kubectl rollcall "+c.command, c.goal, func() { d.ok(t, "kubectl", pluginArgs(strings.Fields(c.command)...)...) })
	}
	report("a run that is refused at once, from argo submit to the answer", 12, func() {
		require.Equal(t, 2, d.run(t, "scale-down", 3, "network="+networkName).failure(t).ExitCode, "below the minimum")
	})
	report("the same number again", 11, func() { d.byRun(t, 4) })
}

// benchOwnCluster has the suite's cluster stand for somebody's own, which has no demo yet.
func (d *demo) benchOwnCluster(t *testing.T) {
	d.ok(t, "kubectl", "delete", "namespace", namespace)
	took := timeOf(func() {
		d.ok(t, "make", "demo", "KUBE_CONTEXT="+clusterName(), "IMAGES=out", "LOAD=bin/cluster --name "+clusterName()+" load")
	})
	bench.Report(t, bench.AtMost("make demo with a cluster of one's own and the images at hand", bench.Time, took.Seconds(), 120, "s", ""))
}

func timeOf(do func()) time.Duration {
	start := time.Now()
	do()
	return time.Since(start)
}
