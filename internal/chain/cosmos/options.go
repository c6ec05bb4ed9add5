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
var optionDefaults = map[string]string{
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
	ValidatorSetOption:        setFromStaking,
	chain.HaltVariableOption:  "",
}

// OrdinalPlaceholder is the value of the option operatorIndex that uses each validator's StatefulSet ordinal as its address index.
const OrdinalPlaceholder = "{ordinal}"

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
type coinPrice struct {
	amount *big.Rat
	denom  string
}

// settings are the parsed chain options.
type settings struct {
	accountPrefix     string // Bech32 prefix of account addresses
	validatorPrefix   string // Bech32 prefix of operator addresses
	consensusPrefix   string // Bech32 prefix of consensus addresses
	denom             string
	usesEthereumKeys  bool // true if operators have Ethereum-style keys
	keyTypeConfigured bool // true if the user has set the option operatorKey
	coinType          uint32
	addressIndex      uint32     // address index in the derivation path
	indexIsOrdinal    bool       // use the validator's StatefulSet ordinal instead of addressIndex
	gasPrice          *coinPrice // if nil, the price is queried from the chain's fee market and the node's minimum
	gasAdjustment     *big.Rat
	powerReduction    *big.Int
	commission        commission
	profile           chain.ValidatorProfile // description of the validator being created; see withProfile
	minSelfDelegation *big.Int
	timeoutBlocks     int64
	haltAfter         time.Duration
	blocksOnDemand    bool // true if the chain creates no empty blocks
	stakeless         bool // true if the consensus set does not come from x/staking
}

// commission holds a validator's commission rates, each from 0 to 1.
type commission struct{ rate, maxRate, maxChange *big.Rat }

// parseSettings parses the chain options. Its error lists every problem.
func parseSettings(options map[string]string) (settings, error) {
	defaultValues := optionDefaults
	if strings.TrimSpace(options["operatorKey"]) == ethsecp256k1 {
		defaultValues = maps.Clone(optionDefaults)
		defaultValues["coinType"] = "60"
	}
	parser := chain.NewOptionParser(options, defaultValues)
	parsed := settings{
		denom: parser.Text("denom"), gasAdjustment: decimalOption(parser, "gasAdjustment", 1, 10),
		powerReduction: positiveIntOption(parser, "powerReduction"), minSelfDelegation: positiveIntOption(parser, "minSelfDelegation"),
		timeoutBlocks: parser.Number("txTimeoutBlocks", 2, 10000), haltAfter: parser.Duration("haltAfter"),
		blocksOnDemand: !parser.Bool("createEmptyBlocks"),
		commission: commission{
			rate:      decimalOption(parser, "commissionRate", 0, 1),
			maxRate:   decimalOption(parser, "commissionMaxRate", 0, 1),
			maxChange: decimalOption(parser, "commissionMaxChangeRate", 0, 1),
		},
	}
	parsed.readAddresses(parser)
	parsed.stakeless = IsStakeless(options)
	if !parsed.stakeless && parser.Text(ValidatorSetOption) != setFromStaking {
		parser.MarkInvalid(ValidatorSetOption, setFromStaking+" or "+setFromConsensus)
	}
	if name := parser.Text(chain.HaltVariableOption); name != "" && !isValidVariableName(name) {
		parser.MarkInvalid(chain.HaltVariableOption, "an environment variable such as GAIAD_HALT_HEIGHT")
	}
	if !denomPattern.MatchString(parsed.denom) {
		parser.MarkInvalid("denom", "a denomination such as stake")
	}
	if text := parser.Text("gasPrice"); text != "" {
		gasPrice, err := parsePrice(text)
		if err != nil {
			parser.MarkInvalid("gasPrice", "a price such as 0.025stake")
		}
		parsed.gasPrice = &gasPrice
	}
	if parsed.commission.rate.Cmp(parsed.commission.maxRate) > 0 {
		parser.MarkInvalid("commissionRate", "at most commissionMaxRate")
	}
	if parsed.commission.maxChange.Cmp(parsed.commission.maxRate) > 0 {
		parser.MarkInvalid("commissionMaxChangeRate", "at most commissionMaxRate")
	}
	return parsed, parser.Err()
}

