package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
	"github.com/rollcall-dev/rollcall/test/golden"
)

func TestTheRefusalThatTheRunbookShows(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "a running chain", func(t *testing.T, f *steptest.Fake) {
		_, err := Plan(t.Context(), f.Session(t), planning.Options{Timeouts: steptest.DefaultTimeouts}, "")
		require.Equal(t, fault.Refused, fault.CodeOf(err), "%v", err)
		golden.Require(t, "not-halted", fault.Describe(err).String())
	})
}
