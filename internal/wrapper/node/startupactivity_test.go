package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlySustainedWorkCounts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		intervals      []resourceUsage // they repeat
		responds, busy bool
	}{
		"a migration":              {[]resourceUsage{{cpuTicks: 10}}, false, true},
		"an import on a slow disk": {[]resourceUsage{{diskBytes: 1 << 20}}, true, true},
		"peers and probes":         {[]resourceUsage{{cpuTicks: 10, ioBytes: 1 << 20}}, true, false},
		"garbage collections":      {[]resourceUsage{{cpuTicks: 100}, {cpuTicks: 100}, {}}, true, false},
	} {
		var meter busyTimeMeter
		var sum resourceUsage
		for i := range 30 {
			w := c.intervals[i%len(c.intervals)]
			sum = resourceUsage{sum.cpuTicks + w.cpuTicks, sum.ioBytes + w.ioBytes, sum.diskBytes + w.diskBytes}
			meter.add(sum, c.responds)
		}
		require.Equal(t, c.busy, meter.busyTime > 0, name)
	}
}
