package verifyconsensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func justStaked(f *steptest.Fake, ordinal int) {
	e := &f.Network.Status.Roster[ordinal]
	e.Tx, e.Signing = "AB", false
}

func TestWhatTheVerificationRequires(t *testing.T) {
	t.Parallel()
	silent := func(f *steptest.Fake) { f.Validators[0].Signs = steptest.NeverSigns }
	for name, c := range map[string]struct {
		operation        step.Operation
		desired          int
		change           func(*steptest.Fake)
		message, refusal string
	}{
		"every validator signs":           {operation.ScaleUp, 5, func(*steptest.Fake) {}, "5 validators signed 3 blocks in a row", ""},
		"a silent member":                 {operation.ScaleUp, 5, silent, "", "validator-0 to sign 3 blocks in a row"},
		"the same after a scale-down":     {operation.ScaleDown, 5, silent, "not signing: validator-0 (Bonded)", ""},
		"a jailed one after a scale-down": {operation.ScaleDown, 5, func(f *steptest.Fake) { f.Validators[0].Status = chain.Jailed }, "not signing: validator-0 (Jailed)", ""},
		"a surplus member":                {operation.ScaleDown, 4, func(*steptest.Fake) {}, "", "validator-4 to leave the consensus set"},
		"it may outlast a scale-up":       {operation.ScaleUp, 4, func(*steptest.Fake) {}, "4 validators signed", ""},
		"a halted chain":                  {operation.ScaleUp, 5, func(f *steptest.Fake) { f.LastBlock = steptest.LongPastHeight }, "", "a block after"},
		"a member stops while another joins": {operation.ScaleUp, 5, func(f *steptest.Fake) {
			f.Validators[0].Signs = func(height int64) bool { return height <= steptest.StartHeight }
			f.Validators[4].Signs = func(height int64) bool { return height > steptest.StartHeight+2 }
		}, "", "validator-0 to sign 3 blocks in a row"},
		"a new validator signs a third of the blocks": {operation.ScaleUp, 5, func(f *steptest.Fake) {
			justStaked(f, 4)
			f.Validators[4].Signs = func(height int64) bool { return height%3 == 0 }
		}, "", "validator-4 is in the consensus set, but misses too many blocks"},
		"a new validator is as late as the others": {operation.ScaleUp, 5, func(f *steptest.Fake) {
			justStaked(f, 4)
			for o, v := range f.Validators {
				v.Signs = func(height int64) bool { return height%5 != int64(o) }
			}
		}, "5 validators signed 3 recent blocks", ""},
		"an earlier validator has always been late": {operation.ScaleUp, 5, func(f *steptest.Fake) {
			f.Network.Status.Roster[4].Signing = false
			f.Validators[4].Signs = func(height int64) bool { return height%3 == 0 }
		}, "5 validators signed 3 recent blocks", ""},
		"an idle chain has no block to sign": {
			operation.ScaleUp, 5, func(f *steptest.Fake) { silent(f); f.LastBlock, f.IsIdle = steptest.LongPastHeight, true }, "their signatures will appear in that block", "",
		},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			c.change(f)
			s := f.Session(t)
			s.Common.Operation, s.DesiredValidators = c.operation, s.DesiredValidators[:c.desired]
			result, err := verify(t.Context(), s, Config{VerifyTimeout: step.WaitLimit{Blocks: 20, MinDuration: 3 * time.Minute}, VerifyPoll: 2 * time.Second})
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Contains(t, result.Message, c.message)
		})
	}
}

func TestTheTrialOfANewValidatorOutlastsTheTimeLimit(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "among late votes", func(t *testing.T, f *steptest.Fake) {
		justStaked(f, 4)
		for o, v := range f.Validators {
			v.Signs = func(height int64) bool { return height%5 != int64(o) && (o < 4 || height >= steptest.StartHeight) }
		}
		s := f.Session(t)
		s.Common.Operation = operation.ScaleUp
		_, err := verify(t.Context(), s, Config{VerifyTimeout: step.WaitLimit{MinDuration: 6 * time.Second}, VerifyPoll: time.Second})
		require.NoError(t, err)
	})
}
