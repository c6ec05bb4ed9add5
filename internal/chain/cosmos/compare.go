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

// Fact compares one configured property of a chain with the value that a node reports.
type Fact struct {
	Name string
	// Configured is empty if the options leave the value to the chain. Reported is empty if the node
	// does not report the value.
	Configured, Reported string
	// Differs is true if the configured value would make a transaction fail, or derive other addresses.
	Differs bool
}

// Described holds the expected properties of a chain that are not adapter options. Empty fields are not compared.
type Described struct {
	// Program is the name of the chain's binary.
	Program string
	// Keys are the types that operators' keys may have.
	Keys []string
	// Pause is the time between blocks. Each network may choose its own, so it is shown but never counts as a mismatch.
	Pause time.Duration
}

// Compare returns each option next to the value that one node reports. Unlike Check, it also lists
// the options that match.
func (a *Adapter) Compare(ctx context.Context, d Described) (all []Fact, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		all, err = a.compare(ctx, e, d)
		return err
	})
	return all, err
}

func (a *Adapter) compare(ctx context.Context, e chain.Endpoint, d Described) (all []Fact, err error) {
	s, err := a.readStaking(ctx, e)
	if err != nil {
		return nil, err
	}
	prefixes, err := a.queryPrefixes(ctx, e, s.records)
	if err != nil {
		return nil, err
	}
	equal := func(name, configured, reported string) {
		differs := configured != "" && reported != "" && configured != reported
		all = append(all, Fact{Name: name, Configured: configured, Reported: reported, Differs: differs})
	}
	equal("bech32Prefix", a.prefix, prefixes.account)
	equal("validatorPrefix", a.valPrefix, prefixes.operator)
	equal("consensusPrefix", a.consPrefix, prefixes.consensus)
	equal("denom", a.denom, s.denom)
	reduction := ""
	if actual := a.reduction(s.records, s.set); actual != nil {
		reduction = actual.String()
	}
	equal("powerReduction", a.powerReduction.String(), reduction)
	all = append(all, Fact{
		Name: "commissionRate", Configured: formatDec(a.commission.rate), Reported: "at least " + formatDec(s.minCommission),
		Differs: a.commission.rate.Cmp(s.minCommission) < 0,
	})

	key, err := a.usedKey(ctx, e, s.records, prefixes)
	if err != nil {
		return nil, err
	}
	if d.Keys == nil && a.keyIsSet {
		d.Keys = []string{keyNames[a.ethereum]}
	}
	all = append(all, Fact{
		Name: "operatorKey", Configured: strings.Join(d.Keys, " or "), Reported: key,
		Differs: d.Keys != nil && key != "" && !slices.Contains(d.Keys, key),
	})
	price, err := a.comparePrice(ctx, e)
	if err != nil {
		return nil, err
	}
	all = append(all, price)
	return a.compareNode(ctx, e, d, s.height, all)
}

// usedKey returns the key type with which the chain's operators sign, as a value of the option operatorKey.
// It samples the first few validators, and returns "" if none of their accounts has a known key type.
func (a *Adapter) usedKey(ctx context.Context, e chain.Endpoint, records []validator, prefixes addressPrefixes) (string, error) {
	const sampleSize = 5
	for _, r := range records[:min(len(records), sampleSize)] {
		_, raw, err := bech32.DecodeToBase256(r.operator)
		if err != nil || prefixes.account == "" {
			continue
		}
		address, err := bech32.EncodeFromBase256(prefixes.account, raw)
		if err != nil {
			continue
		}
		acc, err := a.queryAccount(ctx, e, address)
		switch {
		case isEthereumKey(acc.key), acc.key == urlSecp256k1:
			return keyNames[isEthereumKey(acc.key)], nil
		case err != nil && !fault.Is(err, fault.Chain):
			return "", err
		}
	}
	return "", nil
}

