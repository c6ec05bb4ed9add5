package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestShrink(t *testing.T) {
	h := History{Setup: Setup{Each: true, Watcher: true}, Actions: []Action{
		{Kind: Scale, N: 6}, {Kind: Roll, Interruption: KillAfter, At: 9, Delay: time.Second}, {Kind: DeletePod, During: 3},
	}}
	fails := func(h History) bool {
		return h.Setup.Each && slices.ContainsFunc(h.Actions, func(a Action) bool { return a.At == 9 })
	}
	require.Equal(t, History{Setup: Setup{Each: true}, Actions: []Action{{Kind: Roll, Interruption: KillAfter, At: 9}}}, Shrink(h, fails))
}
