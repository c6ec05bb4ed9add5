package upgrade

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// voter is a validator that can vote.
type voter struct {
	keys  keys.Validator // with the operator key
	power int64
	// recorded is true once the chain has its vote. Until then, failure is the error of its last attempt.
	recorded bool
	failure  error
}

// sendVotes sends the missing votes concurrently, because the voting period may be only a few blocks. The session
// must hold the lock.
func (b *ballot) sendVotes(ctx context.Context) error {
	return b.s.Transact(ctx, v1alpha1.TxVote, func(origin chain.Origin) error {
		var all sync.WaitGroup
		missing := b.missingVoters()
		receipts := make([]chain.Receipt, len(missing))
		for i, v := range missing {
			all.Go(func() {
				receipts[i], v.failure = b.adapter.Vote(ctx, chain.VoteRequest{Keys: v.keys, Proposal: b.id, Origin: origin})
				v.recorded = v.failure == nil
			})
		}
		all.Wait()
		return b.reportVotes(missing, receipts)
	})
}

func (b *ballot) reportVotes(voters []*voter, receipts []chain.Receipt) error {
	sent := 0
	for i, v := range voters {
		title := b.s.Order.Title(v.keys.Ordinal)
		switch {
		// Continue after these errors. The other votes or a retry may pass the proposal, and the run must then
		// deploy the upgrade.
		case fault.Is(v.failure, fault.Chain), fault.Is(v.failure, fault.TimedOut):
			b.s.Log.Warn("the vote of "+title+" has failed", "error", v.failure)
		case v.failure != nil:
			return fault.Wrap(v.failure, "%s cannot vote for proposal %d", title, b.id)
		case receipts[i].Sent:
			sent++
		}
	}
	if sent > 0 {
		b.s.Log.Info(fmt.Sprintf("%s voted yes on proposal %d", plan.Count(sent, "validator"), b.id))
	}
	return nil
}

func (b *ballot) missingVoters() []*voter {
	return slices.DeleteFunc(slices.Clone(b.voters), func(v *voter) bool { return v.recorded })
}

// lacksVotes reports whether the recorded votes are too few to pass the proposal alone.
func (b *ballot) lacksVotes() bool {
	power := b.power
	for _, v := range b.missingVoters() {
		power -= v.power
	}
	return !b.rules.PassesAlone(power, b.totalPower)
}

// repeatVotes sends the missing votes again if the proposal needs them. A vote that fails in its block costs
// a fee, so the pause between the attempts doubles, up to a tenth of the voting period.
func (b *ballot) repeatVotes(ctx context.Context) error {
	if !b.lacksVotes() || b.s.Now().Before(b.repeatAt) {
		return nil
	}
	err := b.s.WithLock(ctx, 0, b.sendVotes)
	if fault.Is(err, fault.LockBusy) {
		b.s.Log.Warn("cannot repeat the missing votes yet", "error", err)
		return nil
	}
	b.repeatPause = min(max(2*b.repeatPause, time.Second), b.rules.Period/10)
	b.repeatAt = b.s.Now().Add(b.repeatPause)
	return err
}

// describeMissingVotes names the validators whose votes the chain lacks.
func (b *ballot) describeMissingVotes() string {
	var names []string
	for _, v := range b.missingVoters() {
		names = append(names, b.s.Order.Title(v.keys.Ordinal))
	}
	return "the chain did not record the vote of " + fault.Names(names)
}
