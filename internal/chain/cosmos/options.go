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

// defaults lists every option with its default value. The package documentation describes the options.
var defaults = map[string]string{
	"bech32Prefix":            "cosmos",
	"validatorPrefix":         "",
	"consensusPrefix":         "",
	"operatorKey":             "",
	"denom":                   "stake",
	"coinType":                "118", // 60 with ethsecp256k1
	"operatorIndex":           "0",
	"gasPrice":                "",
	"gasAdjustment":           "1.5",
	"powerReduction":          "1000000",
	"commissionRate":          "0.1",
	"commissionMaxRate":       "0.2",
	"commissionMaxChangeRate": "0.01",
	"minSelfDelegation":       "1",
	"txTimeoutBlocks":         "20",
	"haltAfter":               "1m",
	"createEmptyBlocks":       "true",
	SetOption:                 fromStaking,
	chain.HaltVariableOption:  "",
}

// Ordinal is the value of the option operatorIndex that uses each validator's StatefulSet ordinal as its address index.
const Ordinal = "{ordinal}"

// The values of the option operatorKey.
const (
	secp256k1Key = "secp256k1"
	ethsecp256k1 = "ethsecp256k1"
)

var (
	denomPattern  = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9/:._-]{2,127}$`)
	prefixPattern = regexp.MustCompile(`^[a-z][a-z0-9]{0,39}$`)
	pricePattern  = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?)([a-zA-Z][a-zA-Z0-9/:._-]{2,127})$`)
	amountPattern = regexp.MustCompile(`^([0-9]{1,77})([a-zA-Z][a-zA-Z0-9/:._-]{2,127})?$`)
	decPattern    = regexp.MustCompile(`^[0-9]{1,20}(\.[0-9]{1,18})?$`)
)

// price is what one unit of gas costs; it may be a fraction.
type price struct {
	amount *big.Rat
	denom  string
}

// settings are the parsed chain options.
type settings struct {
	prefix         string // Bech32 prefix of account addresses
	valPrefix      string // Bech32 prefix of operator addresses
	consPrefix     string // Bech32 prefix of consensus addresses
	denom          string
	ethereum       bool // operators have Ethereum-style keys
	keyIsSet       bool // the option operatorKey is set
	coinType       uint32
	index          uint32 // address index in the derivation path
	indexIsOrdinal bool   // use the validator's ordinal instead of index
	gasPrice       *price // nil: follow the chain's fee market and the node's minimum
	gasAdjustment  *big.Rat
	powerReduction *big.Int
	commission     commission
	profile        chain.Profile // description of the validator being created; see withProfile
	minSelf        *big.Int      // minimum self-delegation
	timeoutBlocks  int64
	haltAfter      time.Duration
	onDemand       bool // blocks are made only for transactions
	stakeless      bool // the consensus set does not come from x/staking
}

// commission holds a validator's commission rates, each from 0 to 1.
type commission struct{ rate, maxRate, maxChange *big.Rat }

// parseSettings parses the chain options. Its error lists every problem.
func parseSettings(options map[string]string) (settings, error) {
	known := defaults
	if strings.TrimSpace(options["operatorKey"]) == ethsecp256k1 {
		known = maps.Clone(defaults)
		known["coinType"] = "60"
	}
	o := chain.ReadOptions(options, known)
	s := settings{
		denom: o.Text("denom"), gasAdjustment: decimal(o, "gasAdjustment", 1, 10),
		powerReduction: positiveInt(o, "powerReduction"), minSelf: positiveInt(o, "minSelfDelegation"),
		timeoutBlocks: o.Number("txTimeoutBlocks", 2, 10000), haltAfter: o.Duration("haltAfter"),
		onDemand: !o.Bool("createEmptyBlocks"),
		commission: commission{
			rate:      decimal(o, "commissionRate", 0, 1),
			maxRate:   decimal(o, "commissionMaxRate", 0, 1),
			maxChange: decimal(o, "commissionMaxChangeRate", 0, 1),
		},
	}
	s.readAddresses(o)
	s.stakeless = Stakeless(options)
	if !s.stakeless && o.Text(SetOption) != fromStaking {
		o.Bad(SetOption, fromStaking+" or "+fromConsensus)
	}
	if name := o.Text(chain.HaltVariableOption); name != "" && !validVariable(name) {
		o.Bad(chain.HaltVariableOption, "an environment variable such as GAIAD_HALT_HEIGHT")
	}
	if !denomPattern.MatchString(s.denom) {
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

// readAddresses reads the options that determine a key's addresses.
func (s *settings) readAddresses(o *chain.Options) {
	s.prefix = o.Text("bech32Prefix")
	s.valPrefix = cmp.Or(o.Text("validatorPrefix"), s.prefix+"valoper")
	s.consPrefix = cmp.Or(o.Text("consensusPrefix"), s.prefix+"valcons")
	for name, prefix := range map[string]string{"bech32Prefix": s.prefix, "validatorPrefix": s.valPrefix, "consensusPrefix": s.consPrefix} {
		if !prefixPattern.MatchString(prefix) && (name == "bech32Prefix" || o.Text(name) != "") {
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
	s.indexIsOrdinal = o.Text("operatorIndex") == Ordinal
	if !s.indexIsOrdinal {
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

// positiveInt reads an option that is a positive integer, which may exceed 64 bits.
func positiveInt(o *chain.Options, name string) *big.Int {
	n, ok := parseInt(o.Text(name))
	if !ok || n.Sign() == 0 {
		o.Bad(name, "a positive integer")
		return big.NewInt(1)
	}
	return n
}

func parseDec(s string) (*big.Rat, bool) {
	if !decPattern.MatchString(s) {
		return nil, false
	}
	return new(big.Rat).SetString(s)
}

// parseInt parses a non-negative integer of at most 77 digits, which fits the SDK's 256-bit integers.
func parseInt(s string) (*big.Int, bool) {
	if len(s) == 0 || len(s) > 77 || strings.Trim(s, "0123456789") != "" {
		return nil, false
	}
	return new(big.Int).SetString(s, 10)
}

func parsePrice(s string) (price, error) {
	m := pricePattern.FindStringSubmatch(s)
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
	m := amountPattern.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return nil, fault.New(fault.Config, "stake amount %q is not an integer with an optional denomination", text).
			Hint("use the form 100000000%s", s.denom)
	}
	if m[2] != "" && m[2] != s.denom {
		return nil, fault.New(fault.Config, "stake amount %q has the denomination %s, but the chain option denom is %s",
			text, m[2], s.denom)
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

// power converts tokens to voting power, capped at maxPower.
func (s settings) power(tokens *big.Int) int64 {
	p := new(big.Int).Quo(tokens, s.powerReduction)
	if !p.IsInt64() || p.Int64() > maxPower {
		return maxPower
	}
	return p.Int64()
}

// Power converts a stake amount to voting power, using the option powerReduction. An error is a fault.Config.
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
		return 0, fault.New(fault.Config, "%s%s exceeds the maximum voting power, at one unit per %s%s",
			tokens, s.denom, s.powerReduction, s.denom).
			Hint("set the chain option powerReduction: it is 1000000000000000000 on most chains whose token has 18 decimals")
	}
	return p, nil
}

// encodeDec encodes a decimal as the SDK does in protobuf: its value times 10^18.
func encodeDec(r *big.Rat) string {
	scaled := new(big.Rat).Mul(r, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)))
	return new(big.Int).Quo(scaled.Num(), scaled.Denom()).String()
}
