package cosmos

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/decred/dcrd/bech32"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file lists the configured properties of a chain next to the values that a running node reports, for display to
// a user.

// PropertyComparison compares one configured property of a chain with the value that a node reports.
type PropertyComparison struct {
	Name string
	// Configured is empty if the options leave the value to the chain. Reported is empty if the node
	// does not report the value.
	Configured, Reported string
	// Differs is true if the configured value would make a transaction fail, or derive other addresses.
	Differs bool
}

// ExpectedProperties holds the expected properties of a chain that are not adapter options. Empty fields are not compared.
type ExpectedProperties struct {
	// BinaryName is the name of the chain's binary.
	BinaryName string
	// KeyTypes are the types that operators' keys may have.
	KeyTypes []string
	// BlockInterval is the time between blocks. Each network may choose its own interval, so it is shown but never
	// counts as a mismatch.
	BlockInterval time.Duration
}

// Compare returns each option next to the value that one node reports. Unlike Check, it also lists
// the options that match.
func (a *Adapter) Compare(ctx context.Context, expected ExpectedProperties) (comparisons []PropertyComparison, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		comparisons, err = a.compare(ctx, endpoint, expected)
		return err
	})
	return comparisons, err
}

func (a *Adapter) compare(ctx context.Context, endpoint chain.Endpoint, expected ExpectedProperties) (comparisons []PropertyComparison, err error) {
	staking, err := a.readStaking(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	prefixes, err := a.queryPrefixes(ctx, endpoint, staking.records)
	if err != nil {
		return nil, err
	}
	addComparison := func(name, configured, reported string) {
		differs := configured != "" && reported != "" && configured != reported
		comparisons = append(comparisons, PropertyComparison{Name: name, Configured: configured, Reported: reported, Differs: differs})
	}
	addComparison("bech32Prefix", a.accountPrefix, prefixes.account)
	addComparison("validatorPrefix", a.validatorPrefix, prefixes.operator)
	addComparison("consensusPrefix", a.consensusPrefix, prefixes.consensus)
	addComparison("denom", a.denom, staking.denom)
	reduction := ""
	if actual := a.detectPowerReduction(staking.records, staking.set); actual != nil {
		reduction = actual.String()
	}
	addComparison("powerReduction", a.powerReduction.String(), reduction)
	comparisons = append(comparisons, PropertyComparison{
		Name: "commissionRate", Configured: formatDec(a.commission.rate), Reported: "at least " + formatDec(staking.minCommission),
		Differs: a.commission.rate.Cmp(staking.minCommission) < 0,
	})

	keyType, err := a.detectKeyType(ctx, endpoint, staking.records, prefixes)
	if err != nil {
		return nil, err
	}
	if expected.KeyTypes == nil && a.keyTypeConfigured {
		expected.KeyTypes = []string{operatorKeyOptionValues[a.usesEthereumKeys]}
	}
	comparisons = append(comparisons, PropertyComparison{
		Name: "operatorKey", Configured: strings.Join(expected.KeyTypes, " or "), Reported: keyType,
		Differs: expected.KeyTypes != nil && keyType != "" && !slices.Contains(expected.KeyTypes, keyType),
	})
	price, err := a.comparePrice(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	comparisons = append(comparisons, price)
	return a.compareNode(ctx, endpoint, expected, staking.height, comparisons)
}

// detectKeyType returns the key type with which the chain's operators sign, as a value of the option operatorKey.
// It samples the first few validators, and returns "" if none of their accounts has a known key type.
func (a *Adapter) detectKeyType(ctx context.Context, endpoint chain.Endpoint, records []validator, prefixes addressPrefixes) (string, error) {
	const sampleSize = 5
	for _, record := range records[:min(len(records), sampleSize)] {
		_, raw, err := bech32.DecodeToBase256(record.operator)
		if err != nil || prefixes.account == "" {
			continue
		}
		address, err := bech32.EncodeFromBase256(prefixes.account, raw)
		if err != nil {
			continue
		}
		acc, err := a.queryAccount(ctx, endpoint, address)
		switch {
		case isEthereumKey(acc.keyTypeURL), acc.keyTypeURL == urlSecp256k1:
			return operatorKeyOptionValues[isEthereumKey(acc.keyTypeURL)], nil
		case err != nil && !fault.HasCode(err, fault.Chain):
			return "", err
		}
	}
	return "", nil
}

// comparePrice compares the option gasPrice with the chain's fee market, or else with the node's minimum-gas-prices.
func (a *Adapter) comparePrice(ctx context.Context, endpoint chain.Endpoint) (PropertyComparison, error) {
	comparison := PropertyComparison{Name: "gasPrice"}
	if a.gasPrice != nil {
		comparison.Configured = a.gasPrice.String()
	}
	feeMarket, err := a.queryFeeMarket(ctx, endpoint, dynamicFeeModules)
	if err != nil {
		return comparison, err
	}
	comparison.Reported = feeMarket.String()
	if comparison.Reported != "" {
		comparison.Differs = a.gasPrice != nil && feeMarket.priceProblem(*a.gasPrice) != ""
		return comparison, nil
	}
	comparison.Reported, _, err = queryAs(ctx, a, endpoint, pathNodeConfig, nil, atLatestHeight, nestedStringParser(fieldConfigMinGasPrice))
	if err != nil && !fault.HasCode(err, fault.Chain) {
		return comparison, err
	}
	if a.gasPrice != nil {
		nodePrice := choosePrice(comparison.Reported, coinPrice{amount: new(big.Rat), denom: a.gasPrice.denom})
		comparison.Differs = nodePrice.amount.Sign() > 0 && (nodePrice.denom != a.gasPrice.denom || a.gasPrice.amount.Cmp(nodePrice.amount) < 0)
	}
	return comparison, nil
}

// compareNode appends the block interval, the transaction index setting, and the node's binary and version.
func (a *Adapter) compareNode(
	ctx context.Context, endpoint chain.Endpoint, expected ExpectedProperties, height int64, comparisons []PropertyComparison,
) ([]PropertyComparison, error) {
	interval := PropertyComparison{Name: "time between blocks"}
	if expected.BlockInterval > 0 {
		interval.Configured = expected.BlockInterval.String()
	}
	const blocks = 10
	if first := max(2, height-blocks); first < height-1 { // block 1 has the time of the genesis
		from, err := a.BlockTime(ctx, endpoint, first)
		if err != nil && !fault.HasCode(err, fault.Chain) { // a fault.Chain is tolerated: the node might have pruned that block
			return nil, err
		}
		to, toErr := a.BlockTime(ctx, endpoint, height-1)
		if toErr != nil {
			return nil, toErr
		}
		if err == nil {
			interval.Reported = (to.Sub(from) / time.Duration(height-1-first)).Round(time.Millisecond).String()
		}
	}
	index, err := a.TxIndex(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	binary, err := a.queryBinary(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	otherBinary := expected.BinaryName != "" && binary.name != "" && expected.BinaryName != binary.name
	return append(comparisons,
		interval,
		PropertyComparison{Name: "transaction index", Reported: index},
		PropertyComparison{Name: "binary", Configured: expected.BinaryName, Reported: binary.name, Differs: otherBinary},
		PropertyComparison{Name: "version", Reported: binary.version},
	), nil
}

const pathNodeInfo = "/cosmos.base.tendermint.v1beta1.Service/GetNodeInfo"

// binaryInfo identifies the binary that a node runs.
type binaryInfo struct{ name, version string }

// queryBinary returns a node's binary. The result is empty if the node has neither its gRPC nor its REST
// server enabled, or if the binary was built without the SDK's version flags.
func (a *Adapter) queryBinary(ctx context.Context, endpoint chain.Endpoint) (binaryInfo, error) {
	info, _, err := queryAs(ctx, a, endpoint, pathNodeInfo, nil, atLatestHeight, func(raw []byte) (info binaryInfo, err error) {
		info.name, err = nestedStringParser(fieldNodeInfoApplication, fieldVersionAppName)(raw)
		if err == nil {
			info.version, err = nestedStringParser(fieldNodeInfoApplication, fieldVersionVersion)(raw)
		}
		if info.name == "<appd>" { // the SDK's default
			info.name = ""
		}
		return info, err
	})
	if fault.HasCode(err, fault.Chain) {
		return binaryInfo{}, nil
	}
	return info, err
}

// formatDec formats a decimal without trailing zeros.
func formatDec(r *big.Rat) string {
	const digits = 18
	text := strings.TrimRight(r.FloatString(digits), "0")
	return strings.TrimSuffix(text, ".")
}

// DescribeMismatches describes the properties that differ, in one line; empty if there are none.
func DescribeMismatches(comparisons []PropertyComparison) string {
	var parts []string
	for _, comparison := range comparisons {
		if comparison.Differs {
			parts = append(parts, fmt.Sprintf("%s is %s, not %s", comparison.Name, comparison.Reported, comparison.Configured))
		}
	}
	return strings.Join(parts, "; ")
}
