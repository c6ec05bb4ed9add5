package unjail

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
	"github.com/rollcall-dev/rollcall/test/golden"
)

func TestTheRefusalThatTheRunbookShows(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "a node that is behind", func(t *testing.T, f *steptest.Fake) {
		v := f.Validators[2]
		v.Status, v.CatchingUp = chain.Jailed, true
		v.MakeUnready()
		_, err := Plan(t.Context(), f.Session(t, "validator-2"))
		require.Equal(t, fault.Refused, fault.CodeOf(err), "%v", err)
		golden.Require(t, "not-synced", fault.Describe(err).String())
	})
}
