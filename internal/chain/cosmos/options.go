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

// optionDefaults lists every option with its default value. The package documentation describes the options.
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

// OrdinalPlaceholder is the value of the option operatorIndex that uses each validator's StatefulSet ordinal as its address index.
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

// coinPrice is what one unit of gas costs; it may be a fraction.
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
	indexIsOrdinal bool   // use the validator's StatefulSet ordinal instead of addressIndex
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
	defaultValues := defaults
	if strings.TrimSpace(options["operatorKey"]) == ethsecp256k1 {
		defaultValues = maps.Clone(defaults)
		defaultValues["coinType"] = "60"
	}
	parser := chain.ReadOptions(options, defaultValues)
	parsed := settings{
		denom: parser.Text("denom"), gasAdjustment: decimal(parser, "gasAdjustment", 1, 10),
		powerReduction: positiveInt(parser, "powerReduction"), minSelf: positiveInt(parser, "minSelfDelegation"),
		timeoutBlocks: parser.Number("txTimeoutBlocks", 2, 10000), haltAfter: parser.Duration("haltAfter"),
		onDemand: !parser.Bool("createEmptyBlocks"),
		commission: commission{
			rate:      decimal(parser, "commissionRate", 0, 1),
			maxRate:   decimal(parser, "commissionMaxRate", 0, 1),
			maxChange: decimal(parser, "commissionMaxChangeRate", 0, 1),
		},
	}
	parsed.readAddresses(parser)
	parsed.stakeless = Stakeless(options)
	if !parsed.stakeless && parser.Text(SetOption) != fromStaking {
		parser.Bad(SetOption, fromStaking+" or "+fromConsensus)
	}
	if name := parser.Text(chain.HaltVariableOption); name != "" && !validVariable(name) {
		parser.Bad(chain.HaltVariableOption, "an environment variable such as GAIAD_HALT_HEIGHT")
	}
	if !denomPattern.MatchString(parsed.denom) {
		parser.Bad("denom", "a denomination such as stake")
	}
	if text := parser.Text("gasPrice"); text != "" {
		gasPrice, err := parsePrice(text)
		if err != nil {
			parser.Bad("gasPrice", "a price such as 0.025stake")
		}
		parsed.gasPrice = &gasPrice
	}
	if parsed.commission.rate.Cmp(parsed.commission.maxRate) > 0 {
		parser.Bad("commissionRate", "at most commissionMaxRate")
	}
	if parsed.commission.maxChange.Cmp(parsed.commission.maxRate) > 0 {
		parser.Bad("commissionMaxChangeRate", "at most commissionMaxRate")
	}
	return parsed, parser.Err()
}

// readAddresses reads the options that determine a key's addresses.
func (s *settings) readAddresses(parser *chain.Options) {
	s.prefix = parser.Text("bech32Prefix")
	s.valPrefix = cmp.Or(parser.Text("validatorPrefix"), s.prefix+"valoper")
	s.consPrefix = cmp.Or(parser.Text("consensusPrefix"), s.prefix+"valcons")
	for name, prefix := range map[string]string{"bech32Prefix": s.prefix, "validatorPrefix": s.valPrefix, "consensusPrefix": s.consPrefix} {
		if !prefixPattern.MatchString(prefix) && (name == "bech32Prefix" || parser.Text(name) != "") {
			parser.Bad(name, "a prefix such as cosmos")
		}
	}
	switch text := parser.Text("operatorKey"); text {
	case "":
	case secp256k1Key, ethsecp256k1:
		s.ethereum, s.keyIsSet = text == ethsecp256k1, true
	default:
		parser.Bad("operatorKey", "secp256k1, or ethsecp256k1 for accounts that wallets show with 0x")
	}
	s.coinType = uint32(parser.Number("coinType", 0, 1<<31-1))
	s.indexIsOrdinal = parser.Text("operatorIndex") == Ordinal
	if !s.indexIsOrdinal {
		s.index = uint32(parser.Number("operatorIndex", 0, 1<<31-1))
	}
}

// decimalOption reads an option with at most 18 digits after the point.
func decimal(parser *chain.Options, name string, low, high int64) *big.Rat {
	value, ok := parseDec(parser.Text(name))
	if !ok || value.Cmp(big.NewRat(low, 1)) < 0 || value.Cmp(big.NewRat(high, 1)) > 0 {
		parser.Bad(name, fmt.Sprintf("a number from %d to %d", low, high))
		return new(big.Rat)
	}
	return value
}

// positiveIntOption reads an option that is a positive integer, which may exceed 64 bits.
func positiveInt(parser *chain.Options, name string) *big.Int {
	value, ok := parseInt(parser.Text(name))
	if !ok || value.Sign() == 0 {
		parser.Bad(name, "a positive integer")
		return big.NewInt(1)
	}
	return value
}

func parseDec(text string) (*big.Rat, bool) {
	if !decPattern.MatchString(text) {
		return nil, false
	}
	return new(big.Rat).SetString(text)
}

// parseInt parses a non-negative integer of at most 77 digits, which fits the SDK's 256-bit integers.
func parseInt(text string) (*big.Int, bool) {
	if len(text) == 0 || len(text) > 77 || strings.Trim(text, "0123456789") != "" {
		return nil, false
	}
	return new(big.Int).SetString(text, 10)
}

func parsePrice(text string) (price, error) {
	match := pricePattern.FindStringSubmatch(text)
	if match == nil {
		return price{}, fmt.Errorf("%q is not a price", text)
	}
	amount, ok := parseDec(match[1])
	if !ok {
		return price{}, fmt.Errorf("%q is not a price", text)
	}
	return price{amount: amount, denom: match[2]}, nil
}

// parseStakeAmount reads a stake, with or without the denomination.
func (s settings) amount(text string) (*big.Int, error) {
	match := amountPattern.FindStringSubmatch(strings.TrimSpace(text))
	if match == nil {
		return nil, fault.New(fault.Config, "stake amount %q is not an integer with an optional denomination", text).
			Hint("use the form 100000000%s", s.denom)
	}
	if match[2] != "" && match[2] != s.denom {
		return nil, fault.New(fault.Config, "stake amount %q has the denomination %s, but the chain option denom is %s",
			text, match[2], s.denom)
	}
	tokens, _ := parseInt(match[1])
	if tokens.Sign() == 0 {
		return nil, fault.New(fault.Config, "stake amount %q is zero", text)
	}
	return tokens, nil
}

// maxPower is the most voting power that a whole set may have (CometBFT,
// types.MaxTotalVotingPower).
const maxPower = int64(1<<63-1) / 8

// tokensToPower converts tokens to voting power, capped at maxPower.
func (s settings) power(tokens *big.Int) int64 {
	votingPower := new(big.Int).Quo(tokens, s.powerReduction)
	if !votingPower.IsInt64() || votingPower.Int64() > maxPower {
		return maxPower
	}
	return votingPower.Int64()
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
	votingPower := s.power(tokens)
	if votingPower == maxPower {
		return 0, fault.New(fault.Config, "%s%s exceeds the maximum voting power, at one unit per %s%s",
			tokens, s.denom, s.powerReduction, s.denom).
			Hint("set the chain option powerReduction: it is 1000000000000000000 on most chains whose token has 18 decimals")
	}
	return votingPower, nil
}

// encodeDec encodes a decimal as the SDK does in protobuf: its value times 10^18.
func encodeDec(r *big.Rat) string {
	scaled := new(big.Rat).Mul(r, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)))
	return new(big.Int).Quo(scaled.Num(), scaled.Denom()).String()
}
