// Package stake turns running full nodes into validators.
//
// The step stakes only the desired validators of this network, and only after their nodes have
// synced. It stakes in batches small enough that the voting power already signing keeps a
// quorum, and verifies that each batch signs before it starts the next. A staked validator gets
// no second transaction. If one validator cannot be staked, the others are still completed and
// recorded. While earlier validators join, the step waits for nodes that are still starting, as
// wait-ready does. In a full active set, a validator displaces an external validator with less
// power, but never a validator of this network. With spec.keys.offline, the step handles one
// validator at a time, and exits with code 8 when it has prepared a transaction.
//
// It does not verify the last batch; verify-consensus does.
package stake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
	JoinTimeout   step.Limit `split_words:"true" default:"20 blocks, at least 2m" desc:"how long to wait for a staked batch to join the consensus set and sign before the next batch"`
	SettleTimeout step.Limit `split_words:"true" default:"5 blocks, at least 30s" desc:"how long to wait for enough signing voting power before refusing to stake"`
}

// Step is stake.
var Step = step.New("stake", "stake running full nodes as validators", stake, step.UnderLock("nothing is staked"))

func stake(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	power, err := s.Adapter.Power(s.Network.Spec.Stake.Amount)
	if err != nil {
		return step.Result{}, err
	}
	q := queue{
		network: s.Network, wanted: s.Wanted, power: power, failed: map[int]error{},
		survivalCheck: survivalCheck{operation: string(s.Common.Operation)},
	}
	pick := func(c *census.Census) (staking.Pick, error) {
		if !q.survivalCheck.checked && plan.NeedsZones(s.Network, 1) {
			s.ReadZones(ctx, c)
		}
		return q.pick(c)
	}
	staked, sent := 0, 0
	join := staking.Move{
		Reason: "Staked", Done: "staked", Note: staking.NoteJoined,
		Send: func(ctx context.Context, x *staking.Sender, v census.Validator, k keys.Validator) (chain.Receipt, error) {
			return send(ctx, s, x, v, k, q.displace)
		},
	}
	for {
		batch, err := staking.NextBatch(ctx, s, c.JoinTimeout, c.SettleTimeout, pick)
		switch {
		case err != nil:
		case len(batch) > 0:
			var txs int
			txs, err = q.send(ctx, s, batch, join)
			staked, sent = staked+len(batch), sent+txs
		case len(q.starting) > 0:
			err = q.await(ctx, s, c.Patience)
		default:
			return result(staked, sent), q.failures()
		}
		if err != nil {
			return step.Result{}, errors.Join(q.failures(), err)
		}
	}
}

func result(staked, sent int) step.Result {
	msg := fmt.Sprintf("%s staked with %s", plan.Count(staked, "validator"), plan.Count(sent, "transaction"))
	if staked == 0 {
		msg = "every validator is already staked; no transaction sent"
	}
	return step.Result{Message: msg, Outputs: map[string]string{"transactions": strconv.Itoa(sent)}}
}

// joinBlocks is how many blocks a batch takes to join the set and sign. Waiting longer than that to fill a batch
// costs more than sending another batch.
const joinBlocks = 4

// queue holds the validators to be staked, and forms batches as their nodes become synced.
type queue struct {
	network       *v1alpha1.ValidatorNetwork
	wanted        roster.Ordinals
	power         int64 // of one stake
	survivalCheck survivalCheck

	failed   map[int]error  // why validators were skipped, by ordinal
	synced   []int          // ordinals whose nodes have synced once; a batch waits if one falls behind again
	starting []int          // ordinals whose nodes had not synced at the last pick
	displace chain.Displace // which validators the last picked batch may push out of a full active set
	since    int64          // height since which a partial batch has been ready; 0 if none is
}

// failures returns why validators were skipped.
func (q *queue) failures() error {
	if q.survivalCheck.refusal == nil {
		return fault.ByOrdinal(q.failed)
	}
	return errors.Join(q.survivalCheck.refusal, fault.ByOrdinal(q.failed))
}

// await waits until at least one more node has synced.
func (q *queue) await(ctx context.Context, s *step.Session, p readiness.Patience) error {
	late, err := membership.Await(ctx, s, p, q.starting)
	q.markSynced(late)
	return err
}

// markSynced moves the starting validators to q.synced, except those in late.
func (q *queue) markSynced(late []int) {
	for _, o := range q.starting {
		if !slices.Contains(late, o) {
			q.synced = append(q.synced, o)
		}
	}
}

// skip records a validator as skipped if err shows that no transaction was sent, and reports whether it did.
func (q *queue) skip(ordinal int, err error) bool {
	if !errors.As(err, new(unsentError)) {
		return false
	}
	q.failed[ordinal] = err
	return true
}

