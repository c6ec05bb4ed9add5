package cosmos

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	pathAccount     = "/cosmos.auth.v1beta1.Query/Account"
	pathAccountInfo = "/cosmos.auth.v1beta1.Query/AccountInfo"
	pathImplemented = "/cosmos.base.reflection.v1beta1.ReflectionService/ListImplementations"

	// The end of the name of Ethereum-style keys, whichever module a chain has them from.
	ethereumKey = ".ethsecp256k1.PubKey"
)

// account is what a signature needs to know of an account.
type account struct {
	number, sequence uint64
	key              string // type of the key that it has signed with, if it has
	members          uint64 // of a multisig key
	height           int64  // of the state that was read
}

// parseAccountInfo reads an answer that has the same form for accounts of every type.
func parseAccountInfo(raw []byte) (account, error) {
	base, err := sub(raw, 1)
	if err != nil {
		return account{}, err
	}
	return parseBaseAccount(base)
}

func parseBaseAccount(raw []byte) (out account, err error) {
	address := false
	err = fields(raw, func(f field) (err error) {
		switch {
		case f.is(1, protowire.BytesType):
			address = true
		case f.is(2, protowire.BytesType):
			out.key, out.members, err = parseAccountKey(f.bytes)
		case f.is(3, protowire.VarintType):
			out.number = f.varint
		case f.is(4, protowire.VarintType):
			out.sequence = f.varint
		}
		return err
	})
	if err == nil && !address {
		err = fmt.Errorf("%w: an account without address", errWire)
	}
	return out, err
}

// parseAccountKey returns the type of a public key, and the number of members if it is a multisig.
func parseAccountKey(packed []byte) (url string, members uint64, err error) {
	url, key, err := unpackAny(packed)
	if err != nil || url != urlMultisig {
		return url, 0, err
	}
	err = fields(key, func(f field) error {
		if f.is(2, protowire.BytesType) {
			members++
		}
		return nil
	})
	return url, members, err
}

// parseAccount unpacks an account: a BaseAccount, or one that embeds it in its
// first field, or one that embeds such a one (vesting and module accounts).
func parseAccount(raw []byte) (account, error) {
	packed, err := sub(raw, 1)
	if err != nil {
		return account{}, err
	}
	url, value, err := unpackAny(packed)
	if err != nil {
		return account{}, err
	}
	depth := 0
	switch {
	case url == "/cosmos.auth.v1beta1.BaseAccount":
	case url == "/cosmos.auth.v1beta1.ModuleAccount", url == "/cosmos.vesting.v1beta1.BaseVestingAccount", strings.HasSuffix(url, ".EthAccount"):
		depth = 1
	case strings.HasPrefix(url, "/cosmos.vesting.v1beta1."):
		depth = 2
	default:
		return account{}, fmt.Errorf("accounts of type %q are not supported", url)
	}
	for range depth {
		if value, err = sub(value, 1); err != nil {
			return account{}, err
		}
	}
	return parseBaseAccount(value)
}

// info asks for an account of any type. Chains before SDK 0.47 know only a question whose
// answer differs by type.
func (a *Adapter) info(ctx context.Context, e chain.Endpoint, address string) (account, error) {
	request := message(nil).str(1, address)
	acc, at, err := ask(ctx, a, e, pathAccountInfo, request, 0, parseAccountInfo)
	if isUnknownPath(err) {
		acc, at, err = ask(ctx, a, e, pathAccount, request, 0, parseAccount)
	}
	acc.height = at
	return acc, err
}

func (a *Adapter) account(ctx context.Context, e chain.Endpoint, address string) (account, error) {
	acc, err := a.info(ctx, e, address)
	switch signs := isEthereumKey(acc.key); {
	case isNotFound(err):
		return account{}, fault.New(fault.Chain, "the operator account does not exist on chain %s, so it has no funds", a.ChainID()).Wrap(err)
	case err == nil && acc.key != "" && acc.key != urlMultisig && signs != a.ethereum:
		return account{}, fault.New(fault.Config, "the operator account signs with a different key type: "+
			"the chain option operatorKey must be %s, not %s", keyNames[signs], keyNames[a.ethereum])
	}
	return acc, err
}

