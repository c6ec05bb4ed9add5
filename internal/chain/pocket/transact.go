package pocket

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const pollEvery = 200 * time.Millisecond

// change is a planned stake or unstake. tx is nil if no transaction is needed.
type change struct {
	tx     []byte
	height int64 // latest height when the change was planned
	detail string
}

// localNetID returns the number that Pocket's LocalNet gives the validator with a StatefulSet ordinal: 001 for 0.
func localNetID(ordinal int) string { return fmt.Sprintf("%03d", ordinal+1) }

// planStake checks a stake against one node's state, and signs its transaction.
func (a *Adapter) planStake(ctx context.Context, e chain.Endpoint, n chain.Node, s signer, r chain.StakeRequest) (c change, err error) {
	wanted, err := amount(r.Amount)
	if err != nil {
		return c, err
	}
	addr := hex.EncodeToString(s.address)
	if r.Keys.Ordinal < a.genesisValidators {
		return change{detail: fmt.Sprintf("validator %s is a genesis validator, which Rollcall does not change", addr)}, nil
	}
	record, unstaking, err := a.readRecord(ctx, e, n, addr, hex.EncodeToString(s.public()))
	switch {
	case err != nil:
		return c, err
	case record.Status == chain.Bonded:
		return change{detail: fmt.Sprintf("validator %s already has %s uPOKT staked", addr, record.Tokens)}, nil
	case record.Status == chain.Jailed:
		return c, fault.New(fault.Refused, "validator %s is paused, not unstaked", addr).
			Hint("fix the cause, then unpause the validator with the Pocket client")
	case record.Status == chain.Unstaking:
		return c, fault.New(fault.Refused, "validator %s is unstaking until block %d", addr, unstaking).Hint("rerun after that block")
	case unstaking > 0 && !a.restake:
		return c, fault.New(fault.Refused, "validator %s has unstaked, and nodes of this Pocket "+
			"release report success for a second stake but never apply it", addr).
			Hint(`give the validator a new key, or set the chain option restake to "true" if your nodes support restaking`)
	}
	minimum, err := a.param(ctx, e, "validator_minimum_stake")
	if err != nil {
		return c, err
	}
	if wanted < minimum {
		return c, fault.New(fault.Config, "%d uPOKT is less than the minimum stake of %d", wanted, minimum)
	}
	if err := a.checkBalance(ctx, e, addr, wanted, "message_stake_validator_fee"); err != nil {
		return c, err
	}
	url := strings.NewReplacer("{id}", localNetID(r.Keys.Ordinal), "{ordinal}", strconv.Itoa(r.Keys.Ordinal)).Replace(a.serviceURL)
	text := strconv.FormatUint(wanted, 10)
	tx := s.sign(typeStake, s.stakeMessage(a.relayChains, text, url), nonce("stake", a.chainID, addr, text, unstaking))
	return change{tx: tx, height: n.Height, detail: "staked validator " + addr}, nil
}

// planUnstake checks an unstake against one node's state, and signs its transaction.
func (a *Adapter) planUnstake(ctx context.Context, e chain.Endpoint, n chain.Node, s signer, ordinal int) (c change, err error) {
	addr := hex.EncodeToString(s.address)
	if ordinal < a.genesisValidators {
		return c, fault.New(fault.Refused, "validator %s is a genesis validator, which Rollcall does not change", addr)
	}
	record, _, err := a.readRecord(ctx, e, n, addr, hex.EncodeToString(s.public()))
	switch {
	case err != nil:
		return c, err
	case record.Status == chain.Unstaked || record.Status == chain.Unstaking:
		return change{detail: fmt.Sprintf("validator %s has already unstaked", addr)}, nil
	case !a.unstakedLeave:
		return c, fault.New(fault.Refused, "nodes of this Pocket release keep an unstaked validator in the consensus set, "+
			"so stopping its pod would halt the chain").
			Hint(`set the chain option unstakedLeave to "true" if your nodes remove unstaked validators from the set`)
	}
	set, err := a.Set(ctx, e, n.Height+1)
	if err != nil {
		return c, err
	}
	if len(set.Members) == 1 {
		return c, fault.New(fault.Refused, "%s is the last validator in the set: removing it would halt chain %s permanently",
			addr, a.chainID)
	}
	if err := a.checkBalance(ctx, e, addr, 0, "message_unstake_validator_fee"); err != nil {
		return c, err
	}
	balance, err := a.balance(ctx, e, addr)
	if err != nil {
		return c, err
	}
	// The balance is part of the nonce, so that an unstake after a later stake has other bytes.
	tx := s.sign(typeUnstake, s.unstakeMessage(), nonce("unstake", a.chainID, addr, record.Tokens, balance))
	return change{tx: tx, height: n.Height, detail: "unstaked validator " + addr}, nil
}

// checkBalance checks that an account can pay sum and the fee in the chain parameter feeParam.
func (a *Adapter) checkBalance(ctx context.Context, e chain.Endpoint, addr string, sum uint64, feeParam string) error {
	has, err := a.balance(ctx, e, addr)
	if err != nil {
		return err
	}
	costs, err := a.param(ctx, e, feeParam)
	if err != nil {
		return err
	}
	if has < sum+costs {
		return fault.New(fault.Chain, "insufficient funds: account %s has %d uPOKT, but needs %d and a fee of %d", addr, has, sum, costs)
	}
	return nil
}

