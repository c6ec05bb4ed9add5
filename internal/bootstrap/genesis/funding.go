package genesis

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/decred/dcrd/bech32"
)

// maxAmountBits is the maximum size of an integer in the Cosmos SDK.
const maxAmountBits = 256

var coinPattern = regexp.MustCompile(`^([0-9]+)([a-zA-Z][a-zA-Z0-9/:._-]{2,127})$`)

// ParseCoins reads comma-separated amounts, such as "100stake,5uatom".
func ParseCoins(text string) (all []Coin, err error) {
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		match := coinPattern.FindStringSubmatch(part)
		if match == nil {
			return nil, fmt.Errorf("%q is not an amount such as 1000000000stake", part)
		}
		all = append(all, Coin{Denom: match[2], Amount: match[1]})
	}
	return all, nil
}

// Funding is the initial balance of an account that belongs to no validator.
type Funding struct {
	Address string
	Coins   []Coin
}

// String returns the form that ParseFundings reads, without spaces.
func (f Funding) String() string {
	var coins []string
	for _, c := range f.Coins {
		coins = append(coins, c.Amount+c.Denom)
	}
	return f.Address + "=" + strings.Join(coins, ",")
}

// ParseFundings reads entries of the form ADDRESS=COINS, and rejects what the chain would reject in its genesis.
// prefix is the Bech32 prefix of the chain's accounts.
func ParseFundings(entries []string, prefix string) (all []Funding, err error) {
	funded := map[string]bool{}
	for _, entry := range entries {
		f, err := parseFunding(entry, prefix)
		if err != nil {
			return nil, err
		}
		if funded[f.Address] {
			return nil, fmt.Errorf("account %s is listed twice; separate its coins with commas", f.Address)
		}
		funded[f.Address] = true
		all = append(all, f)
	}
	return all, nil
}

func parseFunding(entry, prefix string) (Funding, error) {
	address, amounts, found := strings.Cut(entry, "=")
	if !found {
		return Funding{}, fmt.Errorf("an entry lacks the amount; use the form %s1...=1000000000stake", prefix)
	}
	address = strings.ToLower(strings.TrimSpace(address))
	if err := checkAccount(address, prefix); err != nil {
		return Funding{}, err
	}
	coins, err := ParseCoins(amounts)
	if err != nil {
		return Funding{}, err
	}
	for i, c := range coins {
		amount, _ := new(big.Int).SetString(c.Amount, 10) // coinPattern admits only digits
		if amount.Sign() == 0 || amount.BitLen() >= maxAmountBits {
			return Funding{}, fmt.Errorf("the amount of %s for %s must be above 0 and below 2^%d", c.Denom, address, maxAmountBits-1)
		}
		if slices.ContainsFunc(coins[:i], func(earlier Coin) bool { return earlier.Denom == c.Denom }) {
			return Funding{}, fmt.Errorf("%s is listed twice for %s", c.Denom, address)
		}
		coins[i].Amount = amount.String() // the SDK reads a leading zero as octal
	}
	return Funding{Address: address, Coins: coins}, nil
}

// checkAccount validates a Bech32 account address. Its errors quote the input only if that resembles an address,
// because a user may have pasted a mnemonic or a key.
func checkAccount(address, prefix string) error {
	actualPrefix, raw, err := bech32.DecodeToBase256(address)
	switch {
	case err != nil && strings.HasPrefix(address, prefix+"1"):
		return fmt.Errorf("%q is not a valid address; check it for typing errors", address)
	case err != nil || len(raw) == 0:
		return fmt.Errorf("an address must be in Bech32, and start with %s1", prefix)
	case actualPrefix != prefix:
		converted, _ := bech32.EncodeFromBase256(prefix, raw) // the bytes were just decoded
		return fmt.Errorf("%s has the prefix %s, but this chain's accounts have %s; the same bytes are %s",
			address, actualPrefix, prefix, converted)
	}
	return nil
}
