package staking

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file checks the transactions of a plan against the chain before the operation starts, so that an operation that
// is bound to fail changes nothing.

const (
	// previewTimeout bounds the check of one transaction.
	previewTimeout = 10 * time.Second
	// maxPreviews is how many transactions are checked at once.
	maxPreviews = 8
)

// errNoKeys means that the keys that a check needs are unreadable.
var errNoKeys = errors.New("its keys cannot be read")

// Preview runs the chain adapter's checks on the transactions of a plan, without sending them. It returns, by the
// validator's ordinal, the errors that will persist. Two kinds of errors are only added to the plan's warnings: a
// temporary obstacle that may be gone before the operation ends, and a check that gets no response. syncTimeout is how
// long the operation may wait for nodes to sync before its first transaction.
func Preview(
	ctx context.Context, session *step.Session, snapshot *census.Census, runPlan *plan.Plan, syncTimeout time.Duration,
) (refused map[int]error) {
	// Skip the checks on a halted chain. The operation sends no transaction to such a chain, but it may start missing
	// pods that resume the chain, and the checks would delay that.
	if snapshot.IsHalted() {
		return nil
	}
	txs := plannedTxs(session, snapshot, runPlan)
	results := concurrent.Map(txs, maxPreviews, func(tx plannedTx) error { return tx.check(ctx, session, snapshot) })
	maxRunDuration := syncTimeout + time.Duration(len(runPlan.Batches)*plan.BatchBlocks)*snapshot.BlockInterval
	refused = map[int]error{}
	for i, err := range results {
		tx, displayName := txs[i], snapshot.DisplayName(txs[i].ordinal)
		var temporary *chain.TemporaryError
		switch {
		case err == nil:
		case errors.As(err, &temporary) && temporary.Remaining <= maxRunDuration:
			runPlan.Warnings = append(runPlan.Warnings, remedy.New(
				"the chain would refuse the %s transaction of %s now, but may accept it when it is due: %s", tx.kind, displayName, step.ErrorAdvice(err)))
		case isPermanentError(session, err):
			refused[tx.ordinal] = fault.New(fault.CodeOf(err), "%s: %w", displayName, err)
		default:
			runPlan.Warnings = append(runPlan.Warnings,
				remedy.New("the %s transaction of %s could not be checked: %s", tx.kind, displayName, step.ToleratedErrorAdvice(err)))
		}
	}
	return refused
}

// isPermanentError reports whether the real transaction would fail with the same error as its check.
func isPermanentError(session *step.Session, err error) bool {
	// An adapter that is not a Previewer may need an external binary for its check. This step's container image may
	// lack that binary although the step that sends the transaction has it. A configuration error of such an adapter is
	// therefore not final.
	_, canPreview := session.Adapter.(chain.Previewer)
	return fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Chain) || fault.HasCode(err, fault.Config) && canPreview
}

// plannedTx is a transaction of a plan. earlierJoins holds the voting power of the validators that join before this
// transaction, by operator address.
type plannedTx struct {
	ordinal      int
	kind         chain.TxKind
	earlierJoins map[string]int64
}

// plannedTxs returns the transactions of a plan that the adapter can check, in the order in which they will be sent.
func plannedTxs(session *step.Session, snapshot *census.Census, runPlan *plan.Plan) (txs []plannedTx) {
	_, canPreview := session.Adapter.(chain.Previewer)
	joined := map[string]int64{}
	for _, change := range runPlan.Changes {
		txKind := chain.TxKind(change.Action)
		// Only validators send transactions; their redundant nodes and the non-validator nodes do not.
		if roster.IsAuxiliary(change.Ordinal) {
			continue
		}
		supported := txKind == chain.TxStake || canPreview && (txKind == chain.TxUnstake || txKind == chain.TxUnjail)
		// If an earlier operation has left a transaction in flight, this operation first waits for its outcome. It may
		// then need no transaction of its own.
		if supported && network.InFlightTxOf(session.Network, change.Ordinal) == nil {
			txs = append(txs, plannedTx{change.Ordinal, txKind, maps.Clone(joined)})
		}
		if txKind == chain.TxStake || txKind == chain.TxUnjail {
			joined[snapshot.Get(change.Ordinal).Identity.Operator] = change.Power
		}
	}
	return txs
}

func (tx plannedTx) check(ctx context.Context, session *step.Session, snapshot *census.Census) error {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	validator := snapshot.Get(tx.ordinal)
	previewer, canPreview := session.Adapter.(chain.Previewer)
	validatorKeys, err := signingKeysOf(ctx, session, validator)
	if err != nil { // a dry run may lack permission to read Secrets
		validatorKeys = publicKeys(session, validator)
		if !canPreview || len(validatorKeys.Consensus) == 0 || validatorKeys.OperatorAddress == "" {
			return errNoKeys
		}
	}
	request := NewStakeRequest(session, tx.ordinal, validatorKeys, plan.ExternalOnlyDisplacementCheck(snapshot))
	if !canPreview {
		return session.Adapter.Preflight(ctx, request)
	}
	return previewer.Preview(ctx, chain.PlannedTx{Kind: tx.kind, StakeRequest: request, EarlierJoins: tx.earlierJoins})
}

// signingKeysOf returns the keys with which the run will sign a validator's transaction.
func signingKeysOf(ctx context.Context, session *step.Session, validator *census.Validator) (keys.Validator, error) {
	keysByOrdinal, err := session.ReadKeys(ctx, []int{validator.Ordinal})
	if err != nil {
		return keys.Validator{}, err
	}
	return SigningKeys(ctx, session, withRecordedOperator(keysByOrdinal[validator.Ordinal], *validator))
}

// publicKeys returns a validator's public key and operator address, from the status or from the observed state.
func publicKeys(session *step.Session, validator *census.Validator) keys.Validator {
	validatorKeys, recorded := session.RecordedKey(validator.Ordinal)
	if !recorded {
		validatorKeys = keys.Validator{Ordinal: validator.Ordinal, Consensus: validator.Identity.PubKey,
			OperatorAddress: validator.Identity.Operator, Source: census.KeySourceRoster}
	}
	return withRecordedOperator(validatorKeys, *validator)
}
