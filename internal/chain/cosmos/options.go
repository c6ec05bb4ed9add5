package cosmos

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The names of the options, with the defaults.
var defaults = map[string]string{
	"bech32Prefix":            "cosmos",  // of accounts
	"validatorPrefix":         "",        // of operators; empty: bech32Prefix and "valoper"
	"consensusPrefix":         "",        // of consensus keys; empty: bech32Prefix and "valcons"
	"operatorKey":             "",        // what operators' keys are; empty: secp256k1, if the chain's wallets make nothing else
	"denom":                   "stake",   // what is staked
	"coinType":                "118",     // SLIP-44 number N in the path m/44'/N'/0'/0/I of a mnemonic's key; 60 with ethsecp256k1
	"operatorIndex":           "0",       // I in that path, or {ordinal}
	"gasPrice":                "",        // e.g. 0.025stake; empty: what the chain and the node ask for
	"gasAdjustment":           "1.5",     // gas limit = simulated gas times this
	"powerReduction":          "1000000", // tokens for one unit of voting power
	"commissionRate":          "0.1",
	"commissionMaxRate":       "0.2",
	"commissionMaxChangeRate": "0.01",
	"minSelfDelegation":       "1",  // in tokens; for a validator that is created
	"txTimeoutBlocks":         "20", // a transaction is valid for this many blocks
	"haltAfter":               "1m", // without a block for this long, a wait ends: the chain has halted
	"createEmptyBlocks":       "true",
	SetOption:                 fromStaking,
	chain.HaltVariableOption:  "", // empty: derived from the name that a node reports
}

// Ordinal as the option operatorIndex stands for each validator's own.
const Ordinal = "{ordinal}"

// What the option operatorKey can be.
const (
	secp256k1Key = "secp256k1"
	ethsecp256k1 = "ethsecp256k1"
)

var (
	denomForm  = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9/:._-]{2,127}$`)
	prefixForm = regexp.MustCompile(`^[a-z][a-z0-9]{0,39}$`)
	priceForm  = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?)([a-zA-Z][a-zA-Z0-9/:._-]{2,127})$`)
	amountForm = regexp.MustCompile(`^([0-9]{1,77})([a-zA-Z][a-zA-Z0-9/:._-]{2,127})?$`)
	decForm    = regexp.MustCompile(`^[0-9]{1,20}(\.[0-9]{1,18})?$`)
)

// price is what one unit of gas costs; it may be a fraction.
type price struct {
	amount *big.Rat
	denom  string
}

type settings struct {
	prefix         string // of accounts
	valPrefix      string // of operators
	consPrefix     string // of consensus keys
	denom          string
	ethereum       bool // operators have Ethereum-style keys
	keyIsSet       bool // the user says which keys they have
	coinType       uint32
	index          uint32
	indexIsOrdinal bool   // instead of index
	gasPrice       *price // nil: what the chain and the node ask for
	gasAdjustment  *big.Rat
	powerReduction *big.Int
	commission     commission
	profile        chain.Profile // of one validator; see withProfile
	minSelf        *big.Int
	timeoutBlocks  int64
	haltAfter      time.Duration
	onDemand       bool // blocks are made only for transactions
	stakeless      bool // the consensus set does not come from x/staking
}

// commission holds shares of the rewards, 0 to 1.
type commission struct{ rate, maxRate, maxChange *big.Rat }

// parseSettings reports every problem at once.
func parseSettings(options map[string]string) (settings, error) {
	known := defaults
	if strings.TrimSpace(options["operatorKey"]) == ethsecp256k1 {
		known = maps.Clone(defaults)
		known["coinType"] = "60"
	}
	o := chain.ReadOptions(options, known)
	s := settings{
		denom: o.Text("denom"), gasAdjustment: decimal(o, "gasAdjustment", 1, 10),
		powerReduction: whole(o, "powerReduction"), minSelf: whole(o, "minSelfDelegation"),
		timeoutBlocks: o.Number("txTimeoutBlocks", 2, 10000), haltAfter: o.Duration("haltAfter"), onDemand: !o.Bool("createEmptyBlocks"),
		commission: commission{
			rate: decimal(o, "commissionRate", 0, 1), maxRate: decimal(o, "commissionMaxRate", 0, 1), maxChange: decimal(o, "commissionMaxChangeRate", 0, 1),
		},
	}
	s.readAddresses(o)
	if s.stakeless = Stakeless(options); !s.stakeless && o.Text(SetOption) != fromStaking {
		o.Bad(SetOption, fromStaking+" or "+fromConsensus)
	}
	if name := o.Text(chain.HaltVariableOption); name != "" && !validVariable(name) {
		o.Bad(chain.HaltVariableOption, "an environment variable such as GAIAD_HALT_HEIGHT")
	}
	if !denomForm.MatchString(s.denom) {
		o.Bad("denom", "a denomination such as stake")
	}
	if text := o.Text("gasPrice"); text != "" {
		p, err := parsePrice(text)
		if err != nil {
			o.Bad("gasPrice", "a price such as 0.025stake")
		}
		s.gasPrice = &p
	}
	if s.commission.rate.Cmp(s.commission.maxRate) > 0 {
		o.Bad("commissionRate", "at most commissionMaxRate")
	}
	if s.commission.maxChange.Cmp(s.commission.maxRate) > 0 {
		o.Bad("commissionMaxChangeRate", "at most commissionMaxRate")
	}
	return s, o.Err()
}

