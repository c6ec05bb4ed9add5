package cosmos

import (
	"crypto/sha256"
	"testing"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func moduleAccount(t *testing.T, name string) string {
	t.Helper()
	hash := sha256.Sum256([]byte(name))
	address, err := bech32.EncodeFromBase256("cosmos", hash[:20])
	require.NoError(t, err)
	return address
}

// The paths and field numbers are written out, so that the test compares the constants with the protobuf definitions.
func TestAVoteThatCannotScheduleAnUpgradeIsRefused(t *testing.T) {
	t.Parallel()
	const (
		signal    = "/celestia.signal.v1.Query/GetUpgrade"
		circuit   = "/cosmos.circuit.v1.Query/DisabledList"
		consensus = "/cosmos.consensus.v1.Query/Params"
		send      = "/cosmos.bank.v1beta1.MsgSend"
	)
	gov, council := moduleAccount(t, "gov"), moduleAccount(t, "council")
	text := func(s string) message { return message(nil).addString(1, s) }
	sixthParam := func(m message) message { return message(nil).addMessage(1, message(nil).addMessage(6, m)) }
	for name, c := range map[string]struct {
		answers map[string]message
		refusal string
	}{
		"none of the optional modules": {},
		"x/signal":                     {map[string]message{signal: nil}, "upgrades by signalling.* kubectl rollcall roll"},
		"the upgrade is disabled":      {map[string]message{circuit: text(urlSoftwareUpgrade).addString(1, send)}, "x/circuit disables .*MsgSoftwareUpgrade"},
		"votes are disabled":           {map[string]message{circuit: text(send).addString(1, urlVote)}, "x/circuit disables .*MsgVote"},
		"another message is disabled":  {answers: map[string]message{circuit: text(send)}},
		"another authority":            {map[string]message{pathAuthority: text(council)}, council},
		"an overridden authority":      {map[string]message{consensus: sixthParam(text(council))}, council},
		"x/gov overrides another":      {answers: map[string]message{pathAuthority: text(council), consensus: sixthParam(text(gov))}},
		"an empty override":            {answers: map[string]message{consensus: sixthParam(nil)}},
		"an empty override of another": {map[string]message{pathAuthority: text(council), consensus: sixthParam(nil)}, council},
		"CometBFT 1.0's synchrony":     {answers: map[string]message{consensus: sixthParam(message(nil).addMessage(1, message(nil).addUint(2, 505_000_000)))}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			params := message(nil).addMessage(3, message(nil).addUint(1, 30)).addString(4, "0.334").addString(5, "0.5").addString(6, "0.334")
			f.answers[pathGovParams], f.answers[pathAuthority] = message(nil).addMessage(4, params), text(gov)
			for path, answer := range c.answers {
				f.answers[path] = answer
			}
			_, err := adapterFor(t, f).VoteRules(t.Context())
			if c.refusal == "" {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Refused, fault.CodeOf(err), err)
			require.Regexp(t, c.refusal, err.Error())
		})
	}
}
