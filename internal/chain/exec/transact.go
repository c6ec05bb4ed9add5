package exec

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const (
	// maxSequenceAttempts limits the attempts when other transactions of the account use the sequence number first.
	maxSequenceAttempts = 5
	// pollInterval is the pause between two queries while the adapter waits for a block.
	pollInterval = 300 * time.Millisecond

	// signOnly and signAndSend name the values of transact's last argument, send.
	signOnly    = false
	signAndSend = true
)

// errSequenceUsed means that another transaction of the account came first.
var errSequenceUsed = errors.New("another transaction used the account sequence first")

// Preflight implements chain.Adapter. It signs the stake transaction without sending it. Most tools
// simulate a transaction when they sign it.
func (a *Adapter) Preflight(ctx context.Context, request chain.StakeRequest) error {
	_, err := a.transact(ctx, request.Keys, request.Origin, a.stakePlanner(request), signOnly)
	return err
}

// Stake implements chain.Adapter.
func (a *Adapter) Stake(ctx context.Context, request chain.StakeRequest) (chain.Receipt, error) {
	receipt, err := a.transact(ctx, request.Keys, request.Origin, a.stakePlanner(request), signAndSend)
	if err != nil || !receipt.Sent || !a.UnjailAfterStake {
		return receipt, err
	}
	unjailReceipt, err := a.Unjail(ctx, chain.OperatorRequest{Keys: request.Keys, Origin: request.Origin})
	if err != nil {
		return receipt, fmt.Errorf("unjail the validator after stake transaction %s: %w", receipt.Hash, err)
	}
	if unjailReceipt.Sent {
		receipt.Hash, receipt.Height, receipt.Effective = unjailReceipt.Hash, unjailReceipt.Height, unjailReceipt.Effective
	}
	return receipt, nil
}

// txPlanner selects the commands for a validator's current staking record, and completes their placeholders in data.
// It returns no commands if no transaction is needed. exists is false if the chain has no such validator.
type txPlanner func(data *PlaceholderValues, record chain.StakingRecord, exists bool) (commands TxCommands, detail string, err error)

func (a *Adapter) stakePlanner(request chain.StakeRequest) txPlanner {
	return func(data *PlaceholderValues, record chain.StakingRecord, exists bool) (TxCommands, string, error) {
		digits, err := a.amountDigits(request.Amount)
		if err != nil {
			return nil, "", err
		}
		data.Moniker, data.Amount = request.Moniker, digits+a.Denom
		switch {
		case record.Foreign:
			return nil, "", fault.New(fault.Refused, "operator %s staked a consensus key that differs from the key in %s",
				data.Operator, request.Keys.Source)
		case record.Status == chain.Bonded, record.Status == chain.Waiting:
			return nil, fmt.Sprintf("validator %s already has a stake of %s", data.Operator, record.Tokens), nil
		case record.Status == chain.Jailed:
			return nil, "", fault.New(fault.Refused, "validator %s is jailed, and more stake does not unjail it", data.Operator).
				WithAdvice("unjail the validator")
		case record.Status == chain.Tombstoned:
			return nil, "", fault.New(fault.Refused, "validator %s is tombstoned: its key cannot be used again", data.Operator).
				WithAdvice("give the validator a new key")
		case exists && len(a.StakeAgain) > 0:
			return a.StakeAgain, fmt.Sprintf("staked %s again", data.Operator), nil
		}
		return a.Config.Stake, "staked " + data.Operator, nil
	}
}

// Unstake implements chain.Adapter.
func (a *Adapter) Unstake(ctx context.Context, request chain.OperatorRequest) (chain.Receipt, error) {
	return a.transact(ctx, request.Keys, request.Origin, func(data *PlaceholderValues, record chain.StakingRecord, _ bool) (TxCommands, string, error) {
		data.Amount = record.Tokens + a.Denom
		if record.Tokens == "0" || record.Status == chain.Unstaked || record.Status == chain.Unstaking {
			return nil, fmt.Sprintf("validator %s has no stake", data.Operator), nil
		}
		return a.Config.Unstake, "unstaked " + data.Operator, nil
	}, signAndSend)
}

