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

// coins are positive amounts by denomination, like sdk.Coins.
type coins map[string]*big.Int

// plus returns the sum without changing c.
func (c coins) plus(denom string, amount *big.Int) coins {
	sum := coins{}
	maps.Copy(sum, c)
	if amount.Sign() > 0 {
		sum[denom] = new(big.Int).Add(c.amountOf(denom), amount)
	}
	return sum
}

func (c coins) amountOf(denom string) *big.Int {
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

// addCoins adds a repeated field of cosmos.base.v1beta1.Coin.
func (m message) addCoins(fieldNumber protowire.Number, amounts coins) message {
	for _, denom := range amounts.denoms() {
		m = m.addMessage(fieldNumber, coin(denom, amounts[denom]))
	}
	return m
}

// parseCoins reads a comma-separated list. Every amount needs its denomination, because 100 could mean ATOM or uatom.
func (s settings) parseCoins(text string) (parsed coins, _ error) {
	for part := range strings.SplitSeq(text, ",") {
		match := amountPattern.FindStringSubmatch(strings.TrimSpace(part))
		if len(match) == 0 || match[2] == "" {
			return nil, fault.New(fault.Config, "amount %.40q is not an integer with a denomination", part).
				WithAdvice("use the form 100000000%s", s.denom)
		}
		amount, _ := parseInt(match[1]) // amountPattern admits only digits
		parsed = parsed.plus(match[2], amount)
	}
	return parsed, nil
}

// requireFunds checks that an account has the needed coins. purpose, such as "the deposit", is for the error.
func (a *Adapter) requireFunds(ctx context.Context, endpoint chain.Endpoint, op operator, required coins, purpose string) error {
	for _, denom := range required.denoms() {
		balance, err := a.queryBalance(ctx, endpoint, op.account, denom, atLatestHeight)
		if err != nil {
			return err
		}
		if balance.Cmp(required[denom]) < 0 {
			return a.insufficientFundsError(ctx, endpoint, op, denom, balance, required[denom], fmt.Sprintf("%s needs %s%s", purpose, required[denom], denom))
		}
	}
	return nil
}

// requireMinHeight returns an error if a node's state is older than minHeight. Such a state may not show an included
// transaction yet, and the transaction would then be sent twice.
func requireMinHeight(endpoint chain.Endpoint, height, minHeight int64) error {
	if height < minHeight {
		return fault.New(fault.Transient, "the state of %s is from height %d, below height %d", endpoint, height, minHeight)
	}
	return nil
}

// simulateCosts simulates a planned transaction on a node, and returns its fee. It returns an error unless the account
// can pay for three things: the tokens that the transaction transfers, its fee, and the fees of the transactions that
// will follow it. laterGas is the total gas of those transactions.
func (a *Adapter) simulateCosts(ctx context.Context, op operator, txPlan plannedTx, laterGas uint64, purpose string) (fee coins, _ error) {
	tx, err := a.buildUnsignedTx(ctx, op, txPlan, chain.Origin{})
	if err != nil {
		return nil, err
	}
	required := txPlan.transfers.plus(tx.feeDenom, feeFor(tx.gas+laterGas, tx.gasPrice()))
	return fee.plus(tx.feeDenom, tx.fee), a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		return a.requireFunds(ctx, endpoint, op, required, purpose)
	})
}
