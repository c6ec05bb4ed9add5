package cosmos

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// genesisGas is the gas limit of a genesis transaction. It does not count against a block's gas limit.
const genesisGas = 200_000

// GenesisStake holds the parameters of a genesis validator's gentx.
type GenesisStake struct {
	Moniker string
	Amount  string // for example 100000000stake
	Fee     string // for chains that require a fee in a gentx; may be empty
	// MinCommission is min_commission_rate in the genesis file, for example 0.050000000000000000, or empty if there is
	// no minimum. If the configured commission rate is lower, the gentx uses this minimum instead.
	MinCommission string
	// KeyType is the type URL of the chain's Ethereum-style keys, if the operators use such keys.
	// It cannot be queried, because the chain is not running yet.
	KeyType string
}

// GenesisTx returns a validator's signed gentx, as JSON for the genesis file. During genesis every account
// signs with account number 0 and sequence 0.
//
// The chain converts the JSON to protobuf before it verifies the signature. The signed bytes must therefore
// match the chain's own encoding: fields in numerical order, and only empty fields omitted.
func (a *Adapter) GenesisTx(validatorKeys keys.Validator, stake GenesisStake) (json.RawMessage, error) {
	keyType := urlSecp256k1
	if a.usesEthereumKeys {
		keyType = stake.KeyType
	}
	if keyType == "" {
		return nil, fault.New(fault.Config, "cannot generate a genesis for operators with Ethereum keys").
			WithAdvice("set the chain option operatorKey to secp256k1 if the chain also accepts that key type")
	}
	op, err := a.operatorFor(validatorKeys)
	if err != nil {
		return nil, err
	}
	amount, err := a.parseStakeAmount(stake.Amount)
	if err != nil {
		return nil, err
	}
	genesisSettings := a.settings
	if minimum, ok := parseDec(stake.MinCommission); ok {
		genesisSettings.commission = genesisSettings.commission.atLeast(minimum)
	}
	tx := unsignedTx{chainID: a.ChainID(), msgs: []message{genesisSettings.msgCreateValidator(op, stake.Moniker, amount)}, gas: genesisGas, keyType: keyType}
	fee := []map[string]string{}
	if stake.Fee != "" {
		parsedFee, err := parsePrice(stake.Fee) // a fee is written like a gas price, but its amount must be an integer
		if err != nil || !parsedFee.amount.IsInt() {
			return nil, fault.New(fault.Config, "the genesis transaction fee %q is not an amount such as 500utia", stake.Fee)
		}
		tx.fee, tx.feeDenom = parsedFee.amount.Num(), parsedFee.denom
		fee = append(fee, map[string]string{"denom": parsedFee.denom, "amount": tx.fee.String()})
	}
	keyJSON := func(url string, pub []byte) map[string]string {
		return map[string]string{"@type": url, "key": base64.StdEncoding.EncodeToString(pub)}
	}
	raw, err := json.Marshal(map[string]any{
		"body": map[string]any{
			"messages": []any{map[string]any{
				"@type":       urlCreateValidator,
				"description": map[string]string{"moniker": stake.Moniker},
				"commission": map[string]string{
					"rate":            genesisSettings.commission.rate.FloatString(18),
					"max_rate":        genesisSettings.commission.maxRate.FloatString(18),
					"max_change_rate": genesisSettings.commission.maxChange.FloatString(18),
				},
				"min_self_delegation": genesisSettings.minSelfDelegation.String(),
				"delegator_address":   op.account,
				"validator_address":   op.valoper,
				"pubkey":              keyJSON(urlEd25519, op.consensusKey),
				"value":               map[string]string{"denom": genesisSettings.denom, "amount": amount.String()},
			}},
		},
		"auth_info": map[string]any{
			"signer_infos": []any{map[string]any{
				"public_key": keyJSON(keyType, op.publicKey),
				"mode_info":  map[string]any{"single": map[string]string{"mode": "SIGN_MODE_DIRECT"}},
				"sequence":   "0",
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

// atLeast raises the commission rate to a chain's minimum, and the maximum rate with it if necessary.
func (c commission) atLeast(minimum *big.Rat) commission {
	if c.rate.Cmp(minimum) < 0 {
		c.rate = minimum
	}
	if c.maxRate.Cmp(c.rate) < 0 {
		c.maxRate = c.rate
	}
	return c
}

// Denom returns the bond denomination.
func (a *Adapter) Denom() string { return a.denom }

// AccountPrefix is the Bech32 prefix of account addresses.
func (a *Adapter) AccountPrefix() string { return a.accountPrefix }
