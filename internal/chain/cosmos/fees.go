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
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file determines the gas price of a transaction, from the chain's fee module and from the node's
// minimum-gas-prices.

const pathNodeConfig = "/cosmos.base.node.v1beta1.Service/Config"

// feeMarketPrices holds the gas prices that a chain's fee module enforces, in addition to each node's minimum-gas-prices.
type feeMarketPrices struct {
	prices []coinPrice
	// rejectsOtherDenoms means that the chain accepts fees only in the denominations of prices.
	rejectsOtherDenoms bool
	// nodeDefault is the price that a node without minimum-gas-prices requires. No query reports it.
	nodeDefault string
}

// feeModule describes how to query a module that sets a chain-wide gas price.
type feeModule struct {
	path  string
	parse func([]byte) ([]coinPrice, error)
	// denomPath is the query for the price's denomination, for a module that reports only an amount. If denomPath is
	// empty too, the bond denomination is used.
	denomPath  string
	parseDenom func([]byte) (string, error)
	// rejectsOtherDenoms and nodeDefault are copied to the feeMarketPrices.
	rejectsOtherDenoms bool
	nodeDefault        string
}

// dynamicFeeModules are the modules whose price changes with the load.
var dynamicFeeModules = []feeModule{
	{path: "/feemarket.feemarket.v1.Query/GasPrices", parse: parseDecCoins, rejectsOtherDenoms: true},
	{path: "/atomone.dynamicfee.v1.Query/GasPrices", parse: parseDecCoins, rejectsOtherDenoms: true},
	{
		path: "/osmosis.txfees.v1beta1.Query/GetEipBaseFee", parse: parseSinglePrice,
		denomPath: "/osmosis.txfees.v1beta1.Query/BaseDenom", parseDenom: nestedStringParser(fieldQueryResult),
	},
	{
		path: "/cosmos.evm.feemarket.v1.Query/BaseFee", parse: parseSinglePrice,
		denomPath: "/cosmos.evm.vm.v1.Query/Params", parseDenom: nestedStringParser(fieldQueryResult, fieldEVMDenom),
	},
	// With no_base_fee, the chain still enforces min_gas_price. A base fee never falls below that price.
	{
		path: "/cosmos.evm.feemarket.v1.Query/Params", parse: parseEVMMinGasPrice,
		denomPath: "/cosmos.evm.vm.v1.Query/Params", parseDenom: nestedStringParser(fieldQueryResult, fieldEVMDenom),
	},
}

// fixedFeeModules are the modules with a fixed minimum price. That minimum is far below the price that most nodes
// require, so it cannot show whether the option gasPrice is enough.
var fixedFeeModules = []feeModule{
	// nodeDefault is appconsts.DefaultMinGasPrice of celestia-app v6.
	{path: "/celestia.minfee.v1.Query/NetworkMinGasPrice", parse: parseSinglePrice, nodeDefault: "0.004utia"},
}

// decodeDec decodes an SDK decimal, which is encoded as its value times 10^18.
func decodeDec(raw []byte) (*big.Rat, error) {
	scaled, err := decodeInt(raw)
	if err != nil {
		return nil, err
	}
	return new(big.Rat).SetFrac(scaled, new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)), nil
}

// parseDecCoins reads a response with a list of DecCoin.
func parseDecCoins(raw []byte) (prices []coinPrice, err error) {
	err = forEachField(raw, func(f field) error {
		if !f.matches(fieldQueryResult, protowire.BytesType) {
			return nil
		}
		parsed := coinPrice{amount: new(big.Rat)}
		err := forEachField(f.bytes, func(f field) (err error) {
			switch {
			case f.matches(fieldCoinDenom, protowire.BytesType):
				parsed.denom = string(f.bytes)
			case f.matches(fieldCoinAmount, protowire.BytesType):
				parsed.amount, err = decodeDec(f.bytes)
			}
			return err
		})
		prices = append(prices, parsed)
		return err
	})
	return prices, err
}

// parseSinglePrice reads a response with one decimal. The decimal is absent while a chain's base fee is disabled.
func parseSinglePrice(raw []byte) ([]coinPrice, error) {
	text, err := bytesField(raw, fieldQueryResult)
	if err != nil || text == nil {
		return nil, err
	}
	amount, err := decodeDec(text)
	return []coinPrice{{amount: amount}}, err
}

// parseEVMMinGasPrice reads params.min_gas_price of cosmos/evm's fee market; none if it is zero.
func parseEVMMinGasPrice(raw []byte) ([]coinPrice, error) {
	text, err := nestedStringParser(fieldQueryResult, fieldEVMMinGasPrice)(raw)
	if err != nil || strings.Trim(text, "0") == "" {
		return nil, err
	}
	amount, err := decodeDec([]byte(text))
	return []coinPrice{{amount: amount}}, err
}

