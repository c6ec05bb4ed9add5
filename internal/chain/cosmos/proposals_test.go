package cosmos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestUpgradesInTheirVotingPeriod(t *testing.T) {
	t.Parallel()
	plan := message(nil).addString(1, "v2").addUint(3, 500)
	legacy := packAny(urlUpgradeProposal, message(nil).addString(1, "title").addMessage(3, plan))
	for i, content := range []message{
		packAny(urlSoftwareUpgrade, message(nil).addMessage(2, plan)), packAny("/atomone.gov.v1.MsgExecLegacyContent", message(nil).addMessage(1, legacy)), legacy,
	} {
		f, path := newFake(t), proposalPaths[i]
		// x/gov accepts an invalid plan, which must not hide the other proposals.
		others := message(nil).addUint(1, 106).addMessage(2, packAny("/cosmos.bank.v1beta1.MsgSend", nil)).addMessage(2, packAny(urlSoftwareUpgrade, nil))
		f.answers[path] = message(nil).addMessage(1, others).addMessage(1, message(nil).addUint(1, 107).addMessage(2, content))
		found, err := adapterFor(t, f).ProposedUpgradesAt(t.Context(), f.Endpoint)
		require.NoError(t, err)
		require.Equal(t, []chain.Proposal{{ID: 107, Upgrade: chain.Upgrade{Name: "v2", Height: 500}}}, found)
		from, err := nestedStringParser(4, 1)(f.requests[path])
		require.NoError(t, err)
		require.Equal(t, []byte{7: 8}, []byte(from), "the first of 100 proposals")
	}
	for answer, fails := range map[outcome]bool{missingModule: false, failedQuery: true} {
		f := newFake(t)
		f.refusals = map[string]outcome{proposalPaths[0]: answer}
		found, err := adapterFor(t, f).ProposedUpgradesAt(t.Context(), f.Endpoint)
		require.Empty(t, found)
		require.Equal(t, fails, err != nil)
	}
}