// readAddresses reads the options that determine a key's addresses.
func (s *settings) readAddresses(parser *chain.OptionParser) {
	s.accountPrefix = parser.Text("bech32Prefix")
	s.validatorPrefix = cmp.Or(parser.Text("validatorPrefix"), s.accountPrefix+"valoper")
	s.consensusPrefix = cmp.Or(parser.Text("consensusPrefix"), s.accountPrefix+"valcons")
	for name, prefix := range map[string]string{"bech32Prefix": s.accountPrefix, "validatorPrefix": s.validatorPrefix, "consensusPrefix": s.consensusPrefix} {
		if !prefixPattern.MatchString(prefix) && (name == "bech32Prefix" || parser.Text(name) != "") {
			parser.MarkInvalid(name, "a prefix such as cosmos")
		}
	}
	switch text := parser.Text("operatorKey"); text {
	case "":
	case secp256k1Key, ethsecp256k1:
		s.usesEthereumKeys, s.keyTypeConfigured = text == ethsecp256k1, true
	default:
		parser.MarkInvalid("operatorKey", "secp256k1, or ethsecp256k1 for accounts that wallets show with 0x")
	}
	s.coinType = uint32(parser.Number("coinType", 0, 1<<31-1))
	s.indexIsOrdinal = parser.Text("operatorIndex") == OrdinalPlaceholder
	if !s.indexIsOrdinal {
		s.addressIndex = uint32(parser.Number("operatorIndex", 0, 1<<31-1))
	}
}

// decimalOption reads an option with at most 18 digits after the point.
func decimalOption(parser *chain.OptionParser, name string, low, high int64) *big.Rat {
	value, ok := parseDec(parser.Text(name))
	if !ok || value.Cmp(big.NewRat(low, 1)) < 0 || value.Cmp(big.NewRat(high, 1)) > 0 {
		parser.MarkInvalid(name, fmt.Sprintf("a number from %d to %d", low, high))
		return new(big.Rat)
	}
	return value
}

// positiveIntOption reads an option that is a positive integer, which may exceed 64 bits.
func positiveIntOption(parser *chain.OptionParser, name string) *big.Int {
	value, ok := parseInt(parser.Text(name))
	if !ok || value.Sign() == 0 {
		parser.MarkInvalid(name, "a positive integer")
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

func parsePrice(text string) (coinPrice, error) {
	match := pricePattern.FindStringSubmatch(text)
	if match == nil {
		return coinPrice{}, fmt.Errorf("%q is not a price", text)
	}
	amount, ok := parseDec(match[1])
	if !ok {
		return coinPrice{}, fmt.Errorf("%q is not a price", text)
	}
	return coinPrice{amount: amount, denom: match[2]}, nil
}

// parseStakeAmount reads a stake, with or without the denomination.
func (s settings) parseStakeAmount(text string) (*big.Int, error) {
	match := amountPattern.FindStringSubmatch(strings.TrimSpace(text))
	if match == nil {
		return nil, fault.New(fault.Config, "stake amount %q is not an integer with an optional denomination", text).
			WithAdvice("use the form 100000000%s", s.denom)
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
func (s settings) tokensToPower(tokens *big.Int) int64 {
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
	tokens, err := s.parseStakeAmount(amount)
	if err != nil {
		return 0, err
	}
	votingPower := s.tokensToPower(tokens)
	if votingPower == maxPower {
		return 0, fault.New(fault.Config, "%s%s exceeds the maximum voting power, at one unit per %s%s",
			tokens, s.denom, s.powerReduction, s.denom).
			WithAdvice("set the chain option powerReduction: it is 1000000000000000000 on most chains whose token has 18 decimals")
	}
	return votingPower, nil
}

// encodeDec encodes a decimal as the SDK does in protobuf: its value times 10^18.
func encodeDec(r *big.Rat) string {
	scaled := new(big.Rat).Mul(r, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)))
	return new(big.Int).Quo(scaled.Num(), scaled.Denom()).String()
}