// Unjail implements chain.Adapter.
func (a *Adapter) Unjail(ctx context.Context, request chain.OperatorRequest) (chain.Receipt, error) {
	return a.transact(ctx, request.Keys, request.Origin, func(data *PlaceholderValues, record chain.StakingRecord, _ bool) (TxCommands, string, error) {
		switch {
		case len(a.Config.Unjail) == 0:
			return nil, "", fault.New(fault.Refused, "no unjail command is configured for chain %s", a.chainID)
		case record.Status == chain.Tombstoned:
			return nil, "", fault.New(fault.Refused, "validator %s is tombstoned", data.Operator)
		case record.Status != chain.Jailed:
			return nil, fmt.Sprintf("validator %s is not jailed", data.Operator), nil
		}
		return a.Config.Unjail, "unjailed " + data.Operator, nil
	}, signAndSend)
}

// transact signs the transaction that planTx selects, and waits until a block includes it. If send is false, it stops
// before the broadcast.
func (a *Adapter) transact(
	ctx context.Context, validatorKeys keys.Validator, origin chain.Origin, planTx txPlanner, send bool,
) (receipt chain.Receipt, err error) {
	// Report a wrong chain ID or unreachable nodes before the key is loaded.
	if err := a.TryNodes(ctx, func(chain.Endpoint, chain.Node) error { return nil }); err != nil {
		return receipt, err
	}
	err = a.withLoadedKey(ctx, validatorKeys, func(data PlaceholderValues, id chain.Identity) error {
		data.Memo = origin.Memo()
		for try := 1; ; try++ {
			receipt, err = a.attempt(ctx, data, id, validatorKeys.Operator, origin, planTx, send)
			if !errors.Is(err, errSequenceUsed) || try == maxSequenceAttempts {
				return err
			}
			// The account's next sequence is known only after a block includes the other transaction.
			if err := chain.AwaitBlock(ctx, a, 1, nil); err != nil {
				return err
			}
		}
	})
	return receipt, err
}

// attempt signs the transaction for the account's current sequence, and sends it if send is true.
func (a *Adapter) attempt(
	ctx context.Context, data PlaceholderValues, id chain.Identity, secret keys.Secret, origin chain.Origin, planTx txPlanner, send bool,
) (chain.Receipt, error) {
	tx, err := a.sign(ctx, data, id, secret, planTx, a.TimeoutBlocks)
	// On a fast chain, a slow tool can use up most of the blocks before the timeout height. Nothing has been
	// sent yet, so sign again with a later timeout height.
	if err == nil && send && tx.blocksSpent > a.TimeoutBlocks/2 {
		tx, err = a.sign(ctx, data, id, secret, planTx, a.TimeoutBlocks+tx.blocksSpent)
	}
	if err != nil || tx.placeholders.Hash == "" || !send {
		return chain.Receipt{Detail: tx.detail}, err
	}
	sent, err := a.deliver(ctx, tx.placeholders, secret, tx.expires, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	sent.Effective, sent.Detail = sent.Height+a.ChangeDelay, tx.detail
	return sent, nil
}

// signedTx describes the signed transaction that the tool has written to its home directory.
type signedTx struct {
	placeholders PlaceholderValues // the values with which it was signed; Hash is empty if no transaction is needed
	detail       string            // one line for the receipt
	expires      bool              // true if the transaction has a timeout height
	// blocksSpent is how many blocks the chain made while the tool signed.
	blocksSpent int64
}

// sign reads the validator's staking record, and signs the transaction that planTx selects.
func (a *Adapter) sign(
	ctx context.Context, data PlaceholderValues, id chain.Identity, secret keys.Secret, planTx txPlanner, validBlocks int64,
) (tx signedTx, err error) {
	err = a.TryNodes(ctx, func(endpoint chain.Endpoint, node chain.Node) error {
		record, exists, err := a.queryRecord(ctx, endpoint, node, id)
		if err != nil {
			return err
		}
		data.Node, data.Tokens, data.Height, data.TimeoutHeight = string(endpoint), record.Tokens, node.Height, node.Height+validBlocks
		commands, detail, err := planTx(&data, record, exists)
		tx.detail = detail
		if err != nil || commands == nil {
			return err
		}
		tx.expires = slices.ContainsFunc(commands, setsTimeout)
		for i := range commands {
			if _, err := a.runCommand(ctx, &commands[i], data, secret); err != nil {
				return a.markSequenceError(err)
			}
		}
		encoded, err := a.runCommand(ctx, &a.Encode, data, secret)
		if err != nil {
			return err
		}
		raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(encoded.text)))
		if err != nil || len(raw) == 0 {
			return fault.New(fault.Chain, "%s %w: the output is not base64", encoded.description, chain.ErrInvalidResponse)
		}
		data.Hash = fmt.Sprintf("%X", sha256.Sum256(raw))
		tx.placeholders = data
		if nodeAfter, err := a.Node(ctx, endpoint); err == nil { // ignore an error, because another node can still take the transaction
			tx.blocksSpent = nodeAfter.Height - node.Height
		}
		return nil
	})
	return tx, err
}

