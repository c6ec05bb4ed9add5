package cosmos

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Some chains queue staking messages until the end of an epoch. This file detects a stake that is still queued, so
// that it is not sent a second time.

// searchedTxCount is how many of an account's latest transactions are searched.
const searchedTxCount = 10

// These maps list the messages that add stake to a validator or remove it. Each maps the type URL of a message to the
// number of the field that has the validator's address.
var (
	stakeAddingMessages = map[string]protowire.Number{
		urlCreateValidator: fieldCreateValidator,
		urlDelegate:        fieldDelegateValidator,
	}
	stakeRemovingMessages = map[string]protowire.Number{
		urlUndelegate: fieldDelegateValidator,
		"/cosmos.staking.v1beta1.MsgBeginRedelegate": fieldRedelegateSource,
	}
)

// requireNoPendingStake is called when x/staking shows no stake for a validator. It returns an error if the operator's
// latest staking transaction has nevertheless added stake: that stake is still queued, and a second stake would lock
// the same amount again. The check is skipped if a query fails, as it does on a node without a transaction index.
func (a *Adapter) requireNoPendingStake(ctx context.Context, endpoint chain.Endpoint, state validatorState, op operator) error {
	txs, err := a.LatestTxs(ctx, endpoint, fmt.Sprintf("message.sender='%s'", op.account), searchedTxCount)
	if err != nil {
		return ctx.Err()
	}
	for _, tx := range txs {
		adds, removes := stakeChange(tx.Raw, op.valoper)
		switch {
		case tx.Code != 0 || !adds && !removes:
			continue
		case removes, tx.Height >= state.height: // the stake was withdrawn, or state is too old to tell whether it is queued
			return nil
		}
		stakedAt, err := a.BlockTime(ctx, endpoint, tx.Height)
		// A stake that is older than the unbonding time may have been withdrawn in a way that this search misses.
		if err != nil || state.blockTime.Sub(stakedAt) >= state.params.unbondingTime {
			return ctx.Err()
		}
		return fault.New(fault.TimedOut, "the stake of validator %s was accepted in block %d (transaction %s) but is not "+
			"applied as of block %d: this chain changes its validators at the end of an epoch",
			op.valoper, tx.Height, tx.Hash, state.height).
			WithAdvice("rerun after the epoch ends; no second stake is sent in the meantime")
	}
	return nil
}

// stakeChange reports whether a transaction adds stake to a validator or removes stake from it. The last
// message for that validator decides.
func stakeChange(raw []byte, valoper string) (adds, removes bool) {
	body, err := bytesField(raw, fieldTxRawBody)
	if err != nil {
		return false, false
	}
	_ = forEachField(body, func(f field) error {
		if !f.matches(fieldBodyMessages, protowire.BytesType) {
			return nil
		}
		url, value, err := unpackAny(f.bytes)
		if err != nil {
			return err
		}
		targetsValidator := func(messages map[string]protowire.Number) bool {
			addressField, listed := messages[url]
			if !listed {
				return false
			}
			address, err := bytesField(value, addressField)
			return err == nil && string(address) == valoper
		}
		switch {
		case targetsValidator(stakeAddingMessages):
			adds, removes = true, false
		case targetsValidator(stakeRemovingMessages):
			adds, removes = false, true
		}
		return nil
	})
	return adds, removes
}
