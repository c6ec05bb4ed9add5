//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// One upgrade varies by several seconds, because a restarted node dials its peers after a random delay.
func benchSentries(t *testing.T, s *sentrySite) {
	const rounds = 3
	var names, images []string
	for i := range 2 * rounds {
		names = append(names, fmt.Sprint("v", i+2))
		images = append(images, s.release(t, names[i], names...))
	}
	s.start(t, s.release(t, "first"), fourBehindSentries)
	var gaps []float64
	for i, image := range images {
		height := s.vote(t, names[i])
		if i < rounds {
			s.rollcall(t, "upgrade", image)
		} else {
			s.upgradeByScript(t, image, height)
		}
		gaps = append(gaps, s.longestGap(t, height).Seconds())
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	bench.Report(t, bench.AtMost("time without a block in an upgrade behind sentries, over the baseline", bench.Time,
		median(gaps[:rounds])/median(gaps[rounds:]), 1.1, "times", fmt.Sprintf("medians of %.1f s and %.1f s", gaps[:rounds], gaps[rounds:])))
}

// upgradeByScript replaces all pods as soon as all nodes have halted.
func (s *sentrySite) upgradeByScript(t *testing.T, image string, height int64) {
	t.Helper()
	s.kubectl(t, "patch", "statefulsets", "validator", "sentry", "rpc", "--type=merge", "-p", useOnDelete)
	observe.Until(t, limit, 100*time.Millisecond, "the upgrade height", func(context.Context) error {
		if !s.reached(t, ownPods, height) {
			return fmt.Errorf("a node is below height %d", height)
		}
		return nil
	})
	s.kubectl(t, "set", "image", "statefulsets", "--all", "node="+image)
	s.kubectl(t, "delete", "pods", "-l", ownPods, "--wait=false")
	s.audit.height, s.audit.grewAt = height, time.Now() // the chain reader has not polled meanwhile
}

// longestGap waits for the blocks after an upgrade, and returns the longest time between two of them.
func (s *sentrySite) longestGap(t *testing.T, height int64) (gap time.Duration) {
	t.Helper()
	const after = 5
	s.until(t, "the blocks after the upgrade", func() bool { return s.audit.height > height+after })
	s.awaitHealthy(t)
	s.query(t, "the blocks around the upgrade", func(ctx context.Context, node chainview.Node) error {
		blocks, err := node.Blocks(ctx, height-1, height+after)
		for i := 1; i < len(blocks); i++ {
			gap = max(gap, blocks[i].Time.Sub(blocks[i-1].Time))
		}
		return err
	})
	return gap
}
