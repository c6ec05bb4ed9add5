package cosmos

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

var (
	missingModule = outcome{codespace: codespaceSDK, code: codeUnknownRequest, log: "unknown query path: unknown request"}
	// The SDK gives an internal error the code of an unknown path.
	failedQuery = outcome{codespace: codespaceSDK, code: codeUnknownRequest, log: "rpc error: code = Internal desc = read error: unknown request"}
)

func TestSurveyFindsWhatDecidesTheSet(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change           func(*fakeNode)
		stakeless, fails bool
	}{
		"x/staking":        {change: func(*fakeNode) {}},
		"no x/staking":     {change: func(f *fakeNode) { f.refusals = map[string]outcome{pathStakingParams: missingModule} }, stakeless: true},
		"a provider chain": {change: func(f *fakeNode) { f.set = []chain.SetMember{{PubKey: bytes.Repeat([]byte{9}, 32), Power: 1}} }, stakeless: true},
		"a failed query":   {change: func(f *fakeNode) { f.refusals = map[string]outcome{pathStakingParams: failedQuery} }, fails: true},
	} {
		f := newFake(t)
		c.change(f)
		options, err := adapterFor(t, f).DetectOptions(t.Context())
		require.Equal(t, c.fails, err != nil, "%s: %v", name, err)
		require.Equal(t, c.stakeless, IsStakeless(options), name)
	}
}

func TestWithoutStakingTheSetIsTheRecordAndNothingIsSent(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.still, f.refusals = true, map[string]outcome{pathStakingParams: missingModule}
	member := chain.Identity{Address: keys.Address(f.others[0].pubKey)}
	require.ErrorContains(t, second(adapterFor(t, f).Record(t.Context(), member)), stakelessAdvice)

	a := adapterWith(t, map[string]string{ValidatorSetOption: setFromConsensus}, f)
	require.NoError(t, a.Check(t.Context(), []chain.Identity{member}))
	r, err := a.Record(t.Context(), member)
	require.NoError(t, err)
	require.Equal(t, chain.StakingRecord{Status: chain.Bonded, Tokens: "0", Power: 100, Height: 10, Address: member.Address, Stakeless: true}, r)
	r, err = a.Record(t.Context(), mustOperator(t, nil, words12).identity())
	require.NoError(t, err)
	require.Equal(t, chain.Unstaked, r.Status)

	own := chain.OperatorRequest{Keys: mustValidator(t, words12)}
	for _, err := range []error{
		second(a.Stake(t.Context(), request(t, words12))), second(a.Unstake(t.Context(), own)), second(a.Unjail(t.Context(), own)), a.PreflightRotate(t.Context(), own),
	} {
		require.Equal(t, fault.Refused, fault.CodeOf(err), "%v", err)
	}
	require.Empty(t, f.sent())
	require.ErrorContains(t, second(parseSettings(map[string]string{ValidatorSetOption: "poa"})), "staking or consensus")
}

func TestOnlyAMissingSlashingModuleMeansNoJailDeadline(t *testing.T) {
	t.Parallel()
	id := mustOperator(t, nil, words12).identity()
	f := newcomer(t)
	f.refusals = map[string]outcome{pathSlashingParams: missingModule, pathSigningInfo: missingModule}
	blocks, err := adapterFor(t, f).MissableBlocks(t.Context(), id)
	require.NoError(t, err)
	require.Negative(t, blocks)
	require.NoError(t, second(adapterFor(t, f).Record(t.Context(), id)))

	f = newcomer(t)
	f.refusals = map[string]outcome{pathSlashingParams: failedQuery, pathSigningInfo: failedQuery}
	require.Equal(t, fault.Transient, fault.CodeOf(second(adapterFor(t, f).MissableBlocks(t.Context(), id))))
	require.Error(t, second(adapterFor(t, f).Record(t.Context(), id)))
}
