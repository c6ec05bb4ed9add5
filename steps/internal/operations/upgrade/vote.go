package upgrade

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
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
	hasVoted bool
	failure  error
}

// sendVotes sends the missing votes concurrently, because the voting period may be only a few blocks. The session
// must hold the lock.
func (vote *proposalVote) sendVotes(ctx context.Context) error {
	return vote.session.SendRecordedTransactions(ctx, v1alpha1.TxVote, func(origin chain.Origin) error {
		missing := vote.missingVoters()
		receipts := make([]chain.Receipt, len(missing))
		concurrent.Each(missing, len(missing), func(i int, v *voter) {
			receipts[i], v.failure = vote.adapter.Vote(ctx, chain.VoteRequest{Keys: v.keys, Proposal: vote.proposalID, Origin: origin})
			v.hasVoted = v.failure == nil
		})
		return vote.reportVotes(missing, receipts)
	})
}

func (vote *proposalVote) reportVotes(voters []*voter, receipts []chain.Receipt) error {
	sent := 0
	for i, v := range voters {
		displayName := vote.session.Layout.DisplayName(v.keys.Ordinal)
		switch {
		// These errors affect only one vote, so the run continues. The other votes or a retry may still pass the
		// proposal, and the run must then be alive to deploy the upgrade.
		case fault.HasCode(v.failure, fault.Chain), fault.HasCode(v.failure, fault.TimedOut):
			vote.session.Log.Warn("the vote of "+displayName+" has failed", "error", v.failure)
		case v.failure != nil:
			return fault.Wrap(v.failure, "%s cannot vote for proposal %d", displayName, vote.proposalID)
		case receipts[i].Sent:
			sent++
		}
	}
	if sent > 0 {
		vote.session.Log.Info(fmt.Sprintf("%s voted yes on proposal %d", plan.CountNoun(sent, "validator"), vote.proposalID))
	}
	return nil
}

func (vote *proposalVote) missingVoters() []*voter {
	return slices.DeleteFunc(slices.Clone(vote.voters), func(v *voter) bool { return v.hasVoted })
}

// lacksVotes reports whether the recorded votes are too few to pass the proposal alone.
func (vote *proposalVote) lacksVotes() bool {
	power := vote.voterPower
	for _, v := range vote.missingVoters() {
		power -= v.power
	}
	return !vote.rules.GuaranteesPassage(power, vote.totalPower)
}

// repeatVotes sends the missing votes again if the proposal needs them. A vote that fails in its block costs
// a fee, so the pause between the attempts doubles, up to a tenth of the voting period.
func (vote *proposalVote) repeatVotes(ctx context.Context) error {
	if !vote.lacksVotes() || vote.session.Now().Before(vote.nextRetryAt) {
		return nil
	}
	const noLockWait = 0
	err := vote.session.WithLock(ctx, noLockWait, vote.sendVotes)
	if fault.HasCode(err, fault.LockBusy) {
		vote.session.Log.Warn("cannot repeat the missing votes yet", "error", err)
		return nil
	}
	vote.retryDelay = min(max(2*vote.retryDelay, time.Second), vote.rules.Period/10)
	vote.nextRetryAt = vote.session.Now().Add(vote.retryDelay)
	return err
}

// describeMissingVotes names the validators whose votes the chain lacks.
func (vote *proposalVote) describeMissingVotes() string {
	var names []string
	for _, v := range vote.missingVoters() {
		names = append(names, vote.session.Layout.DisplayName(v.keys.Ordinal))
	}
	return "the chain did not record the vote of " + fault.JoinNames(names)
}
