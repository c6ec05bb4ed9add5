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
	// maxSequences is how often an effect starts again because another transaction
	// of the account came first.
	maxSequences = 5
	pollEvery    = 300 * time.Millisecond
)

// errSequence means that another transaction of the account came first.
var errSequence = errors.New("another transaction used the account sequence first")

// Preflight implements chain.Adapter: it signs the stake, which has most tools
// rehearse it, and doesn't send it.
func (a *Adapter) Preflight(ctx context.Context, r chain.StakeRequest) error {
	_, err := a.effect(ctx, r.Keys, r.Origin, a.staking(r), false)
	return err
}

// Stake implements chain.Adapter.
func (a *Adapter) Stake(ctx context.Context, r chain.StakeRequest) (chain.Receipt, error) {
	receipt, err := a.effect(ctx, r.Keys, r.Origin, a.staking(r), true)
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

// decision is what to do for a record; none means that there is nothing to do.
type decision func(d *Data, r chain.Record, known bool) (calls Effect, detail string, err error)

func (a *Adapter) staking(r chain.StakeRequest) decision {
	return func(d *Data, record chain.Record, known bool) (Effect, string, error) {
		digits, err := a.digits(r.Amount)
		if err != nil {
			return nil, "", err
		}
		d.Moniker, d.Amount = r.Moniker, digits+a.Denom
		switch {
		case record.Foreign:
			return nil, "", fault.New(fault.Refused, "operator %s staked a consensus key that differs from the key in %s", d.Operator, r.Keys.Source)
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
	return a.effect(ctx, r.Keys, r.Origin, func(d *Data, record chain.Record, _ bool) (Effect, string, error) {
		d.Amount = record.Tokens + a.Denom
		if record.Tokens == "0" || record.Status == chain.Unstaked || record.Status == chain.Unstaking {
			return nil, fmt.Sprintf("validator %s has no stake", d.Operator), nil
		}
		return a.Config.Unstake, "unstaked " + d.Operator, nil
	}, true)
}

// Unjail implements chain.Adapter.
func (a *Adapter) Unjail(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	return a.effect(ctx, r.Keys, r.Origin, func(d *Data, record chain.Record, _ bool) (Effect, string, error) {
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

// effect reads the record, and sees the transaction that decide asks for into a
// block. With send false it stops before the first broadcast.
func (a *Adapter) effect(ctx context.Context, k keys.Validator, origin chain.Origin, decide decision, send bool) (receipt chain.Receipt, err error) {
	// Another chain, or nobody there, is told before the key is touched.
	if err := a.Ask(ctx, func(chain.Endpoint, chain.Node) error { return nil }); err != nil {
		return receipt, err
	}
	err = a.withKey(ctx, k, func(d Data, id chain.Identity) error {
		d.Memo = origin.Memo()
		for try := 1; ; try++ {
			receipt, err = a.once(ctx, d, id, k.Operator, origin, decide, send)
			if !errors.Is(err, errSequence) || try == maxSequences {
				return err
			}
			// What came first must be in a block before the next number is right.
			if err := chain.AwaitBlock(ctx, a, 1, nil); err != nil {
				return err
			}
		}
	})
	return receipt, err
}

func (a *Adapter) once(ctx context.Context, d Data, id chain.Identity, secret keys.Secret, origin chain.Origin, decide decision, send bool) (chain.Receipt, error) {
	tx, err := a.sign(ctx, d, id, secret, decide, a.TimeoutBlocks)
	// On a fast chain, a slow tool uses up the transaction's validity. Nothing has been sent yet.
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

// sign reads the record, and signs the transaction that decide asks for.
func (a *Adapter) sign(ctx context.Context, d Data, id chain.Identity, secret keys.Secret, decide decision, validBlocks int64) (tx signedTx, err error) {
	err = a.Ask(ctx, func(e chain.Endpoint, n chain.Node) error {
		record, known, err := a.record(ctx, e, n, id)
		if err != nil {
			return err
		}
		d.Node, d.Tokens, d.Height, d.TimeoutHeight = string(e), record.Tokens, n.Height, n.Height+validBlocks
		calls, detail, err := decide(&d, record, known)
		if tx.detail = detail; err != nil || calls == nil {
			return err
		}
		tx.expires = slices.ContainsFunc(calls, setsTimeout)
		for i := range calls {
			if _, err := a.call(ctx, &calls[i], d, secret); err != nil {
				return a.refusal(err)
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
		if now, err := a.Node(ctx, e); err == nil { // another node can still receive the transaction
			tx.blocksSpent = now.Height - n.Height
		}
		return nil
	})
	return tx, err
}

// refusal gives what a tool said about a transaction its meaning.
func (a *Adapter) refusal(err error) error {
	if a.sequence.MatchString(err.Error()) {
		return fault.New(fault.Chain, "%w: %w", errSequence, err)
	}
	return err
}

// deliver sees the signed transaction into a block.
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
			no, err := refused(r)
			if no == "" || a.alreadySent.MatchString(no) {
				return true, err
			}
			return false, a.refusal(fault.New(fault.Chain, "a node rejected the transaction: %s", no))
		},
	}, origin)
}

// finder returns the Find of a transaction's chain.Delivery.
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
		no, err := refused(r)
		switch {
		case err != nil:
			return nil, err
		case no != "":
			err = a.refusal(fault.New(fault.Chain, "transaction %s failed in block %d: %s", d.Hash, height, no))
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

// refused returns what the chain says of a transaction that it doesn't take, "" if it does.
func refused(r answer) (string, error) {
	code, err := r.number("code", false)
	if err != nil || code == 0 {
		return "", err
	}
	log, _ := r.one("log")
	return fmt.Sprintf("code %d: %s", code, clip(log)), nil
}
