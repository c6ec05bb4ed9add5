package cosmos

import (
	"bytes"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// hardhat is the public mnemonic of Ethereum's test networks.
var hardhat = strings.Repeat("test ", 11) + "junk"

func request(t *testing.T, operator string) chain.StakeRequest {
	t.Helper()
	return chain.StakeRequest{Keys: mustValidator(t, operator), Moniker: "validator-4", Amount: "60000000"}
}

// newcomer is a fake whose chain knows no validator of the operator.
func newcomer(t *testing.T) *fakeNode {
	t.Helper()
	f := newFake(t)
	f.record, f.selfDelegation = &validator{status: bondUnbonded, tokens: new(big.Int), minSelfDelegation: new(big.Int)}, 0
	return f
}

func listed(names ...string) (m message) {
	for _, name := range names {
		m = m.addMessage(1, message(name))
	}
	return m
}

func TestNoMoneyIsAskedForAtAnAddressThatNoWalletShows(t *testing.T) {
	t.Parallel()
	op := mustOperator(t, map[string]string{"bech32Prefix": "evmos", "coinType": "60"}, hardhat)
	require.Equal(t, wrong, op.account)
	for name, c := range map[string]struct {
		option string // operatorKey
		change func(f *fakeNode)
		code   fault.Code
		named  bool
	}{
		"a chain with Ethereum-style keys": {"", func(*fakeNode) {}, fault.Config, false},
		"one that doesn't say which keys it takes, and coin type 60": {"", func(f *fakeNode) {
			delete(f.answers, pathListImplementations)
		}, fault.Config, false},
		"a chain with Cosmos keys only": {"", func(f *fakeNode) {
			f.answers[pathListImplementations] = listed("/cosmos.crypto.secp256k1.PubKey", "/cosmos.crypto.ed25519.PubKey")
		}, fault.Chain, true},
		"the account has signed with its Cosmos key before": {"", func(f *fakeNode) { f.strange, f.key = false, urlSecp256k1 }, fault.Chain, true},
		"the user says that it is a Cosmos key":             {"secp256k1", func(*fakeNode) {}, fault.Chain, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newcomer(t)
			f.strange = true
			f.others = nil // their addresses have another prefix
			f.answers[pathListImplementations] = listed("/cosmos.crypto.secp256k1.PubKey", "/ethermint.crypto.v1.ethsecp256k1.PubKey")
			c.change(f)
			a := adapterWith(t, map[string]string{"bech32Prefix": "evmos", "coinType": "60", "gasPrice": "0stake", "operatorKey": c.option}, f)
			for what, err := range map[string]error{"preflight": a.Preflight(t.Context(), request(t, hardhat)), "stake": second(a.Stake(t.Context(), request(t, hardhat)))} {
				require.True(t, fault.HasCode(err, c.code), "%s: %v", what, err)
				if c.named {
					require.ErrorContains(t, err, "insufficient funds: account "+wrong)
					require.ErrorContains(t, err, "send at least 60000000stake")
				} else {
					require.ErrorContains(t, err, "ethsecp256k1")
					require.NotContains(t, err.Error(), "evmos1")
				}
			}
			require.Empty(t, f.sent())
		})
	}
}

func TestFundsInAnAccountOfAnotherCoinTypeNameTheRightOne(t *testing.T) {
	t.Parallel()
	f := newcomer(t)
	f.strange = true
	right := mustOperator(t, map[string]string{"coinType": "330"}, words12).account
	f.balances[right] = 60000000
	err := adapterFor(t, f).Preflight(t.Context(), request(t, words12))
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.ErrorContains(t, err, "coinType must be 330, not 118")
	require.ErrorContains(t, err, right)

	f.mu.Lock()
	f.strange = false // the operator's own account has been used: it is the right one
	f.mu.Unlock()
	err = adapterFor(t, f).Preflight(t.Context(), request(t, words12))
	require.True(t, fault.HasCode(err, fault.Chain), "%v", err)
	require.ErrorContains(t, err, "send at least 60000000stake")
}

func TestAWithdrawalThatPutsNobodyOutIsNotSent(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		minSelf, tokens, selfDelegation int64
		says                            string
	}{
		"no minimum, others have delegated":       {0, 500000000, 100000000, "edit-validator --min-self-delegation 1"},
		"all that is left is the stake of others": {0, 500000000, 0, "has no self-delegation left but stays active"},
		"no minimum, and nobody else's stake":     {0, 50000000, 50000000, ""},
		"a minimum, others have delegated":        {1, 500000000, 50000000, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.record.status, f.record.minSelfDelegation, f.record.tokens, f.selfDelegation = bondBonded, big.NewInt(c.minSelf), big.NewInt(c.tokens), c.selfDelegation
			r, err := unstake(t, adapterFor(t, f))
			if c.says == "" {
				require.NoError(t, err)
				require.True(t, r.Sent)
				return
			}
			require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
			require.ErrorContains(t, err, c.says)
			require.Empty(t, f.sent())
		})
	}
}

