package chainmodel

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	powerReduction = 1_000_000
	// txBlocks is the number of blocks for which a transaction is offered.
	txBlocks = 30
)

// Transport carries a query to a node. An error means that there is no answer.
type Transport func(context.Context, chain.Endpoint, Query) (Answer, error)

// Adapter is the chain.Adapter of the model. It sends transactions through chain.Deliver, as the
// product's adapters do.
type Adapter struct {
	ID        string
	Nodes     []chain.Endpoint
	Followers []chain.Endpoint // as for comet.WithNonValidatorNodes
	Transport Transport
	// Poll is the pause between two queries while a transaction is pending.
	Poll time.Duration
	// BlindPlans fails the preflight of a plan, which has no origin.
	BlindPlans bool
	// Delegations returns what other accounts have delegated to an operator's validator. They add no voting power.
	Delegations func(operator string) string

	steering
}

var (
	_ chain.Adapter             = (*Adapter)(nil)
	_ chain.UpgradePlanReporter = (*Adapter)(nil)
	_ chain.KeyRotator          = (*Adapter)(nil)
	_ chain.DowntimeLimiter     = (*Adapter)(nil)
	_ chain.PhaseReporter       = (*Adapter)(nil)
	_ chain.DelegationReporter  = (*Adapter)(nil)
)

// Delegated implements chain.DelegationReporter. It queries no node.
func (a *Adapter) Delegated(_ context.Context, id chain.Identity) (string, error) {
	if a.Delegations == nil {
		return "", nil
	}
	return a.Delegations(id.Operator), nil
}

func (a *Adapter) query(ctx context.Context, e chain.Endpoint, q Query) (Answer, error) {
	r, err := a.Transport(ctx, e, q)
	switch {
	case err != nil && ctx.Err() != nil:
		return r, fmt.Errorf("query %s: %w", string(e), context.Cause(ctx))
	case err != nil:
		return r, fault.New(fault.Transient, "query %s: %w", string(e), err)
	case r.Node.ChainID != a.ID:
		return r, fault.New(fault.Config, "%s is on chain %s, not on %s", e, r.Node.ChainID, a.ID)
	case r.Missing && q.From < r.Node.Earliest:
		return r, fault.New(fault.Chain, "query %s: %w", e, chain.PrunedError{Lowest: r.Node.Earliest})
	case r.Missing:
		return r, fault.New(fault.Transient, "%s is at height %d", e, r.Node.Height)
	}
	return r, nil
}

// queryAny asks the first node that has caught up.
func (a *Adapter) queryAny(ctx context.Context, q Query) (r Answer, err error) {
	err = a.TryNodes(ctx, func(e chain.Endpoint, _ chain.Node) (err error) {
		r, err = a.query(ctx, e, q)
		return err
	})
	return r, err
}

// ChainID implements chain.Nodes.
func (a *Adapter) ChainID() string { return a.ID }

// Endpoints implements chain.Nodes.
func (a *Adapter) Endpoints() []chain.Endpoint { return a.Nodes }

// TryNodes implements chain.Nodes.
func (a *Adapter) TryNodes(ctx context.Context, f func(chain.Endpoint, chain.Node) error) error {
	return chain.TryNodes(ctx, steered{a}, f)
}

// WaitTimings implements chain.Nodes.
func (a *Adapter) WaitTimings() (poll, haltAfter time.Duration) { return a.Poll, 30 * time.Second }

// Node implements chain.Observer.
func (a *Adapter) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	r, err := a.query(ctx, e, Query{Method: methodStatus})
	return r.Node, err
}

// Set implements chain.Observer.
func (a *Adapter) Set(ctx context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	r, err := a.query(ctx, e, Query{Method: methodSet, From: height})
	return r.Set, err
}

// Commits implements chain.Observer.
func (a *Adapter) Commits(ctx context.Context, e chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	r, err := a.query(ctx, e, Query{Method: methodCommits, From: from, To: to})
	return r.Commits, err
}

// Phase implements chain.PhaseReporter. The model has no pause between blocks.
func (a *Adapter) Phase(ctx context.Context, e chain.Endpoint) (chain.ConsensusPhase, error) {
	_, err := a.Node(ctx, e)
	return chain.PhaseDeciding, err
}

// Check implements chain.Adapter. The model has no options.
func (a *Adapter) Check(ctx context.Context, _ []chain.Identity) error {
	_, err := a.queryAny(ctx, Query{Method: methodStatus})
	return err
}

