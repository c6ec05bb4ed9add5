//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

// The immutable Secrets make the rotation fail. Only the watcher runs until the network settles.
func TestTheKeyOfARefusedRotationBlocksDrains(t *testing.T) {
	setup := history.Setup{Watcher: true, Immutable: true}
	r := play(t, scenario(setup, on(history.Rotate, 2), on(history.Drain, 2).after(time.Minute), on(history.Reapply, 0).after(time.Minute)), false)
	trace := strings.Join(r.Trace, "\n")
	require.Nil(t, r.Violation, trace)
	watched, _, _ := strings.Cut(trace, "> reconcile until the network has settled")
	require.Regexp(t, "(?s)rotate-1 exits 5.*event Drifted: KeyMismatch: validator-2.*patch poddisruptionbudgets", watched)
	require.NotContains(t, watched, "the drain evicts")
}
