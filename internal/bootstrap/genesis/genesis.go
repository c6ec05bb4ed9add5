package genesis

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// defaultDenom is the denomination in the Cosmos SDK's default genesis. A chain may override it.
const defaultDenom = "stake"

// Genesis is a genesis document that is being edited.
type Genesis struct {
	doc      map[string]any // the whole document
	appState map[string]any // app_state, by module name
}

// Coin is an amount of a denomination.
type Coin struct {
	Denom  string `json:"denom"`
	Amount string `json:"amount"`
}

// Parse parses the genesis that the chain binary's `init` command has written.
func Parse(text []byte) (*Genesis, error) {
	g := &Genesis{}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber() // a float would lose digits of an amount
	if err := d.Decode(&g.doc); err != nil {
		return nil, fault.New(fault.Config, "the chain's default genesis is not valid JSON: %w", err)
	}
	state, ok := g.doc["app_state"].(map[string]any)
	if !ok {
		return nil, fault.New(fault.Config, "the chain's default genesis has no app_state").WithAdvice("a devnet requires a Cosmos SDK chain")
	}
	g.appState = state
	for _, module := range []string{"auth", "bank", "staking", "genutil"} {
		if _, ok := state[module].(map[string]any); !ok {
			return nil, fault.New(fault.Config, "the chain's default genesis has no module %s", module).
				WithAdvice("a devnet requires a chain that uses the Cosmos SDK's x/staking module")
		}
	}
	return g, nil
}

// ChainID returns the genesis's chain_id.
func (g *Genesis) ChainID() string {
	id, _ := g.doc["chain_id"].(string)
	return id
}

// GenTxCount returns the number of genesis transactions.
func (g *Genesis) GenTxCount() int {
	txs, _ := valueAt(g.appState, "genutil.gen_txs").([]any)
	return len(txs)
}

// SetBondDenom makes denom the bond denomination, and replaces the default denomination in all modules.
func (g *Genesis) SetBondDenom(denom string) error {
	renamed, _ := replaceStrings(g.appState, defaultDenom, denom).(map[string]any)
	g.appState, g.doc["app_state"] = renamed, renamed
	return merge(g.appState, map[string]any{"staking": map[string]any{"params": map[string]any{"bond_denom": denom}}}, "")
}

// replaceStrings recursively replaces each string that equals old in a decoded JSON value. It modifies lists and
// maps in place.
func replaceStrings(v any, old, replacement string) any {
	switch v := v.(type) {
	case string:
		if v == old {
			return replacement
		}
	case []any:
		for i := range v {
			v[i] = replaceStrings(v[i], old, replacement)
		}
	case map[string]any:
		for key := range v {
			v[key] = replaceStrings(v[key], old, replacement)
		}
	}
	return v
}

// MinCommission returns x/staking's min_commission_rate, or an empty string if the chain has no such parameter.
func (g *Genesis) MinCommission() string {
	staking, _ := g.appState["staking"].(map[string]any)
	params, _ := staking["params"].(map[string]any)
	rate, _ := params["min_commission_rate"].(string)
	return rate
}

// AddAccount adds an account with a balance. It clears the total supply, which the chain then computes from the balances.
func (g *Genesis) AddAccount(address string, coins []Coin) error {
	coins = slices.SortedFunc(slices.Values(coins), func(a, b Coin) int { return strings.Compare(a.Denom, b.Denom) })
	account := map[string]any{
		"@type":          "/cosmos.auth.v1beta1.BaseAccount",
		"address":        address,
		"pub_key":        nil,
		"account_number": strconv.Itoa(nextAccountNumber(valueAt(g.appState, "auth.accounts"))),
		"sequence":       "0",
	}
	if err := g.appendToList("auth", "accounts", account); err != nil {
		return err
	}
	if bank, ok := g.appState["bank"].(map[string]any); ok {
		bank["supply"] = []any{}
	}
	return g.appendToList("bank", "balances", map[string]any{"address": address, "coins": coins})
}

// nextAccountNumber returns a number above every account_number in a decoded JSON value. The chain renumbers accounts
// that share a number.
func nextAccountNumber(value any) (next int) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			next = max(next, nextAccountNumber(item))
		}
	case map[string]any:
		if number, err := strconv.Atoi(fmt.Sprint(value["account_number"])); err == nil {
			return number + 1
		}
		for _, field := range value { // vesting and module accounts embed a base account
			next = max(next, nextAccountNumber(field))
		}
	}
	return next
}

// AddGenTx adds a validator's signed genesis transaction (gentx).
func (g *Genesis) AddGenTx(tx json.RawMessage) error { return g.appendToList("genutil", "gen_txs", tx) }

// appendToList appends to a list of a module.
func (g *Genesis) appendToList(module, list string, item any) error {
	m, ok := g.appState[module].(map[string]any)
	if !ok {
		return fmt.Errorf("add to genesis: no module %s", module)
	}
	old, ok := m[list].([]any)
	if !ok && m[list] != nil {
		return fmt.Errorf("add to genesis: %s.%s is not a list", module, list)
	}
	m[list] = append(old, item)
	return nil
}

// Encode returns the genesis.json.
func (g *Genesis) Encode() ([]byte, error) {
	text, err := json.MarshalIndent(g.doc, "", " ")
	if err != nil {
		return nil, fmt.Errorf("encode genesis: %w", err)
	}
	return text, nil
}
