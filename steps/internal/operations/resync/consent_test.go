package resync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestANodeGetsOnlyTheConsentThatTheUserHasGiven(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		consent  bool
		upgraded int64
	}{
		"without consent":  {},
		"with consent":     {consent: true},
		"after an upgrade": {upgraded: 500},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.RecordRestart(0).Resync = &v1alpha1.ResyncRequest{ID: "x", DeleteFirst: c.consent}
			if c.upgraded > 0 {
				f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Height: c.upgraded}}
			}
			s := f.Session(t)
			r := (&resyncer{Runner: restart.New(s, steptest.DefaultTimeouts), session: s}).buildRequest(0)
			require.Equal(t, c.consent, r.DeleteFirst)
			require.Equal(t, c.upgraded, r.UpgradeHeight)
		})
	}
}

func TestTheDataOfASilentNodeIsDeletedFirstOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for name, breakNode := range map[string]func(*steptest.Fake){
		"the node has peers and does not sign": func(f *steptest.Fake) { f.Validators[0].Signs = steptest.NeverSigns },
		"the chain is halted":                  func(f *steptest.Fake) { f.LastBlock = steptest.LongPastHeight },
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			breakNode(f)
			observed, err := restart.New(f.Session(t), steptest.DefaultTimeouts).TakeCensus(t.Context())
			require.NoError(t, err)
			for _, requested := range []bool{false, true} {
				planned := &v1alpha1.Transition{Resync: &v1alpha1.ResyncRequest{DeleteFirst: requested}}
				setSafeguards(planned, observed, *observed.Get(0), -1, !observed.IsHalted())
				require.Equal(t, requested, planned.Resync.DeleteFirst)
			}
		})
	}
}

func TestAJobDiscardsThePreviousDataOnlyAfterAProofAndWithoutAJailing(t *testing.T) {
	t.Parallel()
	const jailed = "could get the validator jailed"
	for name, c := range map[string]struct {
		unproven, firstBlock bool
		mayMiss              func(needed int64) int64 // nil for a chain that does not jail
		refusal              string
	}{
		"the chain does not jail":     {},
		"the blocks suffice":          {mayMiss: func(needed int64) int64 { return needed }},
		"one block is lacking":        {mayMiss: func(needed int64) int64 { return needed - 1 }, refusal: jailed},
		"no block may be missed":      {mayMiss: func(int64) int64 { return 0 }, refusal: jailed},
		"no block has proven it":      {unproven: true, refusal: "no new block"},
		"the chain's pace is unknown": {firstBlock: true, refusal: "pace is unknown"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			if c.firstBlock {
				f.LastBlock = 1
			}
			s := f.Session(t)
			r := &jobReplacer{resyncer: &resyncer{Runner: restart.New(s, steptest.DefaultTimeouts), session: s}}
			f.BlocksUntilJail = -1
			if c.mayMiss != nil {
				found, err := r.TakeCensus(t.Context())
				require.NoError(t, err)
				f.BlocksUntilJail = c.mayMiss(3 * r.RestartBlocks(found))
			}
			err := r.checkSafeToDiscard(t.Context(), !c.unproven)
			if c.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refusal)
			}
		})
	}
}