// markSequenceError wraps errSequenceUsed around an error that matches the configured pattern for a used account
// sequence.
func (a *Adapter) markSequenceError(err error) error {
	if a.sequenceMismatch.MatchString(err.Error()) {
		return fault.New(fault.Chain, "%w: %w", errSequenceUsed, err)
	}
	return err
}

// deliver broadcasts the signed transaction, and waits for its result.
func (a *Adapter) deliver(ctx context.Context, data PlaceholderValues, secret keys.Secret, expires bool, origin chain.Origin) (chain.Receipt, error) {
	return chain.Deliver(ctx, a, chain.Delivery{
		InFlightTx: chain.InFlightTx{Hash: data.Hash, From: data.Height, Until: data.TimeoutHeight, Expires: expires},
		Find:       a.txFinder(ctx, data, secret),
		Broadcast: func(endpoint chain.Endpoint) (bool, error) {
			data.Node = string(endpoint)
			result, err := a.runCommand(ctx, &a.Broadcast, data, secret)
			if err != nil { // the tool may have sent the transaction before it failed
				if a.alreadySent.MatchString(err.Error()) {
					err = nil
				}
				return true, err
			}
			rejection, err := rejectionText(result)
			if rejection == "" || a.alreadySent.MatchString(rejection) {
				return true, err
			}
			return false, a.markSequenceError(fault.New(fault.Chain, "a node rejected the transaction: %s", rejection))
		},
	}, origin)
}

// txFinder returns the function with which chain.Deliver searches a node for the transaction.
func (a *Adapter) txFinder(ctx context.Context, data PlaceholderValues, secret keys.Secret) func(chain.Endpoint, int64) (*chain.TxResult, error) {
	return func(endpoint chain.Endpoint, _ int64) (*chain.TxResult, error) {
		data.Node = string(endpoint)
		result, err := a.runCommand(ctx, &a.Tx, data, secret)
		if errors.Is(err, errNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		const required = true
		height, err := result.resultNumber("height", required)
		if err != nil {
			return nil, err
		}
		rejection, err := rejectionText(result)
		switch {
		case err != nil:
			return nil, err
		case rejection != "":
			err = a.markSequenceError(fault.New(fault.Chain, "transaction %s failed in block %d: %s", data.Hash, height, rejection))
		}
		return &chain.TxResult{Height: height, Err: err}, nil
	}
}

// Outcome implements chain.Adapter. It searches by hash, because the tool does not report the sequence that it has
// signed.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlightTx) (chain.TxOutcome, error) {
	data := PlaceholderValues{ChainID: a.ChainID(), Denom: a.Denom, Hash: tx.Hash, Height: tx.From, TimeoutHeight: tx.Until}
	return chain.OutcomeByHash(ctx, a, tx, a.txFinder(ctx, data, nil))
}

// setsTimeout reports whether a command uses the placeholder {{.TimeoutHeight}}, so that its transaction expires.
func setsTimeout(command Command) bool {
	texts := slices.AppendSeq(slices.Clone(command.Args), maps.Values(command.Files))
	return slices.ContainsFunc(texts, func(text string) bool {
		return slices.ContainsFunc(placeholderPattern.FindAllStringSubmatch(text, -1), func(match []string) bool {
			return match[1] == "TimeoutHeight"
		})
	})
}

// rejectionText returns the code and the log of a transaction's result; empty for code 0.
func rejectionText(result commandOutput) (string, error) {
	const optional = false
	code, err := result.resultNumber("code", optional)
	if err != nil || code == 0 {
		return "", err
	}
	log, _ := result.resultValue("log")
	return fmt.Sprintf("code %d: %s", code, clip(log)), nil
}
