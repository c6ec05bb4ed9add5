package cosmos

import (
	"context"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// coins are positive amounts by denomination.
type coins map[string]*big.Int

// plus returns the sum without changing c.
func (c coins) plus(denom string, amount *big.Int) coins {
	sum := coins{}
	maps.Copy(sum, c)
	if amount.Sign() > 0 {
		sum[denom] = new(big.Int).Add(c.of(denom), amount)
	}
	return sum
}

func (c coins) of(denom string) *big.Int {
	if amount := c[denom]; amount != nil {
		return amount
	}
	return new(big.Int)
}

// denoms returns the denominations in sorted order, which the SDK requires for a list of coins.
func (c coins) denoms() []string { return slices.Sorted(maps.Keys(c)) }

func (c coins) String() string {
	var parts []string
	for _, denom := range c.denoms() {
		parts = append(parts, c[denom].String()+denom)
	}
	return strings.Join(parts, ",")
}

// coins adds a repeated field of cosmos.base.v1beta1.Coin.
func (m message) coins(n protowire.Number, c coins) message {
	for _, denom := range c.denoms() {
		m = m.embed(n, coin(denom, c[denom]))
	}
	return m
}

// parseCoins reads a comma-separated list. Every amount needs its denomination, because 100 could mean ATOM or uatom.
func (s settings) parseCoins(text string) (all coins, _ error) {
	for part := range strings.SplitSeq(text, ",") {
		m := amountPattern.FindStringSubmatch(strings.TrimSpace(part))
		if len(m) == 0 || m[2] == "" {
			return nil, fault.New(fault.Config, "amount %.40q is not an integer with a denomination", part).
				Hint("use the form 100000000%s", s.denom)
		}
		amount, _ := parseInt(m[1]) // amountPattern admits only digits
		all = all.plus(m[2], amount)
	}
	return all, nil
}

// requireFunds checks that an account has the needed coins. purpose, such as "the deposit", is for the error.
func (a *Adapter) requireFunds(ctx context.Context, e chain.Endpoint, op operator, needs coins, purpose string) error {
	for _, denom := range needs.denoms() {
		has, err := a.balance(ctx, e, op.account, denom, 0)
		if err != nil {
			return err
		}
		if has.Cmp(needs[denom]) < 0 {
			return a.insufficientFunds(ctx, e, op, denom, has, needs[denom], fmt.Sprintf("%s needs %s%s", purpose, needs[denom], denom))
		}
	}
	return nil
}

// refuseOlder returns an error if a node's state is older than minHeight. Such a state may not show an
// included transaction yet, which would then be sent twice.
func refuseOlder(e chain.Endpoint, height, minHeight int64) error {
	if height < minHeight {
		return fault.New(fault.Transient, "the state of %s is from height %d, below height %d", e, height, minHeight)
	}
	return nil
}

// simulateCosts simulates a plan's transaction on a node, and returns its fee. The account must afford the
// plan's transfers, that fee, and the fee for laterGas, the gas of later transactions.
func (a *Adapter) simulateCosts(ctx context.Context, op operator, p plan, laterGas uint64, purpose string) (fee coins, _ error) {
	tx, err := a.draft(ctx, op, p, chain.Origin{})
	if err != nil {
		return nil, err
	}
	needs := p.transfers.plus(tx.feeDenom, feeFor(tx.gas+laterGas, tx.gasPrice()))
	return fee.plus(tx.feeDenom, tx.fee), a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		return a.requireFunds(ctx, e, op, needs, purpose)
	})
}