func TestAStakeIsNotLockedWhereOthersChooseTheSet(t *testing.T) {
	t.Parallel()
	f := newcomer(t)
	f.balances[mustOperator(t, nil, words12).account] = 100000000
	a := adapterFor(t, f)
	require.NoError(t, a.Preflight(t.Context(), request(t, words12)))

	f.mu.Lock()
	for seed := range byte(3) { // validators of a provider chain
		f.set = append(f.set, chain.SetMember{PubKey: bytes.Repeat([]byte{100 + seed}, 32), Power: 100})
	}
	f.mu.Unlock()
	for what, err := range map[string]error{
		"check": a.Check(t.Context(), nil), "preflight": a.Preflight(t.Context(), request(t, words12)), "stake": second(a.Stake(t.Context(), request(t, words12))),
	} {
		require.True(t, fault.HasCode(err, fault.Refused), "%s: %v", what, err)
		require.ErrorContains(t, err, "does not come from its x/staking", what)
	}
	require.Empty(t, f.sent())
}

func TestAStakeThatWaitsForItsEpochIsNotSentTwice(t *testing.T) {
	t.Parallel()
	op := mustOperator(t, nil, words12)
	s := mustSettings(t, nil)
	tx := func(height int64, code uint32, msg message) comet.FoundTx {
		raw := unsignedTx{chainID: "fake-1", msgs: []message{msg}}.sign(op).raw
		return comet.FoundTx{TxResult: comet.TxResult{Height: height, Code: code}, Raw: raw}
	}
	stake, leave := s.msgCreateValidator(op, "validator-4", big.NewInt(1)), s.msgUndelegate(op, big.NewInt(1))
	for name, c := range map[string]struct {
		history []comet.FoundTx // newest first
		waits   bool
	}{
		"the last one was a stake":                {[]comet.FoundTx{tx(5, 0, stake)}, true},
		"so it was, before a payment":             {[]comet.FoundTx{tx(6, 0, packAny("/cosmos.bank.v1beta1.MsgSend", nil)), tx(5, 0, stake)}, true},
		"it failed":                               {[]comet.FoundTx{tx(5, 11, stake)}, false},
		"it was withdrawn since":                  {[]comet.FoundTx{tx(6, 0, leave), tx(5, 0, stake)}, false},
		"the records are older than the stake":    {[]comet.FoundTx{tx(1<<40, 0, stake)}, false},
		"nothing was ever sent by this validator": {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newcomer(t)
			f.balances[op.account] = 100000000
			f.history = c.history
			a := adapterFor(t, f)
			err := a.Preflight(t.Context(), request(t, words12))
			if !c.waits {
				require.NoError(t, err)
				return
			}
			require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
			require.ErrorContains(t, err, "accepted in block 5")
			_, err = a.Stake(t.Context(), request(t, words12))
			require.ErrorContains(t, err, "end of an epoch")
			require.Empty(t, f.sent())
		})
	}
}

// Some nodes look nothing up and keep nothing: no fee is paid twice for that.
func TestNodesWithoutIndexAndResults(t *testing.T) {
	t.Parallel()
	t.Run("what worked is told as that", func(t *testing.T) {
		t.Parallel()
		f := newFake(t)
		f.noIndex, f.noResult = true, true
		r, err := unstake(t, adapterFor(t, f))
		require.NoError(t, err)
		require.True(t, r.Sent)
		require.Equal(t, []string{r.Hash}, f.sent())
		require.Equal(t, f.included[r.Hash].Height, r.Height)
	})
	t.Run("what failed is sent once, and told as that", func(t *testing.T) {
		t.Parallel()
		f := newFake(t)
		f.noIndex, f.noResult = true, true
		f.outcomes = []outcome{{codespace: codespaceSDK, code: codeOutOfGas, log: "out of gas"}}
		_, err := unstake(t, adapterFor(t, f))
		require.True(t, fault.HasCode(err, fault.Chain), "%v", err)
		require.ErrorContains(t, err, "the transaction had no effect, so it failed")
		require.Len(t, f.sent(), 1)
	})
	t.Run("a result that no state confirms is no success", func(t *testing.T) {
		t.Parallel()
		f := newFake(t)
		f.noIndex, f.noResult, f.stateHeight = true, true, f.height
		f.outcomes = []outcome{{codespace: codespaceSDK, code: codeOutOfGas, log: "out of gas"}}
		_, err := unstake(t, adapterFor(t, f))
		require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
		require.ErrorContains(t, err, "no node's state has reached that block")
		require.Len(t, f.sent(), 1)
	})
	t.Run("results without an index are enough", func(t *testing.T) {
		t.Parallel()
		f := newFake(t)
		f.noIndex = true
		f.outcomes = []outcome{{codespace: codespaceSDK, code: codeOutOfGas, log: "out of gas"}}
		r, err := unstake(t, adapterFor(t, f))
		require.NoError(t, err, "more gas, since out of gas was seen")
		require.True(t, r.Sent)
		require.Len(t, f.sent(), 2)
	})
}

