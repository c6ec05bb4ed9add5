package readiness

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func TestABlockSyncAdvancesWhileItGainsOnTheChain(t *testing.T) {
	t.Parallel()
	var s slowStart
	now := time.Now()
	for i, c := range []struct {
		lag      time.Duration
		advances bool
	}{{3 * time.Hour, false}, {2 * time.Hour, true}, {4 * time.Hour, false}, {2*time.Hour - time.Second, false}, {time.Hour, true}} {
		s.recordBlockSync(catchUpSample{at: now, node: chain.Node{Height: int64(100 + i), BlockTime: now.Add(-c.lag)}})
		require.Equal(t, c.advances, s.madeProgress, "measurement %d", i)
	}
}

func TestAReplayReportsTheRemainingBlocksAndTheirDuration(t *testing.T) {
	t.Parallel()
	// The chain makes a block each second, and is at height 10,000 at second 0.
	start := time.Now()
	sample := func(second, height int64, headKnown bool) catchUpSample {
		s := catchUpSample{at: start.Add(time.Duration(second) * time.Second)}
		s.node = chain.Node{Height: height, BlockTime: start.Add(time.Duration(height-10_000) * time.Second)}
		if headKnown {
			s.head = 10_000 + second
		}
		return s
	}
	for name, c := range map[string]struct {
		samples []catchUpSample
		want    string
	}{
		"the first sample":          {[]catchUpSample{sample(0, 1000, true)}, "at height 1000; 9000 blocks behind"},
		"70 blocks a second":        {[]catchUpSample{sample(0, 1000, true), sample(10, 1700, true)}, "at height 1700; 8310 blocks, about 2 min to go"},
		"the chain grows meanwhile": {[]catchUpSample{sample(0, 1000, true), sample(10, 1020, true)}, "at height 1020; 8990 blocks, about 2.5 h to go"},
		"no other node is synced":   {[]catchUpSample{sample(0, 1000, false), sample(10, 1700, false)}, "at height 1700; 8310 blocks, about 2 min to go"},
		"nothing to compare with":   {[]catchUpSample{sample(0, 1000, false)}, "at height 1000"},
		"slower than the chain":     {[]catchUpSample{sample(0, 1000, true), sample(10, 1005, true)}, "at height 1005; 9005 blocks behind, and not gaining on the chain"},
		"the node starts again":     {[]catchUpSample{sample(0, 1000, true), sample(10, 20, true)}, "at height 20; 9990 blocks behind"},
	} {
		var r catchUpEstimator
		var text string
		for _, s := range c.samples {
			text = r.add(s)
		}
		require.Equal(t, "syncing blocks, "+c.want, text, name)
	}
}

func TestAStartAdvancesWhileItsLogShowsNewWork(t *testing.T) {
	t.Parallel()
	work := func(seconds int) string {
		return fmt.Sprintf(`{"msg":%q,"work":{"phase":"migrating","busySeconds":%d}}`, nodeapi.StartupActivityMessage, seconds)
	}
	s := slowStart{activityCountsUntil: time.Now().Add(time.Hour)}
	for _, c := range []struct {
		log, phase string
		restarts   int32
		advances   bool
	}{
		{"INF Ensure peers", "", 0, false},
		{"INF Applied snapshot chunk to ABCI app chunk=6 format=3 total=260", "restoring a snapshot: 7 of 260 chunks applied", 0, true},
		{`{"chunk":258,"total":260,"message":"Applied snapshot chunk to ABCI app"}`, "importing the snapshot", 0, true},
		{work(4), "migrating", 0, true},
		{work(4), "migrating", 0, false},
		{work(2), "migrating", 1, true},
		{work(6), "migrating", 2, false},
	} {
		s.madeProgress = false
		s.recordLog(&corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{RestartCount: c.restarts}}}}, c.log)
		require.Equal(t, c.advances, s.madeProgress, c.log)
		require.Equal(t, c.phase, s.phase)
	}
}

func TestWorkWithoutAMeasurableEndCountsOnlyForALimitedTime(t *testing.T) {
	t.Parallel()
	s := slowStart{activityCountsUntil: time.Now().Add(-time.Second)}
	s.recordLog(&corev1.Pod{}, fmt.Sprintf(`{"msg":%q,"work":{"phase":"migrating","busySeconds":3600}}`, nodeapi.StartupActivityMessage))
	require.False(t, s.madeProgress)
	require.True(t, s.reportsActivity, "the node gets no further time as an unmeasured process")
	require.Contains(t, s.phase, "no longer counts as progress")

	s.recordLog(&corev1.Pod{}, "INF Applied snapshot chunk to ABCI app chunk=6 format=3 total=260")
	require.True(t, s.madeProgress, "the chunks of a snapshot have an end")
}
