package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

func TestShrink(t *testing.T) {
	h := history.History{Setup: history.Setup{Each: true, Watcher: true}, Actions: []history.Action{
		{Kind: history.Scale, N: 6}, {Kind: history.Roll, Interruption: history.KillAfter, At: 9, Delay: time.Second}, {Kind: history.DeletePod, During: 3},
	}}
	fails := func(h history.History) bool {
		return h.Setup.Each && slices.ContainsFunc(h.Actions, func(a history.Action) bool { return a.At == 9 })
	}
	require.Equal(t, history.History{Setup: history.Setup{Each: true}, Actions: []history.Action{{Kind: history.Roll, Interruption: history.KillAfter, At: 9}}}, Shrink(h, fails))
}
