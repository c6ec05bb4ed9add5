package cosmos

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// wrong is what a Cosmos wallet would make of the first hardhat account: no wallet of a
// chain with Ethereum accounts shows it, and what is sent there is lost.
const wrong = "evmos15428vq2uzwhm3taey9sr9x5vm6tk78ewm4y353"

const ethermintKey = "/ethermint.crypto.v1.ethsecp256k1.PubKey"

func ethereumOptions(more ...string) map[string]string {
	options := map[string]string{"operatorKey": "ethsecp256k1", "bech32Prefix": "evmos", "gasPrice": "0stake"}
	for i := 0; i < len(more); i += 2 {
		options[more[i]] = more[i+1]
	}
	return options
}

// The addresses with 0x are the well-known ones of Ethereum's test networks.
func TestEthereumAccountsAreThoseOfTheWallets(t *testing.T) {
	t.Parallel()
	for i, want := range []struct{ hex, evmos, inj string }{
		{"0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266", "evmos17w0adeg64ky0daxwd2ugyuneellmjgnxpu2u3g", "inj17w0adeg64ky0daxwd2ugyuneellmjgnxf5vkec"},
		{"0x70997970c51812dc3a010c7d01b50e0d17dc79c8", "evmos1wzvhjux9rqfdcwspp37srdgwp5tac7wgfhwr9w", "inj1wzvhjux9rqfdcwspp37srdgwp5tac7wgplgfd7"},
		{"0x3c44cdddb6a900fa2b585dd299e03d12fa4293bc", "evmos183zvmhdk4yq0526cthffncpaztay9yauehyhqs", "inj183zvmhdk4yq0526cthffncpaztay9yau3lzagq"},
	} {
		op := mustOperator(t, ethereumOptions("operatorIndex", fmt.Sprint(i)), hardhat)
		require.Equal(t, want.evmos, op.account)
		require.Equal(t, want.evmos+" ("+want.hex+")", op.walletAddress())
		require.Equal(t, want.inj, mustOperator(t, ethereumOptions("operatorIndex", fmt.Sprint(i), "bech32Prefix", "inj"), hardhat).account)

		v := mustValidator(t, hardhat)
		v.Ordinal = i
		op, err := mustSettings(t, ethereumOptions("operatorIndex", "{ordinal}")).deriveOperator(v)
		require.NoError(t, err)
		require.Equal(t, want.evmos, op.account, "one mnemonic for all")
		require.Equal(t, want.evmos, mustOperator(t, ethereumOptions(), "0x"+hex.EncodeToString(op.key.Serialize())).account, "the same key in hex")
	}
	require.Equal(t, wrong, mustOperator(t, map[string]string{"bech32Prefix": "evmos", "coinType": "60"}, hardhat).account)
}

func TestEthereumSignature(t *testing.T) {
	t.Parallel()
	const want = "da6346cad51c4e44b340b5b181e923be5374e73065fe6fa1bffe3f8c7b59e87f" +
		"7a5fd8160424c7c5e9b692ff6638c96abdcb0af2d15f496411c4aef4a8d21da0" + "00"
	require.Equal(t, want, hex.EncodeToString(mustOperator(t, ethereumOptions(), hardhat).sign([]byte("rollcall"))))
}

func TestAStakeIsSignedAsTheChainsEthereumKeysAre(t *testing.T) {
	t.Parallel()
	for _, name := range []string{ethermintKey, "/cosmos.evm.crypto.v1.ethsecp256k1.PubKey", "/injective.crypto.v1beta1.ethsecp256k1.PubKey"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newcomer(t)
			options := ethereumOptions("bech32Prefix", "cosmos") // as the fake's validators have it
			op := mustOperator(t, options, hardhat)
			f.balances[op.account] = 100000000
			f.answers[pathListImplementations] = listed("/cosmos.crypto.secp256k1.PubKey", name)
			r, err := adapterWith(t, options, f).Stake(t.Context(), request(t, hardhat))
			require.NoError(t, err)
			require.True(t, r.Sent)

			part := func(raw []byte, path ...protowire.Number) []byte {
				for _, n := range path {
					raw, err = bytesField(raw, n)
					require.NoError(t, err)
				}
				return raw
			}
			raw := f.raw[r.Hash]
			url, key, err := unpackAny(part(raw, 2, 1, 1))
			require.NoError(t, err)
			require.Equal(t, name, url)
			require.Equal(t, op.publicKey, part(key, 1))
			signature := part(raw, 3)
			require.Len(t, signature, 65)
			doc := message(nil).addBytes(1, part(raw, 1)).addBytes(2, part(raw, 2)).addString(3, "fake-1").addUint(4, 5)
			signer, _, err := ecdsa.RecoverCompact(append([]byte{signature[64] + 27}, signature[:64]...), keccak(doc))
			require.NoError(t, err)
			require.True(t, signer.IsEqual(op.key.PubKey()))
		})
	}
}