func TestAChainThatMakesBlocksOnDemand(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	a := adapterWith(t, map[string]string{"gasPrice": "0stake", "createEmptyBlocks": "false"}, f)
	a.HaltAfter = time.Minute
	f.onDemand = true
	f.broadcasts = []reply{{}} // the node that took it forgets it
	r, err := unstake(t, a)
	require.NoError(t, err)
	require.True(t, r.Sent)
	require.Equal(t, []string{r.Hash, r.Hash}, f.sent(), "the same bytes again")
}

func TestOptionsAreComparedWithTheChain(t *testing.T) {
	t.Parallel()
	dec := func(denom, scaled string) message {
		return message(nil).addMessage(1, message(nil).addString(1, denom).addString(2, scaled))
	}
	const hub, dynamic, osmosis, evm = "/feemarket.feemarket.v1.Query/GasPrices", "/atomone.dynamicfee.v1.Query/GasPrices", "/osmosis.txfees.v1beta1.Query/GetEipBaseFee", "/cosmos.evm.feemarket.v1.Query/BaseFee"
	for name, c := range map[string]struct {
		options map[string]string
		change  func(f *fakeNode)
		says    string // empty: all is well
	}{
		"all is right":    {nil, func(*fakeNode) {}, ""},
		"denomination":    {map[string]string{"denom": "uatom"}, func(*fakeNode) {}, "denom must be stake, not uatom"},
		"power, too low":  {map[string]string{"powerReduction": "1"}, func(*fakeNode) {}, "powerReduction must be 1000000, not 1"},
		"power, too high": {map[string]string{"powerReduction": "1000000000000000000"}, func(*fakeNode) {}, "powerReduction must be 1000000, not 1000000000000000000"},
		"stakes that change at this moment say nothing of it": {nil, func(f *fakeNode) {
			f.others[0].tokens = big.NewInt(123456789)
			f.set = []chain.SetMember{{PubKey: f.others[0].pubKey, Power: 100}, {PubKey: f.others[1].pubKey, Power: 99}}
		}, ""},
		"prefix": {map[string]string{"bech32Prefix": "osmo"}, func(f *fakeNode) {
			f.answers[pathAccountPrefix] = message(nil).addString(1, "cosmos")
		}, "bech32Prefix must be cosmos, not osmo"},
		"prefix of operators": {map[string]string{"validatorPrefix": "crocncl"}, func(*fakeNode) {}, "validatorPrefix must be cosmosvaloper, not crocncl"},
		"prefix of consensus keys": {nil, func(f *fakeNode) {
			address, err := bech32.EncodeFromBase256("crocnclcons", make([]byte, 20))
			require.NoError(t, err)
			f.answers[pathSigningInfos] = message(nil).addMessage(1, message(nil).addString(1, address))
		}, "consensusPrefix must be crocnclcons, not cosmosvalcons"},
		"a price below that of the fee market": {map[string]string{"gasPrice": "0.0025stake"}, func(f *fakeNode) {
			f.answers[hub] = dec("stake", "5000000000000000")
		}, "gasPrice must be at least 0.005stake, not 0.0025stake"},
		"a price that is enough": {map[string]string{"gasPrice": "0.005stake"}, func(f *fakeNode) {
			f.answers[hub] = dec("stake", "5000000000000000")
		}, ""},
		"fees in another denomination": {map[string]string{"gasPrice": "0.3stake"}, func(f *fakeNode) {
			f.answers[dynamic] = dec("uphoton", "225000000000000000")
		}, "gasPrice must be at least 0.225uphoton, not 0.3stake"},
		"Osmosis": {map[string]string{"gasPrice": "0.0025uosmo"}, func(f *fakeNode) {
			f.answers[osmosis], f.answers["/osmosis.txfees.v1beta1.Query/BaseDenom"] = message(nil).addString(1, "30000000000000000"), message(nil).addString(1, "uosmo")
		}, "gasPrice must be at least 0.03uosmo, not 0.0025uosmo"},
		"Osmosis takes other tokens for fees, too": {map[string]string{"gasPrice": "0.0025uatom"}, func(f *fakeNode) {
			f.answers[osmosis], f.answers["/osmosis.txfees.v1beta1.Query/BaseDenom"] = message(nil).addString(1, "30000000000000000"), message(nil).addString(1, "uosmo")
		}, ""},
		"an EVM's base fee": {map[string]string{"gasPrice": "1aevm"}, func(f *fakeNode) {
			f.answers[evm], f.answers["/cosmos.evm.vm.v1.Query/Params"] = message(nil).addString(1, "1000000000000000000000000000"), message(nil).addMessage(1, message(nil).addString(1, "aevm"))
		}, "gasPrice must be at least 1000000000aevm, not 1aevm"},
		"an EVM's minimum without a base fee": {map[string]string{"gasPrice": "1aevm"}, func(f *fakeNode) {
			f.answers[evm], f.answers["/cosmos.evm.vm.v1.Query/Params"] = nil, message(nil).addMessage(1, message(nil).addString(1, "aevm"))
			f.answers["/cosmos.evm.feemarket.v1.Query/Params"] = message(nil).addMessage(1, message(nil).addString(7, "5000000000000000000"))
		}, "gasPrice must be at least 5aevm, not 1aevm"},
		"an EVM without a base fee": {map[string]string{"gasPrice": "1aevm"}, func(f *fakeNode) { f.answers[evm] = nil }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.record.status = bondBonded
			c.change(f)
			a := adapterWith(t, c.options, f)
			err := a.Check(t.Context(), []chain.Identity{mustOperator(t, nil, words12).identity()})
			if c.says == "" {
				require.NoError(t, err)
				return
			}
			require.True(t, fault.HasCode(err, fault.Config), "%v", err)
			require.ErrorContains(t, err, c.says)
		})
	}
}

