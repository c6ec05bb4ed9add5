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

// This file reads an operator's account from x/auth. It also diagnoses a missing or unfunded account, whose usual
// cause is a wrong key type or derivation path in the chain options.

const (
	pathAccount             = "/cosmos.auth.v1beta1.Query/Account"
	pathAccountInfo         = "/cosmos.auth.v1beta1.Query/AccountInfo"
	pathListImplementations = "/cosmos.base.reflection.v1beta1.ReflectionService/ListImplementations"

	// ethereumKeySuffix is the suffix of the type URL of Ethereum-style keys. The prefix depends on the chain's EVM module.
	ethereumKeySuffix = ".ethsecp256k1.PubKey"
)

// account holds the fields of an x/auth account that are needed to sign a transaction.
type account struct {
	number, sequence uint64
	keyTypeURL       string // type URL of the public key; empty if the account has never signed
	multisigKeys     uint64 // number of keys in a multisig key
	height           int64  // height of the state that was read
}

// parseAccountInfo reads a QueryAccountInfoResponse, which has a BaseAccount for every type of account.
func parseAccountInfo(raw []byte) (account, error) {
	base, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return account{}, err
	}
	return parseBaseAccount(base)
}

func parseBaseAccount(raw []byte) (parsed account, err error) {
	hasAddress := false
	err = forEachField(raw, func(f field) (err error) {
		switch {
		case f.matches(fieldAccountAddress, protowire.BytesType):
			hasAddress = true
		case f.matches(fieldAccountPubKey, protowire.BytesType):
			parsed.keyTypeURL, parsed.multisigKeys, err = parseAccountKey(f.bytes)
		case f.matches(fieldAccountNumber, protowire.VarintType):
			parsed.number = f.varint
		case f.matches(fieldAccountSequence, protowire.VarintType):
			parsed.sequence = f.varint
		}
		return err
	})
	if err == nil && !hasAddress {
		err = fmt.Errorf("%w: an account without address", errMalformed)
	}
	return parsed, err
}

// parseAccountKey returns the type URL of a public key, and the number of keys in it if it is a multisig.
func parseAccountKey(packed []byte) (url string, members uint64, err error) {
	url, key, err := unpackAny(packed)
	if err != nil || url != urlMultisig {
		return url, 0, err
	}
	err = forEachField(key, func(f field) error {
		if f.matches(fieldMultisigPublicKeys, protowire.BytesType) {
			members++
		}
		return nil
	})
	return url, members, err
}

// parseAccount reads a QueryAccountResponse. Module, vesting and Ethereum accounts embed their
// BaseAccount one or two levels deep.
func parseAccount(raw []byte) (account, error) {
	packed, err := bytesField(raw, fieldQueryResult)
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
	case url == "/cosmos.auth.v1beta1.ModuleAccount", url == "/cosmos.vesting.v1beta1.BaseVestingAccount",
		strings.HasSuffix(url, ".EthAccount"):
		depth = 1
	case strings.HasPrefix(url, "/cosmos.vesting.v1beta1."):
		depth = 2
	default:
		return account{}, fmt.Errorf("accounts of type %q are not supported", url)
	}
	for range depth {
		if value, err = bytesField(value, fieldEmbeddedAccount); err != nil {
			return account{}, err
		}
	}
	return parseBaseAccount(value)
}

// queryAccount reads an account of any type. Before SDK 0.47 there is no AccountInfo query, so it
// falls back to the Account query.
func (a *Adapter) queryAccount(ctx context.Context, endpoint chain.Endpoint, address string) (account, error) {
	request := message(nil).addString(fieldAccountRequestAddress, address)
	acc, height, err := queryAs(ctx, a, endpoint, pathAccountInfo, request, atLatestHeight, parseAccountInfo)
	if isUnknownPath(err) {
		acc, height, err = queryAs(ctx, a, endpoint, pathAccount, request, atLatestHeight, parseAccount)
	}
	acc.height = height
	return acc, err
}

// operatorAccount reads an operator's account. The account must exist, and its key type must match the option operatorKey.
func (a *Adapter) operatorAccount(ctx context.Context, endpoint chain.Endpoint, address string) (account, error) {
	acc, err := a.queryAccount(ctx, endpoint, address)
	signsAsEthereum := isEthereumKey(acc.keyTypeURL)
	hasSingleKey := acc.keyTypeURL != "" && acc.keyTypeURL != urlMultisig
	switch {
	case isNotFound(err):
		return account{}, fault.New(fault.Chain, "the operator account does not exist on chain %s, so it has no funds",
			a.ChainID()).Wrap(err)
	case err == nil && hasSingleKey && signsAsEthereum != a.usesEthereumKeys:
		return account{}, fault.New(fault.Config, "the operator account signs with a different key type: "+
			"the chain option operatorKey must be %s, not %s", operatorKeyOptionValues[signsAsEthereum], operatorKeyOptionValues[a.usesEthereumKeys])
	}
	return acc, err
}

