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
		s.noteBlockSync(chain.Node{Height: int64(100 + i), BlockTime: now.Add(-c.lag)}, now)
		require.Equal(t, c.advances, s.advanced, "measurement %d", i)
	}
	require.Equal(t, "syncing blocks, at height 104 and 1h0m0s behind", s.phase)
}

func TestAStartAdvancesWhileItsLogShowsNewWork(t *testing.T) {
	t.Parallel()
	work := func(seconds int) string {
		return fmt.Sprintf(`{"msg":%q,"work":{"phase":"migrating","busySeconds":%d}}`, nodeapi.WorkMessage, seconds)
	}
	var s slowStart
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
		s.advanced = false
		s.noteLog(&corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{RestartCount: c.restarts}}}}, c.log)
		require.Equal(t, c.advances, s.advanced, c.log)
		require.Equal(t, c.phase, s.phase)
	}
}
