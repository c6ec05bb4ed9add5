package genesis

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// defaultDenom is what every Cosmos SDK chain's default genesis calls its coin, unless the
// chain says otherwise.
const defaultDenom = "stake"

// Genesis is a genesis in the making.
type Genesis struct {
	all   map[string]any
	state map[string]any // app_state: a module's name to its genesis
	// accounts that were added so far.
	accounts int
}

// Coin is an amount of a denomination.
type Coin struct {
	Denom  string `json:"denom"`
	Amount string `json:"amount"`
}

// Read reads the genesis that a chain's program has written by `init`.
func Read(text []byte) (*Genesis, error) {
	g := &Genesis{}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber() // a float would lose digits of an amount
	if err := d.Decode(&g.all); err != nil {
		return nil, fault.New(fault.Config, "the chain's default genesis is not valid JSON: %w", err)
	}
	state, ok := g.all["app_state"].(map[string]any)
	if !ok {
		return nil, fault.New(fault.Config, "the chain's default genesis has no app_state").Hint("a devnet requires a Cosmos SDK chain")
	}
	g.state = state
	for _, module := range []string{"auth", "bank", "staking", "genutil"} {
		if _, ok := state[module].(map[string]any); !ok {
			return nil, fault.New(fault.Config, "the chain's default genesis has no module %s", module).
				Hint("a devnet requires a chain that uses the Cosmos SDK's x/staking module")
		}
	}
	return g, nil
}

// ChainID of the genesis.
func (g *Genesis) ChainID() string {
	id, _ := g.all["chain_id"].(string)
	return id
}

// Denominate makes denom the coin that is staked, and all modules take it for theirs.
func (g *Genesis) Denominate(denom string) error {
	renamed, _ := replace(g.state, defaultDenom, denom).(map[string]any)
	g.state, g.all["app_state"] = renamed, renamed
	_, err := g.Merge(map[string]any{"staking": map[string]any{"params": map[string]any{"bond_denom": denom}}})
	return err
}

// replace returns a value in which every text old is now.
func replace(v any, old, now string) any {
	switch v := v.(type) {
	case string:
		if v == old {
			return now
		}
	case []any:
		for i := range v {
			v[i] = replace(v[i], old, now)
		}
	case map[string]any:
		for k := range v {
			v[k] = replace(v[k], old, now)
		}
	}
	return v
}

// Merge puts settings over the state. A field that a module doesn't have is refused, since the
// chain would fail to start. Modules come and go with a chain's versions: those that this one
// doesn't have are left out, and returned.
func (g *Genesis) Merge(settings map[string]any) (without []string, err error) {
	known := map[string]any{}
	for _, module := range slices.Sorted(maps.Keys(settings)) {
		if _, ok := g.state[module]; !ok {
			without = append(without, module)
			continue
		}
		known[module] = settings[module]
	}
	return without, merge(g.state, known, "")
}

func merge(into, from map[string]any, path string) error {
	for _, k := range slices.Sorted(maps.Keys(from)) {
		at := strings.TrimPrefix(path+"."+k, ".")
		is, known := into[k]
		if !known && len(into) > 0 {
			return fault.New(fault.Config, "the chain's genesis has no %s", at).
				Hint("available fields: %s", strings.Join(slices.Sorted(maps.Keys(into)), ", "))
		}
		object, isObject := is.(map[string]any)
		sub, subIsObject := from[k].(map[string]any)
		switch {
		case isObject && subIsObject:
			if err := merge(object, sub, at); err != nil {
				return err
			}
		case isObject:
			return fault.New(fault.Config, "%s in the chain's genesis is an object, not a single value", at).
				Hint("available fields: %s", strings.Join(slices.Sorted(maps.Keys(object)), ", "))
		default:
			into[k] = like(is, from[k])
		}
	}
	return nil
}

// like writes a value the way the chain writes the one it replaces: most of its numbers are
// text, which people don't write in quotes.
func like(is, value any) any {
	if _, text := is.(string); !text {
		return value
	}
	if n, ok := value.(json.Number); ok {
		return n.String()
	}
	return value
}

// MinCommission is the least commission that a validator may take; empty if the chain has
// no such limit.
func (g *Genesis) MinCommission() string {
	staking, _ := g.state["staking"].(map[string]any)
	params, _ := staking["params"].(map[string]any)
	least, _ := params["min_commission_rate"].(string)
	return least
}

// Fund adds an account with coins. The chain sums the supply itself.
func (g *Genesis) Fund(address string, coins []Coin) error {
	coins = slices.SortedFunc(slices.Values(coins), func(a, b Coin) int { return strings.Compare(a.Denom, b.Denom) })
	account := map[string]any{
		"@type": "/cosmos.auth.v1beta1.BaseAccount", "address": address, "pub_key": nil, "account_number": strconv.Itoa(g.accounts), "sequence": "0",
	}
	g.accounts++
	if err := g.add("auth", "accounts", account); err != nil {
		return err
	}
	if bank, ok := g.state["bank"].(map[string]any); ok {
		bank["supply"] = []any{}
	}
	return g.add("bank", "balances", map[string]any{"address": address, "coins": coins})
}

// Stake adds a validator by its signed transaction.
func (g *Genesis) Stake(tx json.RawMessage) error { return g.add("genutil", "gen_txs", tx) }

// add appends to a list of a module.
func (g *Genesis) add(module, list string, item any) error {
	m, ok := g.state[module].(map[string]any)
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
	text, err := json.MarshalIndent(g.all, "", " ")
	if err != nil {
		return nil, fmt.Errorf("encode genesis: %w", err)
	}
	return text, nil
}
