package cosmos

import (
	"cmp"
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const pathNodeConfig = "/cosmos.base.node.v1beta1.Service/Config"

// market is what a chain itself asks for gas, whatever its nodes ask for.
type market struct {
	prices []price
	// complete means that fees in other denominations are refused.
	complete bool
	// nodeDefault is what a node without minimum-gas-prices asks for. No query reports it.
	nodeDefault string
}

// feeModule is a module by which a chain sets a price of its own.
type feeModule struct {
	path  string
	parse func([]byte) ([]price, error)
	// denom asks for the denomination where the answer has none. The default is the staking denomination.
	denom       string
	parseDenom  func([]byte) (string, error)
	complete    bool
	nodeDefault string
}

// markets set a price that changes with the load.
var markets = []feeModule{
	{path: "/feemarket.feemarket.v1.Query/GasPrices", parse: decCoins, complete: true},
	{path: "/atomone.dynamicfee.v1.Query/GasPrices", parse: decCoins, complete: true},
	{path: "/osmosis.txfees.v1beta1.Query/GetEipBaseFee", parse: oneDec, denom: "/osmosis.txfees.v1beta1.Query/BaseDenom", parseDenom: textAt(1)},
	{path: "/cosmos.evm.feemarket.v1.Query/BaseFee", parse: oneDec, denom: "/cosmos.evm.vm.v1.Query/Params", parseDenom: textAt(1, 1)},
	// With no_base_fee, the chain still enforces min_gas_price. A base fee never falls below that price.
	{path: "/cosmos.evm.feemarket.v1.Query/Params", parse: evmMinGasPrice, denom: "/cosmos.evm.vm.v1.Query/Params", parseDenom: textAt(1, 1)},
}

// minimums set a price far below that of most nodes, so they cannot show whether gasPrice is enough.
var minimums = []feeModule{
	{path: "/celestia.minfee.v1.Query/NetworkMinGasPrice", parse: oneDec, nodeDefault: "0.004utia"}, // appconsts.DefaultMinGasPrice of v6
}

// fromDec reads a decimal as the SDK encodes it: times 10^18.
func fromDec(b []byte) (*big.Rat, error) {
	n, err := number(b)
	if err != nil {
		return nil, err
	}
	return new(big.Rat).SetFrac(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)), nil
}

// decCoins reads a list of DecCoin in the first field.
func decCoins(raw []byte) (all []price, err error) {
	err = fields(raw, func(f field) error {
		if !f.is(1, protowire.BytesType) {
			return nil
		}
		p := price{amount: new(big.Rat)}
		err := fields(f.bytes, func(f field) (err error) {
			switch {
			case f.is(1, protowire.BytesType):
				p.denom = string(f.bytes)
			case f.is(2, protowire.BytesType):
				p.amount, err = fromDec(f.bytes)
			}
			return err
		})
		all = append(all, p)
		return err
	})
	return all, err
}

// oneDec reads a decimal in the first field; there is none while a chain's base fee is off.
func oneDec(raw []byte) ([]price, error) {
	text, err := sub(raw, 1)
	if err != nil || text == nil {
		return nil, err
	}
	amount, err := fromDec(text)
	return []price{{amount: amount}}, err
}

// evmMinGasPrice reads params.min_gas_price of cosmos/evm's fee market; none if it is zero.
func evmMinGasPrice(raw []byte) ([]price, error) {
	text, err := textAt(1, 7)(raw)
	if err != nil || strings.Trim(text, "0") == "" {
		return nil, err
	}
	amount, err := fromDec([]byte(text))
	return []price{{amount: amount}}, err
}

// textAt reads a text in a field of a field.
func textAt(path ...protowire.Number) func([]byte) (string, error) {
	return func(raw []byte) (string, error) {
		for _, n := range path {
			var err error
			if raw, err = sub(raw, n); err != nil {
				return "", err
			}
		}
		return string(raw), nil
	}
}