// Operator returns the address of an operator key.
func Operator(key []byte) string { return fmt.Sprintf("valoper%.6x", sha256.Sum256(key)) }

// Identity implements chain.Adapter.
func (a *Adapter) Identity(k keys.Validator) (chain.Identity, error) {
	operator := operatorOf(k)
	return chain.Identity{Operator: operator, Account: operator, Address: keys.Address(k.Consensus), PubKey: k.Consensus}, nil
}

// Power implements chain.Adapter.
func (a *Adapter) Power(amount string) (int64, error) {
	if amount == "" { // only a network without x/staking has no spec.stake
		return 0, nil
	}
	tokens, err := strconv.ParseInt(strings.TrimSuffix(amount, "stake"), 10, 64)
	if err != nil {
		return 0, fault.New(fault.Config, "parse amount: %w", err)
	}
	return tokens / powerReduction, nil
}

// Record implements chain.Adapter.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (chain.StakingRecord, error) {
	r, err := a.queryAny(ctx, Query{Method: methodRecord, Tx: Tx{Operator: id.Operator, Key: id.Address}})
	r.Record.Foreign = r.Record.Address != "" && r.Record.Address != id.Address
	return r.Record, err
}

// MissableBlocks implements chain.DowntimeLimiter.
func (a *Adapter) MissableBlocks(ctx context.Context, id chain.Identity) (int64, error) {
	r, err := a.queryAny(ctx, Query{Method: MethodMayMiss, Tx: Tx{Operator: id.Operator}})
	return r.MayMiss, err
}

// PlannedUpgrade implements chain.UpgradePlanReporter.
func (a *Adapter) PlannedUpgrade(ctx context.Context) (chain.Upgrade, error) {
	r, err := a.queryAny(ctx, Query{Method: methodPlan})
	return r.Plan, err
}

// PlannedUpgradeAt implements chain.UpgradePlanReporter.
func (a *Adapter) PlannedUpgradeAt(ctx context.Context, e chain.Endpoint) (chain.Upgrade, error) {
	r, err := a.query(ctx, e, Query{Method: methodPlan})
	return r.Plan, err
}

// ProposedUpgradesAt implements chain.ProposalReporter.
func (a *Adapter) ProposedUpgradesAt(ctx context.Context, e chain.Endpoint) ([]chain.Proposal, error) {
	r, err := a.query(ctx, e, Query{Method: MethodProposals})
	return r.Proposals, err
}

// AppliedUpgrade implements chain.UpgradeHistory.
func (a *Adapter) AppliedUpgrade(ctx context.Context, e chain.Endpoint, name string) (int64, error) {
	r, err := a.query(ctx, e, Query{Method: methodApplied})
	for _, u := range r.Applied {
		if u.Name == name {
			return u.Height, err
		}
	}
	return 0, err
}

func newTx(m Message, k keys.Validator) Tx {
	return Tx{Message: m, Operator: operatorOf(k), Key: keys.Address(k.Consensus)}
}

// Preflight implements chain.Adapter.
func (a *Adapter) Preflight(ctx context.Context, r chain.StakeRequest) error {
	if a.BlindPlans && r.Origin.Run == "" {
		return fault.New(fault.Transient, "no node answers the simulation")
	}
	tx := newTx(Stake, r.Keys)
	tx.Power, _ = a.Power(r.Amount) // Stake reports an invalid amount
	answer, err := a.simulate(ctx, tx)
	if err != nil {
		return err
	}
	return refuseFullSet(tx, answer.Loser, r.Displace)
}

// PreflightRotate implements chain.KeyRotator.
func (a *Adapter) PreflightRotate(ctx context.Context, r chain.OperatorRequest) error {
	_, err := a.simulate(ctx, newTx(Rotate, r.Keys))
	return err
}

// Stake implements chain.Adapter.
func (a *Adapter) Stake(ctx context.Context, r chain.StakeRequest) (_ chain.Receipt, err error) {
	tx := newTx(Stake, r.Keys)
	if tx.Power, err = a.Power(r.Amount); err != nil {
		return chain.Receipt{}, err
	}
	return a.send(ctx, tx, r.Keys, r.Origin, r.Displace)
}

// Unstake implements chain.Adapter.
func (a *Adapter) Unstake(ctx context.Context, r chain.OperatorRequest) (chain.Receipt, error) {
	return a.send(ctx, newTx(Unstake, r.Keys), r.Keys, r.Origin, nil)
}

