package cosmos

import (
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestStatusOfARecord(t *testing.T) {
	t.Parallel()
	const putOut = 77 // the height at which records say that their validator left the set
	entry, oldEntry := []unbondingEntry{{height: putOut}}, []unbondingEntry{{height: 5}}
	inJail := signingInfo{jailedUntil: time.Unix(1700000000, 0)}
	record := func(status uint64, jailed bool, tokens int64) *validator {
		return &validator{status: status, jailed: jailed, tokens: big.NewInt(tokens), minSelfDelegation: big.NewInt(10), unbondingHeight: putOut}
	}
	for name, c := range map[string]struct {
		state          validatorState
		selfDelegation int64
		want           chain.Status
	}{
		"no record":                               {validatorState{}, 0, chain.Unstaked},
		"no record, funds still locked":           {validatorState{unbonding: entry}, 0, chain.Unstaking},
		"bonded":                                  {validatorState{record: record(bondBonded, false, 100)}, 100, chain.Bonded},
		"bonded, part of the stake withdrawn":     {validatorState{record: record(bondBonded, false, 50), unbonding: entry}, 50, chain.Bonded},
		"staked outside a full set":               {validatorState{record: record(bondUnbonded, false, 100)}, 100, chain.Waiting},
		"pushed out of a full set":                {validatorState{record: record(bondUnbonding, false, 100)}, 100, chain.Waiting},
		"everything withdrawn":                    {validatorState{record: record(bondUnbonding, true, 0), unbonding: entry}, 0, chain.Unstaking},
		"everything withdrawn, others delegated":  {validatorState{record: record(bondUnbonding, true, 500), unbonding: entry}, 0, chain.Unstaking},
		"withdrawn long ago, others delegated":    {validatorState{record: record(bondUnbonded, true, 500)}, 0, chain.Unstaked},
		"nearly everything withdrawn":             {validatorState{record: record(bondUnbonding, true, 5), unbonding: entry}, 5, chain.Unstaking},
		"jailed":                                  {validatorState{record: record(bondUnbonding, true, 99)}, 99, chain.Jailed},
		"jailed with an old withdrawal under way": {validatorState{record: record(bondUnbonding, true, 99), unbonding: entry}, 99, chain.Jailed},
		"jailed and slashed below the minimum":    {validatorState{record: record(bondUnbonding, true, 9)}, 9, chain.Jailed},
		"jailed and slashed below the minimum, with an old withdrawal under way": {validatorState{record: record(bondUnbonding, true, 9), unbonding: oldEntry, signing: inJail}, 9, chain.Jailed},
		"nearly everything withdrawn, jailed long before":                        {validatorState{record: record(bondUnbonding, true, 5), unbonding: entry, signing: inJail}, 5, chain.Unstaking},
		"tombstoned":                                     {validatorState{record: record(bondUnbonding, true, 95), signing: signingInfo{tombstoned: true}}, 95, chain.Tombstoned},
		"tombstoned and withdrawn":                       {validatorState{record: record(bondUnbonding, true, 0), unbonding: entry, signing: signingInfo{tombstoned: true}}, 0, chain.Tombstoned},
		"tombstoned, record gone":                        {validatorState{signing: signingInfo{tombstoned: true}}, 0, chain.Tombstoned},
		"a record without tokens that nobody jailed":     {validatorState{record: record(bondUnbonded, false, 0)}, 10, chain.Unstaked},
		"others delegated, own stake at the minimum":     {validatorState{record: record(bondBonded, false, 510)}, 10, chain.Bonded},
		"own stake below the minimum without withdrawal": {validatorState{record: record(bondBonded, false, 505)}, 5, chain.Bonded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.state.selfDelegation = big.NewInt(c.selfDelegation)
			require.Equal(t, c.want, c.state.status())
		})
	}
}

func TestRecordNeedsNoKeys(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	a := adapterFor(t, f)
	full := mustOperator(t, nil, words12).identity()
	r, err := a.Record(t.Context(), chain.Identity{Operator: full.Operator, Address: full.Address})
	require.NoError(t, err)
	require.Equal(t, chain.Waiting, r.Status)
	require.False(t, r.Foreign)
	require.EqualValues(t, 50, r.Power)
	require.Zero(t, r.JailedUntil)

	for _, bad := range []chain.Identity{{}, {Operator: "cosmosvaloper1x", Address: full.Address}, {Operator: full.Account, Address: full.Address}, {Operator: full.Operator, Address: "AB"}} {
		_, err := a.Record(t.Context(), bad)
		require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	}
}

func TestEachWithdrawalHasItsHeightAndItsEnd(t *testing.T) {
	t.Parallel()
	entry := func(height, end uint64) message {
		return message(nil).addUint(1, height).addMessage(2, message(nil).addUint(1, end)).addString(4, "1").addUint(5, 9) // with a balance and an unbonding ID
	}
	all, err := parseUnbonding(message(nil).addMessage(1, message(nil).addString(1, "delegator").addMessage(3, entry(5, 1000)).addMessage(3, entry(77, 2000))))
	require.NoError(t, err)
	require.Equal(t, []unbondingEntry{{height: 5, completionTime: time.Unix(1000, 0).UTC(), tokens: big.NewInt(1)}, {height: 77, completionTime: time.Unix(2000, 0).UTC(), tokens: big.NewInt(1)}}, all)
}

