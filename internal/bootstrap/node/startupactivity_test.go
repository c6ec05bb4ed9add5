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
		"a migration":              {[]resourceUsage{{ticks: 10}}, false, true},
		"an import on a slow disk": {[]resourceUsage{{disk: 1 << 20}}, true, true},
		"peers and probes":         {[]resourceUsage{{ticks: 10, bytes: 1 << 20}}, true, false},
		"garbage collections":      {[]resourceUsage{{ticks: 100}, {ticks: 100}, {}}, true, false},
	} {
		var meter workMeter
		var sum resourceUsage
		for i := range 30 {
			w := c.intervals[i%len(c.intervals)]
			sum = resourceUsage{sum.ticks + w.ticks, sum.bytes + w.bytes, sum.disk + w.disk}
			meter.add(sum, c.responds)
		}
		require.Equal(t, c.busy, meter.busy > 0, name)
	}
}
