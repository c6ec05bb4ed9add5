package cosmos

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// genesisGas is the limit of a genesis transaction; no block counts it.
const genesisGas = 200_000

// GenesisStake is what a validator of the genesis stakes, and how.
type GenesisStake struct {
	Moniker string
	Amount  string // for example 100000000stake
	Fee     string // on chains that want one before the first block; may be empty
	// MinCommission is the least rate that the genesis allows, for example
	// 0.050000000000000000; empty for none. Lower ones are raised to it.
	MinCommission string
	// KeyType is the chain's name for its Ethereum-style keys, for operators that have one. A
	// running chain tells it; this one doesn't run yet.
	KeyType string
}

// GenesisTx returns the signed transaction that makes a validator one of the genesis, as a
// genesis has it. In the first block every account has number and sequence 0.
//
// A chain encodes the transaction once more before it checks the signature. So what is
// signed here must be what its own encoder makes of the JSON: the fields in the order of
// their numbers, and none left out that isn't empty.
func (a *Adapter) GenesisTx(k keys.Validator, g GenesisStake) (json.RawMessage, error) {
	keyType := urlSecp256k1
	if a.ethereum {
		keyType = g.KeyType
	}
	if keyType == "" {
		return nil, fault.New(fault.Config, "cannot generate a genesis for operators with Ethereum keys").
			Hint("set the chain option operatorKey to secp256k1 if the chain also accepts that key type")
	}
	op, err := a.operator(k)
	if err != nil {
		return nil, err
	}
	amount, err := a.amount(g.Amount)
	if err != nil {
		return nil, err
	}
	s := a.settings
	if least, ok := parseDec(g.MinCommission); ok {
		s.commission = s.commission.atLeast(least)
	}
	tx := unsigned{chainID: a.ChainID(), msgs: []message{s.msgCreateValidator(op, g.Moniker, amount)}, gas: genesisGas, keyType: keyType}
	fee := []map[string]string{}
	if g.Fee != "" {
		p, err := parsePrice(g.Fee) // of the same form, but whole
		if err != nil || !p.amount.IsInt() {
			return nil, fault.New(fault.Config, "the genesis transaction fee %q is not an amount such as 500utia", g.Fee)
		}
		tx.fee, tx.feeDenom = p.amount.Num(), p.denom
		fee = append(fee, map[string]string{"denom": p.denom, "amount": tx.fee.String()})
	}
	key := func(url string, pub []byte) map[string]string {
		return map[string]string{"@type": url, "key": base64.StdEncoding.EncodeToString(pub)}
	}
	raw, err := json.Marshal(map[string]any{
		"body": map[string]any{
			"messages": []any{map[string]any{
				"@type":       urlCreateValidator,
				"description": map[string]string{"moniker": g.Moniker},
				"commission": map[string]string{
					"rate": s.commission.rate.FloatString(18), "max_rate": s.commission.maxRate.FloatString(18), "max_change_rate": s.commission.maxChange.FloatString(18),
				},
				"min_self_delegation": s.minSelf.String(),
				"delegator_address":   op.account,
				"validator_address":   op.valoper,
				"pubkey":              key(urlEd25519, op.consensus),
				"value":               map[string]string{"denom": s.denom, "amount": amount.String()},
			}},
		},
		"auth_info": map[string]any{
			"signer_infos": []any{map[string]any{
				"public_key": key(keyType, op.pub), "mode_info": map[string]any{"single": map[string]string{"mode": "SIGN_MODE_DIRECT"}}, "sequence": "0",
			}},
			"fee": map[string]any{"amount": fee, "gas_limit": fmt.Sprint(genesisGas)},
		},
		"signatures": [][]byte{tx.sign(op).signature},
	})
	if err != nil {
		return nil, fmt.Errorf("encode genesis transaction: %w", err)
	}
	return raw, nil
}

// atLeast raises the rate, and what bounds it, to the least that a chain allows.
func (c commission) atLeast(least *big.Rat) commission {
	if c.rate.Cmp(least) < 0 {
		c.rate = least
	}
	if c.maxRate.Cmp(c.rate) < 0 {
		c.maxRate = c.rate
	}
	return c
}

// Denom is what validators stake.
func (a *Adapter) Denom() string { return a.denom }

// AccountPrefix is the Bech32 prefix of account addresses.
func (a *Adapter) AccountPrefix() string { return a.prefix }