// poor is the error of an account that has less than it needs. It names the account only
// if that is the one which the chain's own wallets show for the same key: whoever reads it
// will send money there.
func (a *Adapter) poor(ctx context.Context, e chain.Endpoint, op operator, denom string, has, needs *big.Int, what string) error {
	missing := new(big.Int).Sub(needs, has)
	advice := fmt.Sprintf("send at least %s%s to the account", missing, denom)
	if a.keyIsSet { // nobody but the wallet can tell whether that is right
		advice = "verify that your wallet shows the same address, then " + advice
	}
	if _, err := a.info(ctx, e, op.account); isNotFound(err) { // it never had anything
		if err := a.otherOptions(ctx, e, op, denom, needs); err != nil {
			return err
		}
		advice += "; if your wallet shows a different address, check the mnemonic, operatorKey, coinType and operatorIndex"
	}
	if err := a.known(ctx, e, op.account); err != nil {
		return err
	}
	refusal := fault.New(fault.Chain, "insufficient funds: account %s has %s%s, but %s", op.wallet(), has, denom, what).Hint("%s", advice)
	if denom != a.denom {
		return refusal
	}
	return a.explainUnbonding(ctx, e, op, missing, refusal)
}

// known returns an error unless an account's address is what the chain's wallets make of
// its key. Where there are Ethereum-style keys they make another one.
func (a *Adapter) known(ctx context.Context, e chain.Endpoint, address string) error {
	if a.keyIsSet {
		return nil
	}
	switch acc, err := a.info(ctx, e, address); {
	case err == nil && acc.key == urlSecp256k1: // it has signed on this chain
		return nil
	case err != nil && !isNotFound(err):
		return err
	}
	ethereum, err := a.hasEthereumKeys(ctx, e)
	if err != nil || !ethereum {
		return err
	}
	return fault.New(fault.Config, "chain %s has Ethereum accounts, so the chain option operatorKey is required: "+
		"the operator's address depends on it, and funds sent to the wrong address are lost", a.ChainID()).
		Hint("set operatorKey to ethsecp256k1 if your wallet shows a 0x address for the operator's mnemonic; " +
			"use secp256k1 only if the account has a Cosmos key")
}

// keyTypes returns the names of all types of keys that a chain knows.
func (a *Adapter) keyTypes(ctx context.Context, e chain.Endpoint) ([]string, error) {
	names, _, err := ask(ctx, a, e, pathImplemented, message(nil).str(1, "cosmos.crypto.PubKey"), 0, func(raw []byte) (names []string, err error) {
		err = fields(raw, func(f field) error {
			if f.is(1, protowire.BytesType) {
				names = append(names, string(f.bytes))
			}
			return nil
		})
		return names, err
	})
	return names, err
}

func isEthereumKey(name string) bool { return strings.HasSuffix(name, ethereumKey) }

// hasEthereumKeys reports whether a chain's wallets make Ethereum accounts.
func (a *Adapter) hasEthereumKeys(ctx context.Context, e chain.Endpoint) (bool, error) {
	names, err := a.keyTypes(ctx, e)
	if fault.Is(err, fault.Chain) { // it doesn't tell
		return a.coinType == 60, nil
	}
	return slices.ContainsFunc(names, isEthereumKey), err
}

// keyType returns the chain's name for the operators' type of key. That of Ethereum-style
// ones depends on the module that a chain has them from.
func (a *Adapter) keyType(ctx context.Context, e chain.Endpoint) (string, error) {
	if !a.ethereum {
		return urlSecp256k1, nil
	}
	names, err := a.keyTypes(ctx, e)
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(names, isEthereumKey); i >= 0 {
		return names[i], nil
	}
	return "", fault.New(fault.Config, "chain %s has no Ethereum-style keys: the chain option operatorKey must be secp256k1, not ethsecp256k1", a.ChainID())
}

// otherOptions returns an error if the same key has the money in the account that other
// options make of it. On a chain with Ethereum accounts no other ones are looked at, since
// nobody gets money out of them.
func (a *Adapter) otherOptions(ctx context.Context, e chain.Endpoint, op operator, denom string, needs *big.Int) error {
	ethereum := a.ethereum
	if !a.keyIsSet {
		var err error
		if ethereum, err = a.hasEthereumKeys(ctx, e); err != nil {
			return err
		}
	}
	for _, v := range a.variants(op, ethereum) {
		has, err := a.balance(ctx, e, v.account, denom, 0)
		if err != nil {
			return err
		}
		if has.Cmp(needs) >= 0 {
			return fault.New(fault.Config, "the chain option %s: with that setting, the operator key derives account %s, which has the funds",
				v.options, v.wallet())
		}
	}
	return nil
}
