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
	// maxSequences limits the attempts when other transactions of the account use the sequence number first.
	maxSequences = 5
	pollEvery    = 300 * time.Millisecond
)

// errSequence means that another transaction of the account came first.
var errSequence = errors.New("another transaction used the account sequence first")

// Preflight implements chain.Adapter. It signs the stake transaction without sending it. Most tools
// simulate a transaction when they sign it.
func (a *Adapter) Preflight(ctx context.Context, r chain.StakeRequest) error {
	_, err := a.transact(ctx, r.Keys, r.Origin, a.stakePlanner(r), false)
	return err
}

// Stake implements chain.Adapter.
func (a *Adapter) Stake(ctx context.Context, r chain.StakeRequest) (chain.Receipt, error) {
	receipt, err := a.transact(ctx, r.Keys, r.Origin, a.stakePlanner(r), true)
	if err != nil || !receipt.Sent || !a.UnjailAfterStake {
		return receipt, err
	}
	out, err := a.Unjail(ctx, chain.UnstakeRequest{Keys: r.Keys, Origin: r.Origin})
	if err != nil {
		return receipt, fmt.Errorf("unjail the validator after stake transaction %s: %w", receipt.Hash, err)
	}
	if out.Sent {
		receipt.Hash, receipt.Height, receipt.Effective = out.Hash, out.Height, out.Effective
	}
	return receipt, nil
}

// planner selects the commands for a validator's current record, and completes their placeholders in d.
// It returns no commands if no transaction is needed. known is false if the validator does not exist on the chain.
type planner func(d *Data, r chain.Record, known bool) (calls Effect, detail string, err error)

func (a *Adapter) stakePlanner(r chain.StakeRequest) planner {
	return func(d *Data, record chain.Record, known bool) (Effect, string, error) {
		digits, err := a.digits(r.Amount)
		if err != nil {
			return nil, "", err
		}
		d.Moniker, d.Amount = r.Moniker, digits+a.Denom
		switch {
		case record.Foreign:
			return nil, "", fault.New(fault.Refused, "operator %s staked a consensus key that differs from the key in %s",
				d.Operator, r.Keys.Source)
		case record.Status == chain.Bonded, record.Status == chain.Waiting:
			return nil, fmt.Sprintf("validator %s already has a stake of %s", d.Operator, record.Tokens), nil
		case record.Status == chain.Jailed:
			return nil, "", fault.New(fault.Refused, "validator %s is jailed, and more stake does not unjail it", d.Operator).
				Hint("unjail the validator")
		case record.Status == chain.Tombstoned:
			return nil, "", fault.New(fault.Refused, "validator %s is tombstoned: its key cannot be used again", d.Operator).
				Hint("give the validator a new key")
		case known && len(a.StakeAgain) > 0:
			return a.StakeAgain, fmt.Sprintf("staked %s again", d.Operator), nil
		}
		return a.Config.Stake, "staked " + d.Operator, nil
	}
}

// Unstake implements chain.Adapter.
func (a *Adapter) Unstake(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	return a.transact(ctx, r.Keys, r.Origin, func(d *Data, record chain.Record, _ bool) (Effect, string, error) {
		d.Amount = record.Tokens + a.Denom
		if record.Tokens == "0" || record.Status == chain.Unstaked || record.Status == chain.Unstaking {
			return nil, fmt.Sprintf("validator %s has no stake", d.Operator), nil
		}
		return a.Config.Unstake, "unstaked " + d.Operator, nil
	}, true)
}

// Unjail implements chain.Adapter.
func (a *Adapter) Unjail(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	return a.transact(ctx, r.Keys, r.Origin, func(d *Data, record chain.Record, _ bool) (Effect, string, error) {
		switch {
		case len(a.Config.Unjail) == 0:
			return nil, "", fault.New(fault.Refused, "no unjail command is configured for chain %s", a.chainID)
		case record.Status == chain.Tombstoned:
			return nil, "", fault.New(fault.Refused, "validator %s is tombstoned", d.Operator)
		case record.Status != chain.Jailed:
			return nil, fmt.Sprintf("validator %s is not jailed", d.Operator), nil
		}
		return a.Config.Unjail, "unjailed " + d.Operator, nil
	}, true)
}

