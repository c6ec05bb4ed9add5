package cosmos

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestWhoGetsANewConsensusKey(t *testing.T) {
	t.Parallel()
	lately := outcome{codespace: codespaceStaking, code: 48, log: "validator has reached the max consensus pubkey rotations"}
	for name, c := range map[string]struct {
		change func(*fakeNode)
		code   fault.Code
		says   string
	}{
		"one with another key":  {func(*fakeNode) {}, fault.OK, ""},
		"one that has it":       {func(f *fakeNode) { f.record.pubKey = mustOperator(f.t, nil, words12).consensusKey }, fault.OK, ""},
		"one that isn't staked": {func(f *fakeNode) { f.record.operator = "" }, fault.Refused, "has no validator on the chain"},
		"a jailed one":          {func(f *fakeNode) { f.record.jailed = true }, fault.Refused, "restore the old key, unjail the validator"},
		"nobody, on an older chain": {func(f *fakeNode) {
			f.simulated = []outcome{{codespace: codespaceSDK, code: 2, log: "unable to resolve type URL " + urlRotateConsPubKey + ": tx parse error"}}
		}, fault.Config, "requires Cosmos SDK 0.55 or later"},
		"one that got a key lately": {func(f *fakeNode) { f.simulated = []outcome{lately, lately, lately} }, fault.Chain, "restore the old key in the Secret"},
		"one that can't pay for it": {func(f *fakeNode) {
			f.simulated = []outcome{{codespace: codespaceSDK, code: codeInsufficientFunds, log: "spendable balance 5stake is smaller than 1000000stake: insufficient funds"}}
		}, fault.Chain, "send more funds to the operator account; or restore the old key in the Secret; the validator's pod still uses that key"},
		"one that the chain swaps at this moment": {func(f *fakeNode) { f.simulated = []outcome{lately, lately} }, fault.OK, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.record.pubKey = bytes.Repeat([]byte{9}, 32)
			c.change(f)
			err := adapterFor(t, f).PreflightRotate(t.Context(), chain.OperatorRequest{Keys: mustOperator(t, nil, words12).sourceKeys})
			require.Empty(t, f.sent())
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			if c.says != "" {
				require.ErrorContains(t, err, c.says)
			}
		})
	}
}