func TestOnlyAMajorityOfStakesContradictsThePowerReduction(t *testing.T) {
	t.Parallel()
	a := adapterFor(t, newFake(t))
	// Each stake has power 100 by the option, 10 by a tenfold reduction, and 7 by no reduction.
	for powers, want := range map[[4]int64][]string{
		{100, 100, 100, 10}: nil,
		{10, 10, 7, 7}:      nil,
		{10, 10, 10, 100}:   {"powerReduction must be 10000000, not 1000000"},
	} {
		records := []validator{somebody(t, 1, 100), somebody(t, 2, 100), somebody(t, 3, 100), somebody(t, 4, 100)}
		var set chain.Set
		for i, power := range powers {
			set.Members = append(set.Members, chain.SetMember{Address: keys.Address(records[i].pubKey), Power: power})
		}
		require.Equal(t, want, a.checkPowerReduction(records, set), "powers %v", powers)
	}
}

func TestTheWrongCoinTypeIsTold(t *testing.T) {
	t.Parallel()
	f := newFake(t) // validator 4 is staked by the operator of coin type 118
	f.record.status = bondBonded
	a := adapterWith(t, map[string]string{"coinType": "330"}, f)
	id := mustOperator(t, map[string]string{"coinType": "330"}, words12).identity()
	err := a.Check(t.Context(), []chain.Identity{id})
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.ErrorContains(t, err, "is staked by "+f.record.operator)
	require.ErrorContains(t, err, id.Operator+" with coinType 330")

	id, err = a.Identity(mustValidator(t, words12))
	require.NoError(t, err)
	err = a.Check(t.Context(), []chain.Identity{id})
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.ErrorContains(t, err, "coinType must be 118, not 330", "the words were seen")
}

func TestANewcomerWithoutFundsOnAnEthereumStyleChainIsRefusedBeforeItsPodStarts(t *testing.T) {
	t.Parallel()
	f := newcomer(t)
	f.strange = true
	f.answers[pathListImplementations] = listed("/cosmos.evm.crypto.v1.ethsecp256k1.PubKey")
	id := mustOperator(t, nil, words12).identity()
	err := adapterFor(t, f).Check(t.Context(), []chain.Identity{id})
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.NotContains(t, err.Error(), id.Account)

	f.balances[id.Account] = 1
	require.NoError(t, adapterFor(t, f).Check(t.Context(), []chain.Identity{id}), "whoever has funds there knows the address")
}