// queryFeeMarket returns the prices of the first of the modules that the chain has. Most chains have none.
func (a *Adapter) queryFeeMarket(ctx context.Context, endpoint chain.Endpoint, modules []feeModule) (result feeMarketPrices, err error) {
	prices := make([][]coinPrice, len(modules))
	queries := make([]func() error, len(modules))
	for i, module := range modules {
		queries[i] = func() error {
			found, _, err := queryAs(ctx, a, endpoint, module.path, nil, atLatestHeight, module.parse)
			if fault.HasCode(err, fault.Chain) { // the chain does not have this module
				return nil
			}
			prices[i] = found
			return err
		}
	}
	if err := concurrent.RunAll(queries...); err != nil {
		return result, err
	}
	for i, module := range modules {
		if len(prices[i]) == 0 {
			continue
		}
		result = feeMarketPrices{prices: prices[i], rejectsOtherDenoms: module.rejectsOtherDenoms, nodeDefault: module.nodeDefault}
		result.prices[0].denom = cmp.Or(result.prices[0].denom, a.denom)
		if module.denomPath != "" {
			if result.prices[0].denom, _, err = queryAs(ctx, a, endpoint, module.denomPath, nil, atLatestHeight, module.parseDenom); err != nil {
				return feeMarketPrices{}, err
			}
		}
		return result, nil
	}
	return feeMarketPrices{}, nil
}

// priceIn returns the price in a denomination.
func (m feeMarketPrices) priceIn(denom string) (coinPrice, bool) {
	i := slices.IndexFunc(m.prices, func(p coinPrice) bool { return p.denom == denom })
	if i < 0 {
		return coinPrice{}, false
	}
	return m.prices[i], true
}

// String lists the prices as alternatives.
func (m feeMarketPrices) String() string {
	texts := make([]string, len(m.prices))
	for i, p := range m.prices {
		texts[i] = p.String()
	}
	return strings.Join(texts, " or ")
}

// String formats the price like the option gasPrice, for example 0.025stake.
func (p coinPrice) String() string {
	text := p.amount.FloatString(18)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".") + p.denom
}

// priceProblem returns why the chain would refuse a configured gas price; empty if it accepts the price.
func (m feeMarketPrices) priceProblem(configured coinPrice) string {
	required, hasDenom := m.priceIn(configured.denom)
	switch {
	case hasDenom && configured.amount.Cmp(required.amount) < 0:
		return fmt.Sprintf("gasPrice must be at least %s, not %s (omit gasPrice to follow the chain's fee market)", required, configured)
	case !hasDenom && m.rejectsOtherDenoms && len(m.prices) > 0:
		return fmt.Sprintf("gasPrice must be at least %s, not %s: the chain accepts fees in no other denomination", m, configured)
	}
	return ""
}

// priceHeadroom is multiplied with a fee market's current price, so that the fee is still enough if the price rises
// before the transaction is included. Such markets move by up to an eighth in a block, so the factor covers about two
// blocks.
var priceHeadroom = big.NewRat(5, 4)

// currentGasPrice returns the option gasPrice if it is set. Otherwise it returns the higher of the chain's
// fee market price and the node's minimum-gas-prices. A node that does not report its minimum is assumed to
// have none. If that is wrong, the node's refusal names the required fee.
func (a *Adapter) currentGasPrice(ctx context.Context, endpoint chain.Endpoint) (coinPrice, error) {
	if a.gasPrice != nil {
		return *a.gasPrice, nil
	}
	zeroPrice := coinPrice{amount: new(big.Rat), denom: a.denom}
	var feeMarket feeMarketPrices
	var nodePrices string
	err := concurrent.RunAll(
		func() (err error) {
			feeMarket, err = a.queryFeeMarket(ctx, endpoint, slices.Concat(dynamicFeeModules, fixedFeeModules))
			return err
		},
		func() (err error) {
			nodePrices, _, err = queryAs(ctx, a, endpoint, pathNodeConfig, nil, atLatestHeight, nestedStringParser(fieldConfigMinGasPrice))
			if fault.HasCode(err, fault.Chain) {
				return nil
			}
			return err
		},
	)
	if err != nil {
		return zeroPrice, err
	}
	if len(feeMarket.prices) == 0 {
		return choosePrice(nodePrices, zeroPrice), nil
	}
	chosen, ok := feeMarket.priceIn(a.denom)
	if !ok {
		chosen = feeMarket.prices[0]
	}
	chosen.amount = new(big.Rat).Mul(chosen.amount, priceHeadroom)
	nodePrice := choosePrice(cmp.Or(nodePrices, feeMarket.nodeDefault), coinPrice{amount: new(big.Rat), denom: chosen.denom})
	if nodePrice.denom == chosen.denom && nodePrice.amount.Cmp(chosen.amount) > 0 {
		return nodePrice, nil
	}
	return chosen, nil
}

// choosePrice selects a price from list, which is a node's minimum-gas-prices. A transaction has to pay only one of the
// listed prices. It prefers the denomination of fallback, and otherwise takes the first price. It returns fallback if
// the list has no valid price.
func choosePrice(list string, fallback coinPrice) coinPrice {
	chosen := fallback
	for text := range strings.SplitSeq(list, ",") {
		parsed, err := parsePrice(strings.TrimSpace(text))
		if err != nil {
			continue
		}
		if parsed.denom == fallback.denom {
			return parsed
		}
		if chosen.denom == fallback.denom {
			chosen = parsed
		}
	}
	return chosen
}
