package cosmos

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// latestTxs is how many of an account's last transactions are looked at.
const latestTxs = 10

// The messages that give stake to a validator, or take it away, and the field with its
// address.
var (
	giving = map[string]protowire.Number{urlCreateValidator: 5, urlDelegate: 2}
	taking = map[string]protowire.Number{urlUndelegate: 2, "/cosmos.staking.v1beta1.MsgBeginRedelegate": 2}
)

// underWay returns an error while a stake was accepted that the records don't show yet:
// some chains keep such transactions until the end of an epoch. A second one would be
// locked besides it. Nodes without an index can't tell.
func (a *Adapter) underWay(ctx context.Context, e chain.Endpoint, f facts, op operator) error {
	txs, err := a.LatestTxs(ctx, e, fmt.Sprintf("message.sender='%s'", op.account), latestTxs)
	if err != nil {
		return ctx.Err()
	}
	for _, tx := range txs {
		gives, takes := touches(tx.Raw, op.valoper)
		switch {
		case tx.Code != 0 || !gives && !takes:
			continue
		case takes, tx.Height >= f.height: // the records may just be older than the transaction
			return nil
		}
		at, err := a.Time(ctx, e, tx.Height)
		// A stake that is older than that may have been withdrawn by other means.
		if err != nil || f.now.Sub(at) >= f.params.unbondingTime {
			return ctx.Err()
		}
		return fault.New(fault.TimedOut, "the stake of validator %s was accepted in block %d (transaction %s) but is not "+
			"applied as of block %d: this chain changes its validators at the end of an epoch",
			op.valoper, tx.Height, tx.Hash, f.height).
			Hint("rerun after the epoch ends; no second stake is sent in the meantime")
	}
	return nil
}

// touches reports whether a transaction gives stake to a validator, or takes some away;
// the last message about it counts.
func touches(raw []byte, valoper string) (gives, takes bool) {
	body, err := sub(raw, 1)
	if err != nil {
		return false, false
	}
	_ = fields(body, func(f field) error {
		if !f.is(1, protowire.BytesType) {
			return nil
		}
		url, value, err := unpackAny(f.bytes)
		if err != nil {
			return err
		}
		for _, kind := range []struct {
			messages   map[string]protowire.Number
			this, that *bool
		}{{giving, &gives, &takes}, {taking, &takes, &gives}} {
			if n, ok := kind.messages[url]; ok {
				if to, err := sub(value, n); err == nil && string(to) == valoper {
					*kind.this, *kind.that = true, false
				}
			}
		}
		return nil
	})
	return gives, takes
}
