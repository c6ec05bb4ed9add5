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

// Fact is something that is said of a chain, beside what a node tells of it.
type Fact struct {
	Name string
	// Configured is what the options say; empty where they leave it to the chain. Reported is what the
	// node tells; empty where it doesn't.
	Configured, Reported string
	// Differs means that a validator with these options would fail, or be another one.
	Differs bool
}

// Described is what is known of a chain beside its options. What is empty isn't compared.
type Described struct {
	// Program is the daemon's name.
	Program string
	// Keys are the types that operators' keys may have.
	Keys []string
	// Pause between blocks. Each network may set its own, so another one is no difference.
	Pause time.Duration
}

// Compare asks one node for all that it tells about the options. Check refuses options that
// can't work; this shows those that do, too.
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
	begins, err := a.prefixes(ctx, e, s.records)
	if err != nil {
		return nil, err
	}
	equal := func(name, says, told string) {
		all = append(all, Fact{name, says, told, says != "" && told != "" && says != told})
	}
	equal("bech32Prefix", a.prefix, begins.account)
	equal("validatorPrefix", a.valPrefix, begins.operator)
	equal("consensusPrefix", a.consPrefix, begins.consensus)
	equal("denom", a.denom, s.denom)
	reduction := ""
	if told := a.reduction(s.records, s.set); told != nil {
		reduction = told.String()
	}
	equal("powerReduction", a.powerReduction.String(), reduction)
	all = append(all, Fact{"commissionRate", decText(a.commission.rate), "at least " + decText(s.minCommission), a.commission.rate.Cmp(s.minCommission) < 0})

	key, err := a.usedKey(ctx, e, s.records, begins)
	if err != nil {
		return nil, err
	}
	if d.Keys == nil && a.keyIsSet {
		d.Keys = []string{keyNames[a.ethereum]}
	}
	all = append(all, Fact{"operatorKey", strings.Join(d.Keys, " or "), key, d.Keys != nil && key != "" && !slices.Contains(d.Keys, key)})
	price, err := a.comparePrice(ctx, e)
	if err != nil {
		return nil, err
	}
	all = append(all, price)
	return a.compareNode(ctx, e, d, s.height, all)
}

// usedKey returns the type of key that a staked validator's operator signs with; empty if
// none of some tells.
func (a *Adapter) usedKey(ctx context.Context, e chain.Endpoint, records []validator, begins addressPrefixes) (string, error) {
	const some = 5
	for _, r := range records[:min(len(records), some)] {
		_, raw, err := bech32.DecodeToBase256(r.operator)
		if err != nil || begins.account == "" {
			continue
		}
		address, err := bech32.EncodeFromBase256(begins.account, raw)
		if err != nil {
			continue
		}
		acc, err := a.info(ctx, e, address)
		switch {
		case isEthereumKey(acc.key), acc.key == urlSecp256k1:
			return keyNames[isEthereumKey(acc.key)], nil
		case err != nil && !fault.Is(err, fault.Chain):
			return "", err
		}
	}
	return "", nil
}

// comparePrice compares gasPrice with what the chain, or else this node, asks for.
func (a *Adapter) comparePrice(ctx context.Context, e chain.Endpoint) (Fact, error) {
	f := Fact{Name: "gasPrice"}
	if a.gasPrice != nil {
		f.Configured = a.gasPrice.String()
	}
	m, err := a.market(ctx, e, markets)
	if err != nil {
		return f, err
	}
	if f.Reported = m.String(); f.Reported != "" {
		f.Differs = a.gasPrice != nil && m.fits(*a.gasPrice) != ""
		return f, nil
	}
	f.Reported, _, err = ask(ctx, a, e, pathNodeConfig, nil, 0, textAt(1))
	if err != nil && !fault.Is(err, fault.Chain) {
		return f, err
	}
	if a.gasPrice != nil {
		asked := choosePrice(f.Reported, price{amount: new(big.Rat), denom: a.gasPrice.denom})
		f.Differs = asked.amount.Sign() > 0 && (asked.denom != a.gasPrice.denom || a.gasPrice.amount.Cmp(asked.amount) < 0)
	}
	return f, nil
}

// compareNode adds what a node tells of blocks and of itself.
func (a *Adapter) compareNode(ctx context.Context, e chain.Endpoint, d Described, height int64, all []Fact) ([]Fact, error) {
	pause := Fact{Name: "time between blocks"}
	if d.Pause > 0 {
		pause.Configured = d.Pause.String()
	}
	const blocks = 10
	if first := max(2, height-blocks); first < height-1 { // block 1 has the time of the genesis
		from, err := a.Time(ctx, e, first)
		if err != nil && !fault.Is(err, fault.Chain) { // it may not have the first any more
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
	program, err := a.program(ctx, e)
	if err != nil {
		return nil, err
	}
	return append(all, pause, Fact{Name: "transaction index", Reported: index},
		Fact{"binary", d.Program, program.name, d.Program != "" && program.name != "" && d.Program != program.name},
		Fact{Name: "version", Reported: program.version}), nil
}

const pathNodeInfo = "/cosmos.base.tendermint.v1beta1.Service/GetNodeInfo"

// program is what a node runs.
type program struct{ name, version string }

// program asks for it; a node without its gRPC or REST server doesn't tell, nor does one that
// was built without the SDK's flags.
func (a *Adapter) program(ctx context.Context, e chain.Endpoint) (program, error) {
	p, _, err := ask(ctx, a, e, pathNodeInfo, nil, 0, func(raw []byte) (p program, err error) {
		if p.name, err = textAt(2, 2)(raw); err == nil {
			p.version, err = textAt(2, 3)(raw)
		}
		if p.name == "<appd>" {
			p.name = ""
		}
		return p, err
	})
	if fault.Is(err, fault.Chain) {
		return program{}, nil
	}
	return p, err
}

// decText writes a share as people do.
func decText(r *big.Rat) string {
	const digits = 18
	text := strings.TrimRight(r.FloatString(digits), "0")
	return strings.TrimSuffix(text, ".")
}

// Mismatches says in one line what must change; empty if nothing.
func Mismatches(all []Fact) string {
	var must []string
	for _, f := range all {
		if f.Differs {
			must = append(must, fmt.Sprintf("%s is %s, not %s", f.Name, f.Reported, f.Configured))
		}
	}
	return strings.Join(must, "; ")
}