func TestWhichAccountGetsMoneyOnAChainWithEthereumAccounts(t *testing.T) {
	t.Parallel()
	const right = "evmos17w0adeg64ky0daxwd2ugyuneellmjgnxpu2u3g"
	for name, c := range map[string]struct {
		options map[string]string
		change  func(f *fakeNode)
		code    fault.Code
		says    []string
	}{
		"nobody says which key it is": {map[string]string{"coinType": "60"}, func(*fakeNode) {}, fault.Config, []string{"has Ethereum accounts, so the chain option operatorKey is required"}},
		"an Ethereum-style key": {ethereumOptions(), func(*fakeNode) {}, fault.Chain, []string{
			"insufficient funds: account " + right + " (0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266) has 0stake",
			"verify that your wallet shows the same address, then send at least 60000000stake", "check the mnemonic, operatorKey, coinType and operatorIndex",
		}},
		"one that has been used": {ethereumOptions(), func(f *fakeNode) { f.strange, f.key = false, ethermintKey }, fault.Chain, []string{"account " + right}},
		"the money is where the wallet has it": {nil, func(f *fakeNode) { f.balances[right] = 60000000 }, fault.Config, []string{
			"operatorKey must be ethsecp256k1, not secp256k1, coinType must be 60, not 118", right,
		}},
		"money was lost before":                    {ethereumOptions(), func(f *fakeNode) { f.balances[wrong] = 60000000 }, fault.Chain, []string{"account " + right}},
		"it was lost, and nobody says which it is": {map[string]string{"coinType": "118"}, func(f *fakeNode) { f.balances[wrong] = 60000000 }, fault.Config, []string{"the chain option operatorKey is required"}},
		"the chain has no such keys": {ethereumOptions(), func(f *fakeNode) {
			f.answers[pathListImplementations] = listed("/cosmos.crypto.secp256k1.PubKey")
			f.balances[right] = 60000000
		}, fault.Config, []string{"operatorKey must be secp256k1, not ethsecp256k1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newcomer(t)
			f.strange, f.set = true, []chain.SetMember{{PubKey: make([]byte, 32), Power: 1}}
			f.others = []validator{{operator: mustOperator(t, ethereumOptions(), words12).valoper, pubKey: make([]byte, 32), status: bondBonded, tokens: big.NewInt(1000000), minSelfDelegation: big.NewInt(1)}}
			f.answers[pathListImplementations] = listed("/cosmos.crypto.secp256k1.PubKey", ethermintKey)
			c.change(f)
			options := map[string]string{"bech32Prefix": "evmos", "gasPrice": "0stake"}
			for k, v := range c.options {
				options[k] = v
			}
			a := adapterWith(t, options, f)
			id, err := a.Identity(mustValidator(t, hardhat))
			require.NoError(t, err)
			r := chain.OperatorRequest{Keys: mustValidator(t, hardhat)}
			errs := map[string]error{
				"preflight": a.Preflight(t.Context(), request(t, hardhat)), "stake": second(a.Stake(t.Context(), request(t, hardhat))),
				"check": a.Check(t.Context(), []chain.Identity{id}), "unstake": second(a.Unstake(t.Context(), r)), "unjail": second(a.Unjail(t.Context(), r)),
			}
			for _, what := range []string{"preflight", "stake"} {
				require.Equal(t, c.code, fault.CodeOf(errs[what]), "%s: %v", what, errs[what])
				for _, says := range c.says {
					require.ErrorContains(t, errs[what], says)
				}
			}
			for what, err := range errs {
				require.NotContains(t, fmt.Sprint(err), wrong, what)
			}
			require.Empty(t, f.sent())
		})
	}
}

func TestAnAccountThatHasSignedTellsTheTypeOfItsKey(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.key = ethermintKey
	_, err := unstake(t, adapterFor(t, f))
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.ErrorContains(t, err, "operatorKey must be ethsecp256k1, not secp256k1")
	require.Empty(t, f.sent())
}

func TestOperatorOptions(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, 60, mustSettings(t, ethereumOptions()).coinType)
	require.EqualValues(t, 118, mustSettings(t, ethereumOptions("coinType", "118")).coinType)
	require.EqualValues(t, 118, mustSettings(t, map[string]string{"operatorKey": "secp256k1"}).coinType)
	_, err := parseSettings(map[string]string{"operatorKey": "ed25519", "operatorIndex": "{pod}"})
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	for _, part := range []string{`operatorKey "ed25519" is not secp256k1, or ethsecp256k1`, `operatorIndex "{pod}" is not`} {
		require.ErrorContains(t, err, part)
	}
	words := "  " + strings.ToUpper(strings.ReplaceAll(hardhat, " ", " \t\r\n")) + "\r\n"
	require.Equal(t, mustOperator(t, ethereumOptions(), hardhat).account, mustOperator(t, ethereumOptions(), "\ufeff"+words).account, "words as people save them")
}
