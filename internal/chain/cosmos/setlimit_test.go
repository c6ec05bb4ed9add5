package cosmos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// capAtTwo leaves every further bonded validator out of the consensus set.
func capAtTwo(f *fakeNode) {
	f.set = []chain.SetMember{{PubKey: f.others[0].pubKey, Power: 100}, {PubKey: f.others[1].pubKey, Power: 100}}
}

func TestNoStakeIsSentForAPlaceOutsideTheConsensusSet(t *testing.T) {
	t.Parallel()
	outsider := func(f *fakeNode) { f.others = append(f.others, somebody(t, 3, 10)) }
	capped := func(change func(*fakeNode)) *fakeNode {
		f := newcomer(t)
		f.still, f.balances[mustOperator(t, nil, words12).account] = true, 1000000000
		capAtTwo(f)
		change(f)
		return f
	}
	for cause, change := range map[string]func(*fakeNode){
		"consensus set size 2": outsider,
		"max_provider_consensus_validators 2": func(f *fakeNode) {
			f.answers[pathProviderParams] = message(nil).addMessage(1, message(nil).addUint(12, 2))
		},
		"read error": func(f *fakeNode) { f.refusals = map[string]outcome{pathProviderParams: failedQuery} },
	} {
		f := capped(change)
		require.ErrorContains(t, second(adapterFor(t, f).Stake(t.Context(), request(t, words12))), cause)
		require.Empty(t, f.sent())
	}

	entering := capped(outsider)
	entering.earlier = map[string]message{pathValidators: nil}
	require.NoError(t, adapterFor(t, entering).Preflight(t.Context(), request(t, words12)), "a validator that was just bonded shows no limit")

	var displaced []string
	f, large := capped(outsider), request(t, words12)
	large.Amount, large.Displace = "200000000", func(addresses []string) error {
		displaced = addresses
		return nil
	}
	require.NoError(t, adapterFor(t, f).Preflight(t.Context(), large))
	require.Equal(t, []string{keys.Address(f.others[1].pubKey)}, displaced)
}

func TestAValidatorThatWasJustBondedIsNotExcluded(t *testing.T) {
	t.Parallel()
	id := mustOperator(t, nil, words12).identity()
	for want, earlier := range map[bool]map[string]message{
		true:  nil,
		false: {pathValidator: message(nil).addMessage(1, message(nil).addString(1, id.Operator).addUint(4, bondUnbonded))},
	} {
		f := newFake(t)
		f.record.status, f.earlier = bondBonded, earlier
		capAtTwo(f)
		excluded, err := adapterFor(t, f).Excluded(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, want, excluded)
	}
}

func TestCandidatesAreTheValidatorsThatTheChainRanks(t *testing.T) {
	t.Parallel()
	f := newcomer(t)
	waiting, jailed := somebody(t, 3, 10), somebody(t, 4, 20)
	waiting.status, jailed.jailed = bondUnbonded, true
	f.others = []validator{somebody(t, 2, 100), waiting, jailed, somebody(t, 5, 0)}
	got, err := adapterFor(t, f).Candidates(t.Context())
	require.NoError(t, err)
	require.Equal(t, []chain.SetMember{
		{Address: keys.Address(f.others[0].pubKey), PubKey: f.others[0].pubKey, Power: 100},
		{Address: keys.Address(waiting.pubKey), PubKey: waiting.pubKey, Power: 10},
	}, got)

	f = newcomer(t)
	f.refusals = map[string]outcome{pathValidators: failedQuery}
	require.ErrorContains(t, second(adapterFor(t, f).Candidates(t.Context())), "read error")
}
