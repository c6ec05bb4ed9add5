package unjail

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhenAValidatorIsUnjailed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status               chain.Status
		behind, othersSilent bool
		staleRecord          bool // which is bonded
		picked               bool
		refusal              string
	}{
		"it is jailed":                     {status: chain.Jailed, picked: true},
		"its node is behind":               {status: chain.Jailed, behind: true, picked: true, refusal: "would jail it again"},
		"the chain cannot carry its power": {status: chain.Jailed, othersSilent: true, picked: true, refusal: "could halt the chain"},
		"its node reports an old record":   {status: chain.Jailed, behind: true, staleRecord: true, picked: true, refusal: "would jail it again"},
		"it is about to join":              {status: chain.Jailed, staleRecord: true},
		"it is a member":                   {status: chain.Bonded, behind: true},
		"it has no stake":                  {status: chain.Unstaked, behind: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[0].Status, f.Validators[0].CatchingUp = c.status, c.behind
			if c.othersSilent {
				f.Validators[1].Signs = steptest.NeverSigns
			}
			found, err := f.Session(t).TakeCensus(t.Context(), census.Options{})
			require.NoError(t, err)
			if c.staleRecord {
				found.Get(0).StakingRecord.Status = chain.Bonded
			}
			p := pickIfJailed(found, 0)
			require.Equal(t, c.picked, len(p.Remaining) == 1)
			if c.refusal == "" {
				require.NoError(t, p.Refusal)
			} else {
				require.ErrorContains(t, p.Refusal, c.refusal)
			}
		})
	}
}
