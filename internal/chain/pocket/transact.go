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

const pollInterval = 200 * time.Millisecond

// plannedChange is a planned stake or unstake. tx is nil if no transaction is needed.
type plannedChange struct {
	tx     []byte
	height int64 // latest height when the change was planned
	detail string
}

// localNetID converts a StatefulSet ordinal to the validator's ID in LocalNet, Pocket's development network. For
// example, ordinal 0 has the ID 001.
func localNetID(ordinal int) string { return fmt.Sprintf("%03d", ordinal+1) }

// planStake checks a stake against one node's state, and signs its transaction.
func (a *Adapter) planStake(
	ctx context.Context, endpoint chain.Endpoint, node chain.Node, operator signer, request chain.StakeRequest,
) (planned plannedChange, err error) {
	stake, err := parseAmount(request.Amount)
	if err != nil {
		return planned, err
	}
	addr := hex.EncodeToString(operator.address)
	if request.Keys.Ordinal < a.genesisValidators {
		return plannedChange{detail: fmt.Sprintf("validator %s is a genesis validator, which Rollcall does not change", addr)}, nil
	}
	record, unstakingHeight, err := a.readRecord(ctx, endpoint, node, addr, hex.EncodeToString(operator.public()))
	switch {
	case err != nil:
		return planned, err
	case record.Status == chain.Bonded:
		return plannedChange{detail: fmt.Sprintf("validator %s already has %s uPOKT staked", addr, record.Tokens)}, nil
	case record.Status == chain.Jailed:
		return planned, fault.New(fault.Refused, "validator %s is paused, not unstaked", addr).
			WithAdvice("fix the cause, then unpause the validator with the Pocket client")
	case record.Status == chain.Unstaking:
		return planned, fault.New(fault.Refused, "validator %s is unstaking until block %d", addr, unstakingHeight).WithAdvice("rerun after that block")
	case unstakingHeight > 0 && !a.supportsRestake:
		return planned, fault.New(fault.Refused, "validator %s has unstaked, and nodes of this Pocket "+
			"release report success for a second stake but never apply it", addr).
			WithAdvice(`give the validator a new key, or set the chain option restake to "true" if your nodes support restaking`)
	}
	minimum, err := a.queryParam(ctx, endpoint, "validator_minimum_stake")
	if err != nil {
		return planned, err
	}
	if stake < minimum {
		return planned, fault.New(fault.Config, "%d uPOKT is less than the minimum stake of %d", stake, minimum)
	}
	if err := a.checkBalance(ctx, endpoint, addr, stake, "message_stake_validator_fee"); err != nil {
		return planned, err
	}
	url := strings.NewReplacer("{id}", localNetID(request.Keys.Ordinal), "{ordinal}", strconv.Itoa(request.Keys.Ordinal)).Replace(a.serviceURL)
	stakeText := strconv.FormatUint(stake, 10)
	tx := operator.sign(typeStake, operator.stakeMessage(a.relayChains, stakeText, url), deriveNonce("stake", a.chainID, addr, stakeText, unstakingHeight))
	return plannedChange{tx: tx, height: node.Height, detail: "staked validator " + addr}, nil
}

