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

const (
	// previewTimeout bounds the check of one transaction.
	previewTimeout = 10 * time.Second
	// maxPreviews is how many transactions are checked at once.
	maxPreviews = 8
)

// errNoKeys means that the keys that a check needs are unreadable.
var errNoKeys = errors.New("its keys cannot be read")

// Preview runs the adapter's checks on the transactions of a plan, without sending them. It returns, by ordinal, the
// errors that will persist. A temporary obstacle, and a check that gets no response, become warnings of the plan.
// sync is how long the run may wait for nodes before its first transaction.
func Preview(ctx context.Context, s *step.Session, c *census.Census, p *plan.Plan, sync time.Duration) (refused map[int]error) {
	if c.Halted() { // no transaction is sent, and the restart of missing pods must not be delayed
		return nil
	}
	txs := plannedTxs(s, c, p)
	results := concurrent.Map(txs, maxPreviews, func(tx plannedTx) error { return tx.check(ctx, s, c) })
	horizon := sync + time.Duration(len(p.Batches)*plan.BatchBlocks)*c.Interval
	refused = map[int]error{}
	for i, err := range results {
		tx, title := txs[i], c.Title(txs[i].ordinal)
		var temporary *chain.Temporary
		switch {
		case err == nil:
		case errors.As(err, &temporary) && temporary.Left <= horizon:
			p.Warnings = append(p.Warnings, remedy.New("the chain would refuse the %s transaction of %s now, but may accept it when it is due: %s", tx.effect, title, step.Advice(err)))
		case isFinal(s, err):
			refused[tx.ordinal] = fault.New(fault.CodeOf(err), "%s: %w", title, err)
		default:
			p.Warnings = append(p.Warnings, remedy.New("the %s transaction of %s could not be checked: %s", tx.effect, title, step.Tolerated(err)))
		}
	}
	return refused
}

// isFinal reports whether the real transaction would fail with the same error as its check.
func isFinal(s *step.Session, err error) bool {
	// The check of an adapter without Previewer may need a binary that only the steps' image has, so its configuration
	// errors are not final.
	_, previews := s.Adapter.(chain.Previewer)
	return fault.Is(err, fault.Refused) || fault.Is(err, fault.Chain) || fault.Is(err, fault.Config) && previews
}

// plannedTx is a transaction of a plan. after holds the voting power of the validators that join before it, by
// operator address.
type plannedTx struct {
	ordinal int
	effect  chain.Effect
	after   map[string]int64
}

// plannedTxs returns the transactions of a plan that the adapter can check, in the order of the run.
func plannedTxs(s *step.Session, c *census.Census, p *plan.Plan) (txs []plannedTx) {
	_, previews := s.Adapter.(chain.Previewer)
	joined := map[string]int64{}
	for _, change := range p.Changes {
		effect := chain.Effect(change.Transaction)
		if roster.IsFurther(change.Ordinal) {
			continue
		}
		supported := effect == chain.Stake || previews && (effect == chain.Unstake || effect == chain.Unjail)
		// The run first waits for the outcome of an earlier run's transaction, and may then need none.
		if supported && network.InFlight(s.Network, change.Ordinal) == nil {
			txs = append(txs, plannedTx{change.Ordinal, effect, maps.Clone(joined)})
		}
		if effect == chain.Stake || effect == chain.Unjail {
			joined[c.Get(change.Ordinal).Identity.Operator] = change.Power
		}
	}
	return txs
}

func (tx plannedTx) check(ctx context.Context, s *step.Session, c *census.Census) error {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	v := c.Get(tx.ordinal)
	previewer, previews := s.Adapter.(chain.Previewer)
	k, err := signerOf(ctx, s, v)
	if err != nil { // a dry run may lack permission to read Secrets
		k = publicKeys(s, v)
		if !previews || len(k.Consensus) == 0 || k.OperatorAddress == "" {
			return errNoKeys
		}
	}
	request := Request(s, tx.ordinal, k, plan.DisplacingExternal(c))
	if !previews {
		return s.Adapter.Preflight(ctx, request)
	}
	return previewer.Preview(ctx, chain.PlannedTx{Effect: tx.effect, StakeRequest: request, After: tx.after})
}

// signerOf returns the keys with which the run will sign a validator's transaction.
func signerOf(ctx context.Context, s *step.Session, v *census.Validator) (keys.Validator, error) {
	ks, err := s.Keys(ctx, []int{v.Ordinal})
	if err != nil {
		return keys.Validator{}, err
	}
	return Signer(ctx, s, withRecordedOperator(ks[v.Ordinal], *v))
}

// publicKeys returns a validator's public key and operator address, from the status or from the observed state.
func publicKeys(s *step.Session, v *census.Validator) keys.Validator {
	k, recorded := s.RecordedKey(v.Ordinal)
	if !recorded {
		k = keys.Validator{Ordinal: v.Ordinal, Consensus: v.Identity.PubKey, OperatorAddress: v.Identity.Operator, Source: census.RosterSource}
	}
	return withRecordedOperator(k, *v)
}