// comparePrice compares the option gasPrice with the chain's fee market, or else with the node's minimum-gas-prices.
func (a *Adapter) comparePrice(ctx context.Context, e chain.Endpoint) (Fact, error) {
	f := Fact{Name: "gasPrice"}
	if a.gasPrice != nil {
		f.Configured = a.gasPrice.String()
	}
	m, err := a.queryFeeMarket(ctx, e, markets)
	if err != nil {
		return f, err
	}
	f.Reported = m.String()
	if f.Reported != "" {
		f.Differs = a.gasPrice != nil && m.priceProblem(*a.gasPrice) != ""
		return f, nil
	}
	f.Reported, _, err = queryAs(ctx, a, e, pathNodeConfig, nil, 0, stringAt(fieldConfigMinGasPrice))
	if err != nil && !fault.Is(err, fault.Chain) {
		return f, err
	}
	if a.gasPrice != nil {
		asked := choosePrice(f.Reported, price{amount: new(big.Rat), denom: a.gasPrice.denom})
		f.Differs = asked.amount.Sign() > 0 && (asked.denom != a.gasPrice.denom || a.gasPrice.amount.Cmp(asked.amount) < 0)
	}
	return f, nil
}

// compareNode appends the block interval, the transaction index setting, and the node's binary and version.
func (a *Adapter) compareNode(ctx context.Context, e chain.Endpoint, d Described, height int64, all []Fact) ([]Fact, error) {
	pause := Fact{Name: "time between blocks"}
	if d.Pause > 0 {
		pause.Configured = d.Pause.String()
	}
	const blocks = 10
	if first := max(2, height-blocks); first < height-1 { // block 1 has the time of the genesis
		from, err := a.Time(ctx, e, first)
		if err != nil && !fault.Is(err, fault.Chain) { // the node may have pruned that block
			return nil, err
		}
		to, failed := a.Time(ctx, e, height-1)
		if failed != nil {
			return nil, failed
		}
		if err == nil {
			pause.Reported = (to.Sub(from) / time.Duration(height-1-first)).Round(time.Millisecond).String()
		}
	}
	index, err := a.TxIndex(ctx, e)
	if err != nil {
		return nil, err
	}
	binary, err := a.queryBinary(ctx, e)
	if err != nil {
		return nil, err
	}
	otherBinary := d.Program != "" && binary.name != "" && d.Program != binary.name
	return append(all,
		pause,
		Fact{Name: "transaction index", Reported: index},
		Fact{Name: "binary", Configured: d.Program, Reported: binary.name, Differs: otherBinary},
		Fact{Name: "version", Reported: binary.version},
	), nil
}

const pathNodeInfo = "/cosmos.base.tendermint.v1beta1.Service/GetNodeInfo"

// binaryInfo identifies the binary that a node runs.
type binaryInfo struct{ name, version string }

// queryBinary returns a node's binary. The result is empty if the node has neither its gRPC nor its REST
// server enabled, or if the binary was built without the SDK's version flags.
func (a *Adapter) queryBinary(ctx context.Context, e chain.Endpoint) (binaryInfo, error) {
	info, _, err := queryAs(ctx, a, e, pathNodeInfo, nil, 0, func(raw []byte) (info binaryInfo, err error) {
		info.name, err = stringAt(fieldNodeInfoApplication, fieldVersionAppName)(raw)
		if err == nil {
			info.version, err = stringAt(fieldNodeInfoApplication, fieldVersionVersion)(raw)
		}
		if info.name == "<appd>" { // the SDK's default
			info.name = ""
		}
		return info, err
	})
	if fault.Is(err, fault.Chain) {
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

// Mismatches describes the facts that differ, in one line; empty if there are none.
func Mismatches(all []Fact) string {
	var parts []string
	for _, f := range all {
		if f.Differs {
			parts = append(parts, fmt.Sprintf("%s is %s, not %s", f.Name, f.Reported, f.Configured))
		}
	}
	return strings.Join(parts, "; ")
}