// planUnstake checks an unstake against one node's state, and signs its transaction.
func (a *Adapter) planUnstake(
	ctx context.Context, endpoint chain.Endpoint, node chain.Node, operator signer, ordinal int,
) (planned plannedChange, err error) {
	addr := hex.EncodeToString(operator.address)
	if ordinal < a.genesisValidators {
		return planned, fault.New(fault.Refused, "validator %s is a genesis validator, which Rollcall does not change", addr)
	}
	record, _, err := a.readRecord(ctx, endpoint, node, addr, hex.EncodeToString(operator.public()))
	switch {
	case err != nil:
		return planned, err
	case record.Status == chain.Unstaked || record.Status == chain.Unstaking:
		return plannedChange{detail: fmt.Sprintf("validator %s has already unstaked", addr)}, nil
	case !a.removesUnstakedFromSet:
		return planned, fault.New(fault.Refused, "nodes of this Pocket release keep an unstaked validator in the consensus set, "+
			"so stopping its pod would halt the chain").
			WithAdvice(`set the chain option unstakedLeave to "true" if your nodes remove unstaked validators from the set`)
	}
	set, err := a.Set(ctx, endpoint, node.Height+1)
	if err != nil {
		return planned, err
	}
	if len(set.Members) == 1 {
		return planned, fault.New(fault.Refused, "%s is the last validator in the set: removing it would halt chain %s permanently",
			addr, a.chainID)
	}
	if err := a.checkBalance(ctx, endpoint, addr, 0, "message_unstake_validator_fee"); err != nil {
		return planned, err
	}
	balance, err := a.queryBalance(ctx, endpoint, addr)
	if err != nil {
		return planned, err
	}
	// A node applies the same bytes only once. If the validator stakes again and then unstakes a second time, that
	// transaction needs a different nonce. The nonce therefore depends on the balance, which each fee changes.
	tx := operator.sign(typeUnstake, operator.unstakeMessage(), deriveNonce("unstake", a.chainID, addr, record.Tokens, balance))
	return plannedChange{tx: tx, height: node.Height, detail: "unstaked validator " + addr}, nil
}

// checkBalance checks that an account can pay the stake plus a fee. feeParam names the chain parameter that holds the fee.
func (a *Adapter) checkBalance(ctx context.Context, endpoint chain.Endpoint, addr string, stake uint64, feeParam string) error {
	balance, err := a.queryBalance(ctx, endpoint, addr)
	if err != nil {
		return err
	}
	fee, err := a.queryParam(ctx, endpoint, feeParam)
	if err != nil {
		return err
	}
	if balance < stake+fee {
		return fault.New(fault.Chain, "insufficient funds: account %s has %d uPOKT, but needs %d and a fee of %d", addr, balance, stake, fee)
	}
	return nil
}

// Preflight implements chain.Adapter.
func (a *Adapter) Preflight(ctx context.Context, request chain.StakeRequest) error {
	operator, err := newSigner(request.Keys)
	if err != nil {
		return err
	}
	return a.TryNodes(ctx, func(endpoint chain.Endpoint, node chain.Node) error {
		_, err := a.planStake(ctx, endpoint, node, operator, request)
		return err
	})
}

// Stake implements chain.Adapter. The stake is effective from the block after the transaction's block.
func (a *Adapter) Stake(ctx context.Context, request chain.StakeRequest) (chain.Receipt, error) {
	return a.transact(ctx, request.Keys, request.Origin, func(endpoint chain.Endpoint, node chain.Node, operator signer) (plannedChange, error) {
		return a.planStake(ctx, endpoint, node, operator, request)
	})
}

// Unstake implements chain.Adapter. The unstake is effective from the block after the validator's unstaking_height.
func (a *Adapter) Unstake(ctx context.Context, request chain.OperatorRequest) (chain.Receipt, error) {
	receipt, err := a.transact(ctx, request.Keys, request.Origin, func(endpoint chain.Endpoint, node chain.Node, operator signer) (plannedChange, error) {
		return a.planUnstake(ctx, endpoint, node, operator, request.Keys.Ordinal)
	})
	if err != nil || !receipt.Sent {
		return receipt, err
	}
	return receipt, a.TryNodes(ctx, func(endpoint chain.Endpoint, node chain.Node) error {
		_, unstakingHeight, err := a.readRecord(ctx, endpoint, node, keys.Address(request.Keys.Consensus), "")
		receipt.Effective = unstakingHeight + 1
		return err
	})
}

// Unjail implements chain.Adapter, and always refuses. The user must unpause a validator with the Pocket client.
func (a *Adapter) Unjail(context.Context, chain.OperatorRequest) (chain.Receipt, error) {
	return chain.Receipt{}, fault.New(fault.Refused, "Rollcall does not unpause validators").
		WithAdvice("use the Pocket client: p1 Validator Unpause")
}