// transact signs the transaction that decide selects, and waits until a block includes it. If send is
// false, it stops before the broadcast.
func (a *Adapter) transact(
	ctx context.Context, k keys.Validator, origin chain.Origin, decide planner, send bool,
) (receipt chain.Receipt, err error) {
	// Report a wrong chain ID or unreachable nodes before the key is loaded.
	if err := a.Ask(ctx, func(chain.Endpoint, chain.Node) error { return nil }); err != nil {
		return receipt, err
	}
	err = a.withKey(ctx, k, func(d Data, id chain.Identity) error {
		d.Memo = origin.Memo()
		for try := 1; ; try++ {
			receipt, err = a.attempt(ctx, d, id, k.Operator, origin, decide, send)
			if !errors.Is(err, errSequence) || try == maxSequences {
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
	ctx context.Context, d Data, id chain.Identity, secret keys.Secret, origin chain.Origin, decide planner, send bool,
) (chain.Receipt, error) {
	tx, err := a.sign(ctx, d, id, secret, decide, a.TimeoutBlocks)
	// On a fast chain, a slow tool can use up most of the blocks before the timeout height. Nothing has been
	// sent yet, so sign again with a later timeout height.
	if err == nil && send && tx.blocksSpent > a.TimeoutBlocks/2 {
		tx, err = a.sign(ctx, d, id, secret, decide, a.TimeoutBlocks+tx.blocksSpent)
	}
	if err != nil || tx.data.Hash == "" || !send {
		return chain.Receipt{Detail: tx.detail}, err
	}
	sent, err := a.deliver(ctx, tx.data, secret, tx.expires, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	sent.Effective, sent.Detail = sent.Height+a.ChangeDelay, tx.detail
	return sent, nil
}

// signedTx is a transaction in the tool's home directory. It has no hash if there is nothing to do.
type signedTx struct {
	data    Data
	detail  string
	expires bool
	// blocksSpent is how many blocks the chain made while the tool signed.
	blocksSpent int64
}

// sign reads the validator's record, and signs the transaction that decide selects.
func (a *Adapter) sign(
	ctx context.Context, d Data, id chain.Identity, secret keys.Secret, decide planner, validBlocks int64,
) (tx signedTx, err error) {
	err = a.Ask(ctx, func(e chain.Endpoint, n chain.Node) error {
		record, known, err := a.record(ctx, e, n, id)
		if err != nil {
			return err
		}
		d.Node, d.Tokens, d.Height, d.TimeoutHeight = string(e), record.Tokens, n.Height, n.Height+validBlocks
		calls, detail, err := decide(&d, record, known)
		tx.detail = detail
		if err != nil || calls == nil {
			return err
		}
		tx.expires = slices.ContainsFunc(calls, setsTimeout)
		for i := range calls {
			if _, err := a.call(ctx, &calls[i], d, secret); err != nil {
				return a.markSequenceError(err)
			}
		}
		r, err := a.call(ctx, &a.Encode, d, secret)
		if err != nil {
			return err
		}
		raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(r.text)))
		if err != nil || len(raw) == 0 {
			return fault.New(fault.Chain, "%s %w: the output is not base64", r.what, chain.ErrInvalidResponse)
		}
		d.Hash = fmt.Sprintf("%X", sha256.Sum256(raw))
		tx.data = d
		if now, err := a.Node(ctx, e); err == nil { // on an error, continue: another node can still receive the transaction
			tx.blocksSpent = now.Height - n.Height
		}
		return nil
	})
	return tx, err
}

// markSequenceError wraps errSequence around an error that matches Config.SequenceTrouble.
func (a *Adapter) markSequenceError(err error) error {
	if a.sequence.MatchString(err.Error()) {
		return fault.New(fault.Chain, "%w: %w", errSequence, err)
	}
	return err
}

// deliver broadcasts the signed transaction, and waits for its result.
func (a *Adapter) deliver(ctx context.Context, d Data, secret keys.Secret, expires bool, origin chain.Origin) (chain.Receipt, error) {
	return chain.Deliver(ctx, a, chain.Delivery{
		InFlight: chain.InFlight{Hash: d.Hash, From: d.Height, Until: d.TimeoutHeight, Expires: expires},
		Find:     a.finder(ctx, d, secret),
		Broadcast: func(e chain.Endpoint) (bool, error) {
			d.Node = string(e)
			r, err := a.call(ctx, &a.Broadcast, d, secret)
			if err != nil { // the tool may have sent it before it failed
				if a.alreadySent.MatchString(err.Error()) {
					err = nil
				}
				return true, err
			}
			rejection, err := rejectionText(r)
			if rejection == "" || a.alreadySent.MatchString(rejection) {
				return true, err
			}
			return false, a.markSequenceError(fault.New(fault.Chain, "a node rejected the transaction: %s", rejection))
		},
	}, origin)
}

// finder returns the chain.Delivery.Find function for a transaction.
func (a *Adapter) finder(ctx context.Context, d Data, secret keys.Secret) func(chain.Endpoint, int64) (*chain.TxResult, error) {
	return func(e chain.Endpoint, _ int64) (*chain.TxResult, error) {
		d.Node = string(e)
		r, err := a.call(ctx, &a.Tx, d, secret)
		if errors.Is(err, errNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		height, err := r.number("height", true)
		if err != nil {
			return nil, err
		}
		rejection, err := rejectionText(r)
		switch {
		case err != nil:
			return nil, err
		case rejection != "":
			err = a.markSequenceError(fault.New(fault.Chain, "transaction %s failed in block %d: %s", d.Hash, height, rejection))
		}
		return &chain.TxResult{Height: height, Err: err}, nil
	}
}

// Outcome implements chain.Adapter. The tool does not report the sequence that it has signed.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlight) (chain.Outcome, error) {
	d := Data{ChainID: a.ChainID(), Denom: a.Denom, Hash: tx.Hash, Height: tx.From, TimeoutHeight: tx.Until}
	return chain.OutcomeByHash(ctx, a, tx, a.finder(ctx, d, nil))
}

// setsTimeout reports whether a command gives its transaction the timeout height.
func setsTimeout(c Command) bool {
	return slices.ContainsFunc(slices.AppendSeq(slices.Clone(c.Args), maps.Values(c.Files)), func(text string) bool {
		return slices.ContainsFunc(placeholder.FindAllStringSubmatch(text, -1), func(m []string) bool { return m[1] == "TimeoutHeight" })
	})
}

// rejectionText returns the code and the log of a transaction's result; empty for code 0.
func rejectionText(r output) (string, error) {
	code, err := r.number("code", false)
	if err != nil || code == 0 {
		return "", err
	}
	log, _ := r.one("log")
	return fmt.Sprintf("code %d: %s", code, clip(log)), nil
}