func TestWithdrawalsAreLimitedByTheChain(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.unbonding = 7
	_, err := unstake(t, adapterFor(t, f))
	require.True(t, fault.HasCode(err, fault.Chain), "%v", err)
	require.ErrorContains(t, err, "7 unbonding entries")
	require.ErrorContains(t, err, "2023-11-14T22:15:00Z")
	require.Empty(t, f.sent())
}

func TestAccountsThatEmbedAnother(t *testing.T) {
	t.Parallel()
	base := message(nil).addString(1, "cosmos1x").addMessage(2, packAny(urlSecp256k1, nil)).addUint(3, 5).addUint(4, 9)
	wrap := func(m message) message { return message(nil).addMessage(1, m).addUint(2, 77) }
	for url, value := range map[string]message{
		"/cosmos.auth.v1beta1.BaseAccount":                 base,
		"/cosmos.auth.v1beta1.ModuleAccount":               wrap(base),
		"/cosmos.vesting.v1beta1.BaseVestingAccount":       wrap(base),
		"/cosmos.vesting.v1beta1.ContinuousVestingAccount": wrap(wrap(base)),
		"/cosmos.vesting.v1beta1.PermanentLockedAccount":   wrap(wrap(base)),
		"/cosmos.vesting.v1beta1.PeriodicVestingAccount":   wrap(wrap(base)),
		"/cosmos.vesting.v1beta1.DelayedVestingAccount":    wrap(wrap(base)),
		"/ethermint.types.v1.EthAccount":                   wrap(base),
		"/injective.types.v1beta1.EthAccount":              wrap(base),
	} {
		got, err := parseAccount(message(nil).addMessage(1, packAny(url, value)))
		require.NoError(t, err, url)
		require.Equal(t, account{number: 5, sequence: 9, keyTypeURL: urlSecp256k1}, got, url)
	}
	for _, bad := range []message{nil, message(nil).addMessage(1, packAny("/cosmos.other.v1.Account", wrap(base))), message(nil).addMessage(1, packAny("/cosmos.auth.v1beta1.BaseAccount", nil))} {
		_, err := parseAccount(bad)
		require.Error(t, err)
	}
}

func TestPlacesInAFullSetGoByPowerThenAddress(t *testing.T) {
	t.Parallel()
	before := func(x string, powerX int64, y string, powerY int64) bool {
		return compareRank(slotCandidate{operator: x, power: powerX}, slotCandidate{operator: y, power: powerY}) < 0
	}
	x := mustOperator(t, nil, words12).valoper                                 // 28FF...
	y := mustOperator(t, map[string]string{"coinType": "60"}, words12).valoper // 4418...
	require.True(t, before(y, 2, x, 1))
	require.False(t, before(x, 1, y, 2))
	require.True(t, before(x, 1, y, 1), "of equal powers the smaller address is first")
	require.False(t, before(y, 1, x, 1))
}

// What a node says is foreign: no bytes make a parser panic, and what is taken
// has the limits that the rest relies on.
func FuzzParsers(f *testing.F) {
	v := message(nil).addString(1, "cosmosvaloper1x").addMessage(2, packAny(urlEd25519, message(nil).addBytes(1, make([]byte, 32)))).addUint(3, 1).addUint(4, 3).addString(5, "100").addString(11, "1")
	f.Add([]byte(message(nil).addMessage(1, v)))
	f.Add([]byte(message(nil).addMessage(1, v).addMessage(1, v).addMessage(2, message(nil).addBytes(1, []byte("next")))))
	f.Add([]byte(message(nil).addMessage(1, message(nil).addMessage(1, message(nil).addUint(1, 20).addUint(2, 1<<40)).addUint(2, 20).addUint(3, 7).addString(5, "stake").addString(6, "50000000000000000"))))
	f.Add([]byte(message(nil).addMessage(1, message(nil).addMessage(1, nil).addMessage(2, coin("stake", big.NewInt(5))))))
	f.Add([]byte(message(nil).addMessage(1, message(nil).addMessage(4, message(nil).addUint(1, 1<<63)).addUint(5, 1))))
	f.Add([]byte(message(nil).addMessage(1, packAny("/cosmos.vesting.v1beta1.DelayedVestingAccount", message(nil).addMessage(1, message(nil).addMessage(1, nil))))))
	f.Add([]byte(`{"gas_info":{"gas_used":"5"}}`))
	f.Add(protowire.AppendTag(nil, 1, protowire.StartGroupType))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if v, err := parseValidatorResponse(raw); err == nil && (v.tokens.Sign() < 0 || v.status < bondUnbonded || v.status > bondBonded) {
			t.Fatalf("%+v", v)
		}
		_, _ = parseValidatorsResponse(raw)
		if p, err := parseStakingParams(raw); err == nil && (p.maxValidators <= 0 || p.maxEntries < 0) {
			t.Fatalf("%+v", p)
		}
		if n, err := parseDelegation(raw); err == nil && n.Sign() < 0 {
			t.Fatal(n)
		}
		_, _ = parseUnbonding(raw)
		if s, err := parseSigningInfo(raw); err == nil && s.jailedUntil.Year() > 9999 {
			t.Fatal(s.jailedUntil)
		}
		_, _ = parseAccount(raw)
		if gas, err := parseSimulation(raw); err == nil && scaleGas(gas, big.NewRat(10, 1))*2 < gas {
			t.Fatal("overflow")
		}
		_ = choosePrice(string(raw), coinPrice{amount: new(big.Rat), denom: "stake"})
	})
}
