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

// This file sends the yes votes of the network's validators on an upgrade proposal, and repeats votes that have failed.

// voter is a validator that can vote.
type voter struct {
	keys  keys.Validator // with the operator key
	power int64
	// hasVoted is true once the chain has recorded the vote. Until then, failure is the error of the last attempt.
	recorded bool
	failure  error
}

// sendVotes sends the missing votes concurrently, because the voting period may be only a few blocks. The session
// must hold the lock.
func (vote *ballot) sendVotes(ctx context.Context) error {
	return vote.s.Transact(ctx, v1alpha1.TxVote, func(origin chain.Origin) error {
		var senders sync.WaitGroup
		missing := vote.missingVoters()
		receipts := make([]chain.Receipt, len(missing))
		for i, v := range missing {
			senders.Go(func() {
				receipts[i], v.failure = vote.adapter.Vote(ctx, chain.VoteRequest{Keys: v.keys, Proposal: vote.id, Origin: origin})
				v.recorded = v.failure == nil
			})
		}
		senders.Wait()
		return vote.reportVotes(missing, receipts)
	})
}

func (vote *ballot) reportVotes(voters []*voter, receipts []chain.Receipt) error {
	sent := 0
	for i, v := range voters {
		title := vote.s.Order.Title(v.keys.Ordinal)
		switch {
		// These errors affect only one vote, so the run continues. The other votes or a retry may still pass the
		// proposal, and the run must then be alive to deploy the upgrade.
		case fault.Is(v.failure, fault.Chain), fault.Is(v.failure, fault.TimedOut):
			vote.s.Log.Warn("the vote of "+title+" has failed", "error", v.failure)
		case v.failure != nil:
			return fault.Wrap(v.failure, "%s cannot vote for proposal %d", title, vote.id)
		case receipts[i].Sent:
			sent++
		}
	}
	if sent > 0 {
		vote.s.Log.Info(fmt.Sprintf("%s voted yes on proposal %d", plan.Count(sent, "validator"), vote.id))
	}
	return nil
}

func (vote *ballot) missingVoters() []*voter {
	return slices.DeleteFunc(slices.Clone(vote.voters), func(v *voter) bool { return v.recorded })
}

// lacksVotes reports whether the recorded votes are too few to pass the proposal alone.
func (vote *ballot) lacksVotes() bool {
	power := vote.power
	for _, v := range vote.missingVoters() {
		power -= v.power
	}
	return !vote.rules.PassesAlone(power, vote.totalPower)
}

// repeatVotes sends the missing votes again if the proposal needs them. A vote that fails in its block costs
// a fee, so the pause between the attempts doubles, up to a tenth of the voting period.
func (vote *ballot) repeatVotes(ctx context.Context) error {
	if !vote.lacksVotes() || vote.s.Now().Before(vote.repeatAt) {
		return nil
	}
	const noLockWait = 0
	err := vote.s.WithLock(ctx, noLockWait, vote.sendVotes)
	if fault.Is(err, fault.LockBusy) {
		vote.s.Log.Warn("cannot repeat the missing votes yet", "error", err)
		return nil
	}
	vote.repeatPause = min(max(2*vote.repeatPause, time.Second), vote.rules.Period/10)
	vote.repeatAt = vote.s.Now().Add(vote.repeatPause)
	return err
}

// describeMissingVotes names the validators whose votes the chain lacks.
func (vote *ballot) describeMissingVotes() string {
	var names []string
	for _, v := range vote.missingVoters() {
		names = append(names, vote.s.Order.Title(v.keys.Ordinal))
	}
	return "the chain did not record the vote of " + fault.Names(names)
}