// transact plans a change, and waits until a block includes its transaction.
func (a *Adapter) transact(
	ctx context.Context, validatorKeys keys.Validator, origin chain.Origin, plan func(chain.Endpoint, chain.Node, signer) (plannedChange, error),
) (chain.Receipt, error) {
	operator, err := newSigner(validatorKeys)
	if err != nil {
		return chain.Receipt{}, err
	}
	var planned plannedChange
	err = a.TryNodes(ctx, func(endpoint chain.Endpoint, node chain.Node) (err error) {
		planned, err = plan(endpoint, node, operator)
		return err
	})
	if err != nil || planned.tx == nil {
		return chain.Receipt{Detail: planned.detail}, err
	}
	receipt, err := a.deliver(ctx, operator, planned, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt.Effective, receipt.Detail = receipt.Height+1, planned.detail
	return receipt, nil
}

// deliver broadcasts a transaction, and waits for its result. Nodes drop an invalid transaction without an error.
func (a *Adapter) deliver(ctx context.Context, operator signer, planned plannedChange, origin chain.Origin) (chain.Receipt, error) {
	request := map[string]string{"address": hex.EncodeToString(operator.address), "raw_hex_bytes": hex.EncodeToString(planned.tx)}
	// An interrupted earlier attempt may have sent the same bytes, so the search also covers earlier blocks.
	sent := chain.InFlightTx{
		Hash:  strings.ToUpper(txHash(planned.tx)),
		From:  max(planned.height-a.txTimeoutBlocks, 0),
		Until: planned.height + a.txTimeoutBlocks,
	}
	return chain.Deliver(ctx, a, chain.Delivery{
		InFlightTx: sent, Find: a.txFinder(ctx, sent),
		Broadcast: func(endpoint chain.Endpoint) (bool, error) {
			err := a.call(ctx, endpoint, http.MethodPost, "/v1/client/broadcast_tx_sync", request, nil)
			if errors.Is(err, errAlreadyCommitted) {
				return true, nil
			}
			mayHaveSent := fault.HasCode(err, fault.Transient) && !chain.IsDialError(err)
			return mayHaveSent, err
		},
	}, origin)
}

// txFinder returns the function with which chain.Deliver searches a node's blocks for the transaction.
func (a *Adapter) txFinder(ctx context.Context, sent chain.InFlightTx) func(chain.Endpoint, int64) (*chain.TxResult, error) {
	wantHash, scannedHeight := strings.ToLower(sent.Hash), sent.From
	return func(endpoint chain.Endpoint, height int64) (*chain.TxResult, error) {
		for ; scannedHeight < height; scannedHeight++ {
			fetched, err := a.queryBlock(ctx, endpoint, scannedHeight+1)
			if err != nil {
				return nil, err
			}
			for _, tx := range fetched.Transactions {
				switch {
				case tx.Tx.Hash != wantHash:
				case tx.ResultCode != 0:
					failure := fault.New(fault.Chain, "transaction %s failed in block %d: code %d", wantHash, scannedHeight+1, tx.ResultCode)
					return &chain.TxResult{Err: failure}, nil
				default:
					return &chain.TxResult{Height: scannedHeight + 1}, nil
				}
			}
		}
		return nil, nil
	}
}

// Outcome implements chain.Adapter. The transactions have neither a sequence nor a timeout height.
// Each searched block costs a request, so the search ends txTimeoutBlocks after tx.Until. If a block
// includes the transaction even later, Outcome keeps reporting it as pending, and only Record shows its effect.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlightTx) (chain.TxOutcome, error) {
	find := a.txFinder(ctx, tx)
	return chain.OutcomeByHash(ctx, a, tx, func(endpoint chain.Endpoint, height int64) (*chain.TxResult, error) {
		return find(endpoint, min(height, tx.Until+a.txTimeoutBlocks))
	})
}