// insufficientFundsError returns the error for an account whose balance is too low. reason completes the message, for
// example "the fee is 5stake". The user will send tokens to the address in that error, and tokens at a wrongly derived
// address would be lost. So if the chain's wallets might derive another address from the operator's key, the function
// returns an error about the chain options instead.
func (a *Adapter) insufficientFundsError(
	ctx context.Context, endpoint chain.Endpoint, op operator, denom string, balance, required *big.Int, reason string,
) error {
	missing := new(big.Int).Sub(required, balance)
	advice := fmt.Sprintf("send at least %s%s to the account", missing, denom)
	if a.keyTypeConfigured { // the user has set the option operatorKey, and only their wallet can confirm that it is right
		advice = "verify that your wallet shows the same address, then " + advice
	}
	if _, err := a.queryAccount(ctx, endpoint, op.account); isNotFound(err) { // the account was never funded
		if err := a.checkOtherDerivations(ctx, endpoint, op, denom, required); err != nil {
			return err
		}
		advice += "; if your wallet shows a different address, check the mnemonic, operatorKey, coinType and operatorIndex"
	}
	if err := a.checkWalletAddress(ctx, endpoint, op.account); err != nil {
		return err
	}
	fundsErr := fault.New(fault.Chain, "insufficient funds: account %s has %s%s, but %s", op.walletAddress(), balance, denom, reason).WithAdvice("%s", advice)
	if denom != a.denom {
		return fundsErr
	}
	return a.explainUnbonding(ctx, endpoint, op, missing, fundsErr)
}

// checkWalletAddress returns an error if the chain's wallets and Rollcall might derive different addresses from the
// operator's key. That can happen on a chain with Ethereum-style keys, unless the option operatorKey is set.
func (a *Adapter) checkWalletAddress(ctx context.Context, endpoint chain.Endpoint, address string) error {
	if a.keyTypeConfigured {
		return nil
	}
	switch acc, err := a.queryAccount(ctx, endpoint, address); {
	case err == nil && acc.keyTypeURL == urlSecp256k1: // the account has already signed with this key type
		return nil
	case err != nil && !isNotFound(err):
		return err
	}
	ethereum, err := a.hasEthereumKeys(ctx, endpoint)
	if err != nil || !ethereum {
		return err
	}
	return fault.New(fault.Config, "chain %s has Ethereum accounts, so the chain option operatorKey is required: "+
		"the operator's address depends on it, and funds sent to the wrong address are lost", a.ChainID()).
		WithAdvice("set operatorKey to ethsecp256k1 if your wallet shows a 0x address for the operator's mnemonic; " +
			"use secp256k1 only if the account has a Cosmos key")
}

// registeredKeyTypes returns the type URLs of all public key types that a chain has registered.
func (a *Adapter) registeredKeyTypes(ctx context.Context, endpoint chain.Endpoint) ([]string, error) {
	request := message(nil).addString(fieldImplementationsInterface, "cosmos.crypto.PubKey")
	names, _, err := queryAs(ctx, a, endpoint, pathListImplementations, request, atLatestHeight, func(raw []byte) (names []string, err error) {
		err = forEachField(raw, func(f field) error {
			if f.matches(fieldQueryResult, protowire.BytesType) {
				names = append(names, string(f.bytes))
			}
			return nil
		})
		return names, err
	})
	return names, err
}

func isEthereumKey(name string) bool { return strings.HasSuffix(name, ethereumKeySuffix) }

// hasEthereumKeys reports whether a chain supports Ethereum-style keys.
func (a *Adapter) hasEthereumKeys(ctx context.Context, endpoint chain.Endpoint) (bool, error) {
	names, err := a.registeredKeyTypes(ctx, endpoint)
	if fault.HasCode(err, fault.Chain) { // without the reflection service, guess from the coin type
		return a.coinType == ethereumCoinType, nil
	}
	return slices.ContainsFunc(names, isEthereumKey), err
}

// operatorKeyTypeURL returns the type URL of the operators' public keys. For Ethereum-style keys it depends on
// the chain's EVM module, so it is queried.
func (a *Adapter) operatorKeyTypeURL(ctx context.Context, endpoint chain.Endpoint) (string, error) {
	if !a.usesEthereumKeys {
		return urlSecp256k1, nil
	}
	names, err := a.registeredKeyTypes(ctx, endpoint)
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(names, isEthereumKey); i >= 0 {
		return names[i], nil
	}
	return "", fault.New(fault.Config, "chain %s has no Ethereum-style keys: the chain option operatorKey must be secp256k1, not ethsecp256k1",
		a.ChainID())
}

// checkOtherDerivations looks for the missing funds at the addresses that the operator's key would have with other
// values of the options coinType and operatorKey. If it finds them, it returns an error that names the right values. On
// a chain with Ethereum accounts it tries only Ethereum-style derivations, because that chain's wallets cannot spend
// from other accounts.
func (a *Adapter) checkOtherDerivations(ctx context.Context, endpoint chain.Endpoint, op operator, denom string, required *big.Int) error {
	ethereum := a.usesEthereumKeys
	if !a.keyTypeConfigured {
		var err error
		if ethereum, err = a.hasEthereumKeys(ctx, endpoint); err != nil {
			return err
		}
	}
	for _, candidate := range a.derivationVariants(op, ethereum) {
		balance, err := a.queryBalance(ctx, endpoint, candidate.account, denom, atLatestHeight)
		if err != nil {
			return err
		}
		if balance.Cmp(required) >= 0 {
			return fault.New(fault.Config, "the chain option %s: with that setting, the operator key derives account %s, which has the funds",
				candidate.options, candidate.walletAddress())
		}
	}
	return nil
}