// market asks for the chain's own price. Most chains have none.
func (a *Adapter) market(ctx context.Context, e chain.Endpoint, modules []feeModule) (m market, err error) {
	answers, errs := make([][]price, len(modules)), make([]error, len(modules))
	fs := make([]func() error, len(modules))
	for i, k := range modules {
		fs[i] = func() error {
			answers[i], _, errs[i] = ask(ctx, a, e, k.path, nil, 0, k.parse)
			if fault.Is(errs[i], fault.Chain) { // the chain hasn't this module
				return nil
			}
			return errs[i]
		}
	}
	if err := atOnce(fs...); err != nil {
		return m, err
	}
	for i, k := range modules {
		if errs[i] != nil || len(answers[i]) == 0 {
			continue
		}
		m = market{prices: answers[i], complete: k.complete, nodeDefault: k.nodeDefault}
		m.prices[0].denom = cmp.Or(m.prices[0].denom, a.denom)
		if k.denom != "" {
			if m.prices[0].denom, _, err = ask(ctx, a, e, k.denom, nil, 0, k.parseDenom); err != nil {
				return market{}, err
			}
		}
		return m, nil
	}
	return market{}, nil
}

// in returns the price in a denomination.
func (m market) in(denom string) (price, bool) {
	i := slices.IndexFunc(m.prices, func(p price) bool { return p.denom == denom })
	if i < 0 {
		return price{}, false
	}
	return m.prices[i], true
}

// String is the list as an option or a node's configuration has it.
func (m market) String() string {
	texts := make([]string, len(m.prices))
	for i, p := range m.prices {
		texts[i] = p.String()
	}
	return strings.Join(texts, " or ")
}

// String is the price as an option has it.
func (p price) String() string {
	text := p.amount.FloatString(18)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".") + p.denom
}

// fits returns why the chain would refuse the price that an option sets, or "".
func (m market) fits(p price) string {
	asked, ok := m.in(p.denom)
	switch {
	case ok && p.amount.Cmp(asked.amount) < 0:
		return fmt.Sprintf("gasPrice must be at least %s, not %s (omit gasPrice to follow the chain's fee market)", asked, p)
	case !ok && m.complete && len(m.prices) > 0:
		return fmt.Sprintf("gasPrice must be at least %s, not %s: the chain accepts fees in no other denomination", m, p)
	}
	return ""
}

// headroom is by how much the price of a fee market may rise before the transaction is in
// a block: two blocks at an eighth each, which is how fast markets of this kind move.
var headroom = big.NewRat(5, 4)

// price returns what gas costs: the option's, or what the chain and the node ask for,
// whichever is more. A node that doesn't say counts as one that asks for nothing; if it
// does ask, its refusal tells how much.
func (a *Adapter) price(ctx context.Context, e chain.Endpoint) (price, error) {
	if a.gasPrice != nil {
		return *a.gasPrice, nil
	}
	free := price{amount: new(big.Rat), denom: a.denom}
	var m market
	var text string
	err := atOnce(
		func() (err error) { m, err = a.market(ctx, e, slices.Concat(markets, minimums)); return err },
		func() (err error) {
			text, _, err = ask(ctx, a, e, pathNodeConfig, nil, 0, textAt(1))
			if fault.Is(err, fault.Chain) {
				return nil
			}
			return err
		},
	)
	if err != nil {
		return free, err
	}
	if len(m.prices) == 0 {
		return choosePrice(text, free), nil
	}
	chosen, ok := m.in(a.denom)
	if !ok {
		chosen = m.prices[0]
	}
	chosen.amount = new(big.Rat).Mul(chosen.amount, headroom)
	node := choosePrice(cmp.Or(text, m.nodeDefault), price{amount: new(big.Rat), denom: chosen.denom})
	if node.denom == chosen.denom && node.amount.Cmp(chosen.amount) > 0 {
		return node, nil
	}
	return chosen, nil
}

// choosePrice picks one of the prices of a node's minimum-gas-prices, of which
// any one is enough: the one in the staking denomination, or else the first.
func choosePrice(list string, free price) price {
	chosen := free
	for _, text := range strings.Split(list, ",") {
		p, err := parsePrice(strings.TrimSpace(text))
		if err != nil {
			continue
		}
		if p.denom == free.denom {
			return p
		}
		if chosen.denom == free.denom {
			chosen = p
		}
	}
	return chosen
}