// Preflight implements chain.Adapter.
func (a *Adapter) Preflight(ctx context.Context, r chain.StakeRequest) error {
	s, err := newSigner(r.Keys)
	if err != nil {
		return err
	}
	return a.Ask(ctx, func(e chain.Endpoint, n chain.Node) error {
		_, err := a.planStake(ctx, e, n, s, r)
		return err
	})
}

// Stake implements chain.Adapter. The stake is effective from the block after the transaction's block.
func (a *Adapter) Stake(ctx context.Context, r chain.StakeRequest) (chain.Receipt, error) {
	return a.transact(ctx, r.Keys, r.Origin, func(e chain.Endpoint, n chain.Node, s signer) (change, error) {
		return a.planStake(ctx, e, n, s, r)
	})
}

// Unstake implements chain.Adapter. The unstake is effective from the block after the validator's unstaking_height.
func (a *Adapter) Unstake(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	receipt, err := a.transact(ctx, r.Keys, r.Origin, func(e chain.Endpoint, n chain.Node, s signer) (change, error) {
		return a.planUnstake(ctx, e, n, s, r.Keys.Ordinal)
	})
	if err != nil || !receipt.Sent {
		return receipt, err
	}
	return receipt, a.Ask(ctx, func(e chain.Endpoint, n chain.Node) error {
		_, unstaking, err := a.readRecord(ctx, e, n, keys.Address(r.Keys.Consensus), "")
		receipt.Effective = unstaking + 1
		return err
	})
}

// Unjail implements chain.Adapter, and always refuses. The user must unpause a validator with the Pocket client.
func (a *Adapter) Unjail(context.Context, chain.UnstakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, fault.New(fault.Refused, "Rollcall does not unpause validators").
		Hint("use the Pocket client: p1 Validator Unpause")
}

// transact plans a change, and waits until a block includes its transaction.
func (a *Adapter) transact(
	ctx context.Context, k keys.Validator, origin chain.Origin, plan func(chain.Endpoint, chain.Node, signer) (change, error),
) (chain.Receipt, error) {
	s, err := newSigner(k)
	if err != nil {
		return chain.Receipt{}, err
	}
	var c change
	err = a.Ask(ctx, func(e chain.Endpoint, n chain.Node) (err error) {
		c, err = plan(e, n, s)
		return err
	})
	if err != nil || c.tx == nil {
		return chain.Receipt{Detail: c.detail}, err
	}
	receipt, err := a.deliver(ctx, s, c, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt.Effective, receipt.Detail = receipt.Height+1, c.detail
	return receipt, nil
}

// deliver broadcasts a transaction, and waits for its result. Nodes drop an invalid transaction without an error.
func (a *Adapter) deliver(ctx context.Context, s signer, c change, origin chain.Origin) (chain.Receipt, error) {
	request := map[string]string{"address": hex.EncodeToString(s.address), "raw_hex_bytes": hex.EncodeToString(c.tx)}
	// An interrupted earlier attempt may have sent the same bytes, so the search also covers earlier blocks.
	sent := chain.InFlight{
		Hash:  strings.ToUpper(hash(c.tx)),
		From:  max(c.height-a.txTimeoutBlocks, 0),
		Until: c.height + a.txTimeoutBlocks,
	}
	return chain.Deliver(ctx, a, chain.Delivery{
		InFlight: sent, Find: a.finder(ctx, sent),
		Broadcast: func(e chain.Endpoint) (bool, error) {
			err := a.call(ctx, e, http.MethodPost, "/v1/client/broadcast_tx_sync", request, nil)
			if errors.Is(err, errCommitted) {
				return true, nil
			}
			return fault.Is(err, fault.Transient) && !chain.Unsent(err), err
		},
	}, origin)
}

// finder returns the chain.Delivery.Find function for a transaction.
func (a *Adapter) finder(ctx context.Context, sent chain.InFlight) func(chain.Endpoint, int64) (*chain.TxResult, error) {
	h, scanned := strings.ToLower(sent.Hash), sent.From
	return func(e chain.Endpoint, height int64) (*chain.TxResult, error) {
		for ; scanned < height; scanned++ {
			b, err := a.block(ctx, e, scanned+1)
			if err != nil {
				return nil, err
			}
			for _, tx := range b.Transactions {
				switch {
				case tx.Tx.Hash != h:
				case tx.ResultCode != 0:
					failure := fault.New(fault.Chain, "transaction %s failed in block %d: code %d", h, scanned+1, tx.ResultCode)
					return &chain.TxResult{Err: failure}, nil
				default:
					return &chain.TxResult{Height: scanned + 1}, nil
				}
			}
		}
		return nil, nil
	}
}

// Outcome implements chain.Adapter. The transactions have neither a sequence nor a timeout height.
// Each searched block costs a request, so the search ends txTimeoutBlocks after tx.Until. A transaction
// that is included later stays pending, but the validator's record shows its result.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlight) (chain.Outcome, error) {
	find := a.finder(ctx, tx)
	return chain.OutcomeByHash(ctx, a, tx, func(e chain.Endpoint, height int64) (*chain.TxResult, error) {
		return find(e, min(height, tx.Until+a.txTimeoutBlocks))
	})
}