// Unjail implements chain.Adapter.
func (a *Adapter) Unjail(ctx context.Context, r chain.OperatorRequest) (chain.Receipt, error) {
	return a.send(ctx, newTx(Unjail, r.Keys), r.Keys, r.Origin, r.Displace)
}

// Rotate implements chain.KeyRotator.
func (a *Adapter) Rotate(ctx context.Context, r chain.OperatorRequest) (chain.Receipt, error) {
	return a.send(ctx, newTx(Rotate, r.Keys), r.Keys, r.Origin, nil)
}

// simulate checks a transaction against the state. It waits for the end of a jail time.
func (a *Adapter) simulate(ctx context.Context, tx Tx) (Answer, error) {
	for {
		r, err := a.queryAny(ctx, Query{Method: methodCheck, Tx: tx})
		switch {
		case err == nil && r.Record.Stakeless:
			return r, chain.StakelessChainError(string(tx.Message))
		case err != nil || r.Done || r.Refusal == "":
			return r, err
		case !r.Early:
			return r, fault.New(fault.Refused, "%s %s: %s", tx.Message, tx.Operator, r.Refusal).WithAdvice("%s", remedy.FixNode.WithText("fix the cause"))
		}
		if err := chain.AwaitBlock(ctx, a, 1, nil); err != nil {
			return r, err
		}
	}
}

func (a *Adapter) send(ctx context.Context, tx Tx, k keys.Validator, origin chain.Origin, displace chain.DisplacementCheck) (chain.Receipt, error) {
	before, err := a.simulate(ctx, tx)
	if err != nil || before.Done {
		return chain.Receipt{Detail: before.Refusal}, err
	}
	if err := refuseFullSet(tx, before.Loser, displace); err != nil {
		return chain.Receipt{}, err
	}
	if err := authorize(tx, k, before.Sequence, origin); err != nil {
		return chain.Receipt{}, err
	}
	// The sequence makes two concurrent requests for the same change one transaction.
	tx.Hash = fmt.Sprintf("%.8X", sha256.Sum256(fmt.Append(nil, tx, before.Sequence)))
	until := before.Node.Height + txBlocks
	tx.Sequence, tx.Displaces = before.Sequence, before.Loser
	if origin.Offline == nil {
		tx.Timeout = until
	}
	receipt, err := chain.Deliver(ctx, a, chain.Delivery{
		InFlightTx: chain.InFlightTx{Hash: tx.Hash, Account: tx.Operator, Sequence: uint64(tx.Sequence), From: before.Node.Height, Until: until, Expires: tx.Timeout > 0},
		Broadcast: func(e chain.Endpoint) (bool, error) {
			r, err := a.query(ctx, e, Query{Method: MethodBroadcast, Tx: tx})
			if r.Loser != "" {
				return false, refuseFullSet(Tx{}, r.Loser, nil)
			}
			return true, err
		},
		Find: func(e chain.Endpoint, _ int64) (*chain.TxResult, error) {
			r, err := a.query(ctx, e, Query{Method: methodResult, Tx: tx})
			if err != nil || r.Result.Height == 0 {
				return nil, err
			}
			fate := &chain.TxResult{Height: r.Result.Height}
			if r.Result.Failure != "" {
				fate.Err = fault.New(fault.Chain, "transaction %s failed: %s", tx.Hash, r.Result.Failure)
			}
			return fate, nil
		},
	}, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt.Effective, receipt.Detail = receipt.Height+2, string(tx.Message)+" "+tx.Operator
	return receipt, nil
}

// Outcome implements chain.Adapter.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlightTx) (o chain.TxOutcome, err error) {
	err = a.TryNodes(ctx, func(e chain.Endpoint, _ chain.Node) error {
		// The record has the height of the state, and is read first so that the others are not older.
		var answers []Answer
		for _, method := range []Method{methodRecord, methodResult, methodCheck} {
			r, err := a.query(ctx, e, Query{Method: method, Tx: Tx{Hash: tx.Hash, Operator: tx.Account}})
			if err != nil {
				return err
			}
			answers = append(answers, r)
		}
		o = (chain.TxOutcome{State: chain.TxPending, Height: answers[0].Record.Height})
		switch {
		case answers[1].Result.Height > 0:
			o.State = chain.TxIncluded
		case uint64(answers[2].Sequence) > tx.Sequence:
			o.State = chain.TxSequenceUsed
		case tx.Expires && o.Height >= tx.Until:
			o.State = chain.TxExpired
		}
		return nil
	})
	return o, err
}
