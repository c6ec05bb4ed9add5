package unjail

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestOnlyARunWaitsForTheNodeOfAReadyPod(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		behind, unready, preview bool
		code                     fault.Code
	}{
		"a synced node":            {},
		"a ready pod is behind":    {behind: true},
		"the same in a preview":    {behind: true, preview: true, code: fault.Refused},
		"an unready pod is behind": {behind: true, unready: true, code: fault.Refused},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			v := f.Validators[0]
			v.Status, v.CatchingUp = chain.Jailed, c.behind
			if c.unready {
				v.MakeUnready()
			}
			s := f.Session(t, "validator-0")
			if c.preview {
				s.LockHold = nil
			}
			_, err := Plan(t.Context(), s)
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
		})
	}
}