// send sends a batch's transactions. A validator that cannot be staked is skipped, and the others continue.
func (q *queue) send(ctx context.Context, s *step.Session, batch []census.Validator, m staking.Move) (sent int, err error) {
	sent, failed, err := staking.SendBatch(ctx, s, batch, m)
	for o, why := range failed {
		if q.skip(o, why) {
			s.Log.Warn("skipping a validator that cannot be staked", "validator", s.ID(o), "error", why, step.Returned)
			delete(failed, o)
		}
	}
	return sent, errors.Join(fault.ByOrdinal(failed), err)
}

// unsentError is a reason why a validator cannot be staked that was found before any transaction was sent.
type unsentError struct{ error }

func (u unsentError) Unwrap() error { return u.error }

// pick returns the validators to stake next, and how many of them fit in one batch. c is the current snapshot of the
// pods and the chain.
func (q *queue) pick(c *census.Census) (staking.Pick, error) {
	q.starting = nil
	var ready, behind, starting []census.Validator
	var late []string
	waits := slices.Concat(unproven(c), q.checkSurvival(c))
	joining, err := q.admitted(c)
	if err != nil {
		return staking.Pick{}, err
	}
	for _, v := range staking.OneIfOffline(q.network, joining) {
		switch ok, why := c.Synced(&v); {
		case ok:
			ready = append(ready, v)
		case slices.Contains(q.synced, v.Ordinal):
			behind = append(behind, v)
			waits = append(waits, fmt.Sprintf("%s to catch up: the node %s", c.Title(v.Ordinal), why))
		default:
			starting = append(starting, v)
			q.starting = append(q.starting, v.Ordinal)
			late = append(late, fmt.Sprintf("%s to be staked with the others: the node %s", c.Title(v.Ordinal), why))
		}
	}
	for _, v := range plan.Settling(c) {
		// An unbonding validator still signs, but leaves the set within two blocks and must then be staked again.
		if q.wanted.Has(v.Ordinal) && v.Record.Status == chain.Unstaking && !control.Disabled("stake-after-leaving") {
			return staking.Pick{Left: []census.Validator{v}, WaitFor: fault.Several(waits)}, nil
		}
	}
	left := slices.Concat(ready, behind)
	if len(left) == 0 {
		return staking.Pick{}, nil
	}
	var powers []int64
	for _, v := range slices.Concat(left, starting) {
		powers = append(powers, plan.JoinPower(v, q.power))
	}
	full := c.Power.StakeBatch(powers)
	switch {
	case len(waits) > 0:
		q.since = 0
	case len(ready) < full:
		if q.since == 0 {
			q.since = c.Height
		}
		if c.Height < q.since+joinBlocks {
			waits = late
		}
	}
	p := staking.Pick{Left: left, May: min(full, len(ready)), WaitFor: fault.Several(waits)}
	var batch int64
	for _, power := range powers[:p.May] {
		batch += power
	}
	q.displace = plan.Displacing(c, batch)
	if full == 0 {
		p.Refusal = plan.RefuseStake(c.Power, powers[0], left[0].Ordinal, c)
	}
	return p, nil
}

// admitted returns the validators that have yet to join the set, and are allowed to.
func (q *queue) admitted(c *census.Census) (joining []census.Validator, _ error) {
	for _, v := range plan.Joining(c, q.wanted) {
		if _, err := plan.Admit(q.network, v); err != nil {
			return nil, err
		}
		if err := plan.RefuseFailedPod(q.network, c, v); err != nil {
			q.failed[v.Ordinal] = err
		}
		if q.failed[v.Ordinal] == nil && !q.survivalCheck.barred.Has(v.Ordinal) {
			joining = append(joining, v)
		}
	}
	return joining, nil
}

// unproven describes what the next batch must wait for: validators whose change has not taken effect, and validators
// that have joined but not signed yet.
func unproven(c *census.Census) []string {
	names := staking.Moving(c)
	if c.Next {
		return names // an idle chain has no block yet that they could sign
	}
	for _, v := range c.Validators {
		runsInSet := v.Member != nil && v.Pod != nil
		if runsInSet && c.Joined(v.Identity.Address) && !c.Alive(v.Identity.Address) {
			names = append(names, c.Title(v.Ordinal)+" to sign")
		}
	}
	return names
}

// send stakes or unjails one validator.
func send(
	ctx context.Context, s *step.Session, x *staking.Sender, v census.Validator, k keys.Validator, displace chain.Displace,
) (chain.Receipt, error) {
	if v.Record.Status == chain.Jailed {
		return x.Unjail(ctx, k, displace)
	}
	r := staking.Request(s, v.Ordinal, k, displace)
	return x.Transact(ctx, k, v1alpha1.TxStake, func(origin chain.Origin) (chain.Receipt, error) {
		r.Origin = origin
		if err := s.Adapter.Preflight(ctx, r); err != nil {
			return chain.Receipt{}, unsentError{err}
		}
		return s.Adapter.Stake(ctx, r)
	})
}