// readAddresses reads the options that say which addresses a key has.
func (s *settings) readAddresses(o *chain.Options) {
	s.prefix = o.Text("bech32Prefix")
	s.valPrefix = cmp.Or(o.Text("validatorPrefix"), s.prefix+"valoper")
	s.consPrefix = cmp.Or(o.Text("consensusPrefix"), s.prefix+"valcons")
	for name, prefix := range map[string]string{"bech32Prefix": s.prefix, "validatorPrefix": s.valPrefix, "consensusPrefix": s.consPrefix} {
		if !prefixForm.MatchString(prefix) && (name == "bech32Prefix" || o.Text(name) != "") {
			o.Bad(name, "a prefix such as cosmos")
		}
	}
	switch text := o.Text("operatorKey"); text {
	case "":
	case secp256k1Key, ethsecp256k1:
		s.ethereum, s.keyIsSet = text == ethsecp256k1, true
	default:
		o.Bad("operatorKey", "secp256k1, or ethsecp256k1 for accounts that wallets show with 0x")
	}
	s.coinType = uint32(o.Number("coinType", 0, 1<<31-1))
	if s.indexIsOrdinal = o.Text("operatorIndex") == Ordinal; !s.indexIsOrdinal {
		s.index = uint32(o.Number("operatorIndex", 0, 1<<31-1))
	}
}

// decimal reads an option with at most 18 digits after the point.
func decimal(o *chain.Options, name string, low, high int64) *big.Rat {
	r, ok := parseDec(o.Text(name))
	if !ok || r.Cmp(big.NewRat(low, 1)) < 0 || r.Cmp(big.NewRat(high, 1)) > 0 {
		o.Bad(name, fmt.Sprintf("a number from %d to %d", low, high))
		return new(big.Rat)
	}
	return r
}

// whole reads an option of any size.
func whole(o *chain.Options, name string) *big.Int {
	n, ok := parseInt(o.Text(name))
	if !ok || n.Sign() == 0 {
		o.Bad(name, "a positive integer")
		return big.NewInt(1)
	}
	return n
}

func parseDec(s string) (*big.Rat, bool) {
	if !decForm.MatchString(s) {
		return nil, false
	}
	return new(big.Rat).SetString(s)
}

// parseInt reads a whole number of at most 77 digits, which is what the chain's
// 256 bits hold.
func parseInt(s string) (*big.Int, bool) {
	if len(s) == 0 || len(s) > 77 || strings.Trim(s, "0123456789") != "" {
		return nil, false
	}
	return new(big.Int).SetString(s, 10)
}

func parsePrice(s string) (price, error) {
	m := priceForm.FindStringSubmatch(s)
	if m == nil {
		return price{}, fmt.Errorf("%q is not a price", s)
	}
	r, ok := parseDec(m[1])
	if !ok {
		return price{}, fmt.Errorf("%q is not a price", s)
	}
	return price{amount: r, denom: m[2]}, nil
}

// amount reads a stake, with or without the denomination.
func (s settings) amount(text string) (*big.Int, error) {
	m := amountForm.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return nil, fault.New(fault.Config, "stake amount %q is not an integer with an optional denomination", text).
			Hint("use the form 100000000%s", s.denom)
	}
	if m[2] != "" && m[2] != s.denom {
		return nil, fault.New(fault.Config, "stake amount %q has the denomination %s, but the chain option denom is %s", text, m[2], s.denom)
	}
	n, _ := parseInt(m[1])
	if n.Sign() == 0 {
		return nil, fault.New(fault.Config, "stake amount %q is zero", text)
	}
	return n, nil
}

// maxPower is the most voting power that a whole set may have (CometBFT,
// types.MaxTotalVotingPower).
const maxPower = int64(1<<63-1) / 8

// power is the voting power that tokens stand for, at most maxPower.
func (s settings) power(tokens *big.Int) int64 {
	p := new(big.Int).Quo(tokens, s.powerReduction)
	if !p.IsInt64() || p.Int64() > maxPower {
		return maxPower
	}
	return p.Int64()
}

// Power returns the voting power that a stake stands for, by the chain option
// powerReduction. The error is a fault.Config.
func (s settings) Power(amount string) (int64, error) {
	if s.stakeless {
		return 0, nil
	}
	tokens, err := s.amount(amount)
	if err != nil {
		return 0, err
	}
	p := s.power(tokens)
	if p == maxPower {
		return 0, fault.New(fault.Config, "%s%s exceeds the maximum voting power, at one unit per %s%s", tokens, s.denom, s.powerReduction, s.denom).
			Hint("set the chain option powerReduction: it is 1000000000000000000 on most chains whose token has 18 decimals")
	}
	return p, nil
}

// dec18 writes a share the way the SDK encodes decimals: times 10^18.
func dec18(r *big.Rat) string {
	scaled := new(big.Rat).Mul(r, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)))
	return new(big.Int).Quo(scaled.Num(), scaled.Denom()).String()
}