func TestAddressesWithPrefixesOfTheirOwn(t *testing.T) {
	t.Parallel()
	options := map[string]string{"bech32Prefix": "cro", "validatorPrefix": "crocncl", "consensusPrefix": "crocnclcons"}
	op := mustOperator(t, options, words12)
	require.Regexp(t, "^cro1", op.account)
	require.Regexp(t, "^crocncl1", op.valoper)
	require.Regexp(t, "^crocnclcons1", op.valcons)
	s := mustSettings(t, options)
	account, err := s.accountOf(op.valoper)
	require.NoError(t, err)
	require.Equal(t, op.account, account)
	valcons, err := s.valconsAddress(keys.Address(op.consensusKey))
	require.NoError(t, err)
	require.Equal(t, op.valcons, valcons)
}

func TestAccountsOfAnyTypeAndAge(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{false, true} {
		f := newFake(t)
		f.old = old
		acc, err := adapterFor(t, f).operatorAccount(t.Context(), f.Endpoint, "cosmos1x")
		require.NoError(t, err)
		require.Equal(t, account{number: 5, sequence: 7, height: 10}, acc)
	}
}

func TestThePriceThatTheChainItselfAsksFor(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	price := func() string {
		p, err := adapterWith(t, nil, f).currentGasPrice(t.Context(), f.Endpoint)
		require.NoError(t, err)
		return p.String()
	}
	require.Equal(t, "0stake", price())
	f.answers[pathNodeConfig] = message(nil).addString(1, "0.0025stake")
	require.Equal(t, "0.0025stake", price())
	f.answers["/feemarket.feemarket.v1.Query/GasPrices"] = message(nil).addMessage(1, message(nil).addString(1, "stake").addString(2, "20000000000000000"))
	require.Equal(t, "0.025stake", price(), "a quarter more than 0.02, since it may rise")
	f.answers[pathNodeConfig] = message(nil).addString(1, "0.1stake")
	require.Equal(t, "0.1stake", price(), "the node wants more")
	f.answers["/feemarket.feemarket.v1.Query/GasPrices"] = message(nil).addMessage(1, message(nil).addString(1, "uphoton").addString(2, "100000000000000000"))
	require.Equal(t, "0.125uphoton", price(), "the staking denomination can't pay")
}

func TestRefusalsSayWhichOptionIsWrong(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		refusal ABCIError
		code    fault.Code
		says    string
	}{
		"a fee market":                  {ABCIError{Stage: StageCheck, Codespace: "feemarket", Code: 1, Log: "no fee coin provided"}, fault.Chain, "gasPrice"},
		"another chain's prefix":        {ABCIError{Stage: StageQuery, Codespace: "undefined", Code: 1, Log: "hrp does not match bech32 prefix: expected 'pokt' got 'cosmos'"}, fault.Config, "begin with pokt1, not cosmos1"},
		"the same before SDK 0.50":      {ABCIError{Stage: StageQuery, Codespace: "undefined", Code: 1, Log: "invalid Bech32 prefix; expected pokt, got cosmos"}, fault.Config, "begin with pokt1, not cosmos1"},
		"a chain that wants other keys": {ABCIError{Stage: StageCheck, Codespace: codespaceSDK, Code: codeInvalidPubKey, Log: "invalid pubkey"}, fault.Chain, "does not accept this key type"},
	} {
		err := c.refusal.toFault()
		require.True(t, fault.HasCode(err, c.code), "%s: %v", name, err)
		require.ErrorContains(t, err, c.says, name)
	}
}

func TestOnlyAQueryRefusedWithoutACodespaceSuggestsAnotherApplication(t *testing.T) {
	t.Parallel()
	for refusal, want := range map[*ABCIError]bool{
		{Stage: StageQuery, Code: 1}: true,
		{Stage: StageCheck, Code: 1}: false,
		{Stage: StageQuery, Codespace: codespaceSDK, Code: codeUnknownRequest}: false,
	} {
		err := refusal.toFault()
		require.Equal(t, fault.Chain, fault.CodeOf(err))
		require.Equal(t, want, strings.Contains(err.Error(), "another CometBFT application"), "%v", err)
	}
}

func TestATokenWith18DecimalsIsNotWithoutPower(t *testing.T) {
	t.Parallel()
	_, err := mustSettings(t, nil).Power("100000000000000000000000000")
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.ErrorContains(t, err, "powerReduction")
	p, err := mustSettings(t, map[string]string{"powerReduction": "1000000000000000000"}).Power("100000000000000000000000000")
	require.NoError(t, err)
	require.EqualValues(t, 100000000, p)
}
