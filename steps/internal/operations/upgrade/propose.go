package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// Propose submits a governance proposal for the upgrade that target.Propose names, votes for it, and waits until it
// passes. It does nothing if target.Propose is empty. It holds the network's lock while it sends the transactions, but
// not for the voting period, which may take days.
func Propose(ctx context.Context, session *step.Session, target Target, lockWait time.Duration) error {
	if target.Propose == "" {
		return nil
	}
	err := proposeAndAwaitResult(ctx, session, target, lockWait)
	if errors.Is(err, errNotPassed) {
		removeOwnEntry(ctx, session, target.Propose)
	}
	return err
}

// removeOwnEntry removes an entry of spec.upgrades that Rollcall has added, and keeps an entry that a user has written.
// An earlier attempt of the run may have added the entry, in another process. So the author is taken from the
// ValidatorNetwork's metadata.managedFields.
func removeOwnEntry(ctx context.Context, session *step.Session, name string) {
	if fieldmanager.UserOwnsListItem(session.Network.ManagedFields, name, "spec", "upgrades") {
		return
	}
	if err := session.Store.RemoveUpgradeEntry(ctx, name); err != nil {
		session.Log.Warn("cannot remove the upgrade from spec.upgrades", "error", err)
	}
}

func proposeAndAwaitResult(ctx context.Context, session *step.Session, target Target, lockWait time.Duration) error {
	vote, err := awaitProposalVote(ctx, session, target, 0)
	if err != nil {
		releaseAbandonedLock(ctx, session)
		return err
	}
	if vote.plan == nil {
		return nil
	}
	if vote.proposalID == 0 { // check the image first: once the proposal has passed, only another vote can cancel the plan
		if err := vote.pullImage(ctx); err != nil {
			return err
		}
	}
	err = session.WithLock(ctx, lockWait, func(ctx context.Context) error {
		minHeight, err := session.AwaitTransactions(ctx, v1alpha1.TxPropose)
		if err == nil {
			err = session.SelectValidators(ctx, network.CountInputs{})
		}
		if err != nil {
			return err
		}
		vote, err = awaitProposalVote(ctx, session, target, minHeight)
		if err != nil || vote.plan == nil {
			return err
		}
		return vote.proposeAndVote(ctx)
	})
	if err != nil || vote.plan == nil {
		return err
	}
	return vote.awaitResult(ctx)
}

// releaseAbandonedLock releases the lock of an earlier attempt that was killed while it sent the transactions. It ignores
// errors, because the next run can take the lock over.
func releaseAbandonedLock(ctx context.Context, session *step.Session) {
	networkLock, err := session.NewLock(session.Network)
	if err != nil {
		return
	}
	if held, err := networkLock.Attach(ctx); err == nil {
		_ = held.Release(ctx)
	}
}

func (vote *proposalVote) pullImage(ctx context.Context) error {
	states, err := vote.session.Workload.List(ctx)
	if err != nil {
		return err
	}
	return imagepull.PullForHaltedRestart(ctx, vote.session, states, vote.plan.RollingRestart.Ordinals,
		vote.plan.RollingRestart.Upgrade.RequestedImage, plan.ImminentWithin/2)
}

// proposeAndVote sends the proposal and the missing votes. It adds the upgrade to spec.upgrades first, so that the
// periodic reconciliation deploys the image even if this run dies after the votes.
func (vote *proposalVote) proposeAndVote(ctx context.Context) error {
	if err := vote.session.PrintPlan(vote.plan); err != nil {
		return err
	}
	entry := v1alpha1.UpgradeSpec{Name: vote.upgrade.Name, Image: vote.plan.RollingRestart.Upgrade.RequestedImage}
	if _, err := vote.session.Store.SetUpgradeEntry(ctx, entry); err != nil {
		return err
	}
	if vote.proposalID == 0 {
		if err := vote.session.SendRecordedTransactions(ctx, v1alpha1.TxPropose,
			func(origin chain.Origin) error { return vote.submitProposal(ctx, origin) }); err != nil {
			return err
		}
	}
	return vote.sendVotes(ctx)
}

func (vote *proposalVote) submitProposal(ctx context.Context, origin chain.Origin) error {
	receipt, err := vote.adapter.Propose(ctx,
		chain.ProposeRequest{Keys: vote.proposer, Upgrade: vote.upgrade, MinHeight: vote.minHeight, Origin: origin})
	if err != nil {
		return err
	}
	vote.minHeight = max(vote.minHeight, receipt.Height)
	err = vote.session.Wait(ctx, "the proposal's ID", responseTimeout, time.Second, func(ctx context.Context) (step.PollResult, error) {
		err := vote.findProposal(ctx)
		return step.Done(), err
	})
	switch {
	case err != nil:
		return err
	case vote.proposalID == 0:
		return fault.New(fault.Transient, "the vote on upgrade %q has ended meanwhile", vote.upgrade.Name).WithAdvice("%s", remedy.RunCommandAgain)
	case receipt.Sent:
		note := fmt.Sprintf("%s submitted proposal %d for %s",
			vote.session.Layout.DisplayName(vote.proposer.Ordinal), vote.proposalID, Describe(vote.upgrade.Name, vote.upgrade.Height))
		vote.session.Log.Info(note, "tx", receipt.Hash, "height", receipt.Height)
		vote.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventUpgradeProposed,
			fmt.Sprintf("%s: transaction %s in block %d", note, receipt.Hash, receipt.Height))
	}
	return nil
}

// awaitResult waits until the proposal has passed, and the most advanced node reports the plan.
func (vote *proposalVote) awaitResult(ctx context.Context) error {
	session, pollInterval := vote.session, min(heightPollInterval, max(time.Second, vote.rules.Period/100))
	return session.Wait(ctx, fmt.Sprint("the vote on proposal ",
		vote.proposalID), vote.rules.Period+plan.ImminentWithin, pollInterval, func(ctx context.Context) (step.PollResult, error) {
		if err := session.ReadNetwork(ctx); err != nil {
			return step.PollResult{}, err
		}
		if err := session.SelectValidators(ctx, network.CountInputs{}); err != nil {
			return step.PollResult{}, err
		}
		observed, err := observeAndCheckHandler(ctx, session)
		if err != nil {
			return step.PollResult{}, err
		}
		if observed.Planned.Name == vote.upgrade.Name || network.UpgradeRecord(session.Network, vote.upgrade.Name) != nil {
			session.Log.Info(fmt.Sprintf("proposal %d has passed", vote.proposalID))
			return step.Done(), nil
		}
		proposals, err := vote.adapter.UpgradeProposals(ctx, vote.minHeight)
		i := slices.IndexFunc(proposals, func(p chain.ProposalRecord) bool { return p.ID == vote.proposalID })
		switch {
		case err != nil:
			return step.PollResult{}, err
		case i < 0:
			return step.Waiting("the chain no longer lists the proposal, which may have been cancelled"), nil
		}
		return vote.followProposal(ctx, proposals[i])
	})
}

// followProposal repeats the missing votes of an open proposal, and returns an error for a proposal that has left its
// voting period without passing.
func (vote *proposalVote) followProposal(ctx context.Context, proposal chain.ProposalRecord) (step.PollResult, error) {
	waiting := step.Waiting("the voting period ends at " + proposal.VotingEnd.Format(time.RFC3339))
	switch {
	case proposal.Status == chain.InVotingPeriod:
		return waiting, vote.repeatVotes(ctx)
	case proposal.Status == chain.ProposalPassed:
		return waiting, nil
	case proposal.Status == chain.ProposalRejected && vote.lacksVotes():
		return step.PollResult{}, fault.New(fault.Chain, "proposal %d for %s was rejected, so %w", proposal.ID, Describe(proposal.Name, proposal.Height),
			errNotPassed).
			Because("%s: %s", vote.describeMissingVotes(), step.ErrorLine(vote.missingVoters()[0].failure)).
			WithAdvice("fix the cause, and %s for a new proposal", remedy.RunCommandAgain)
	}
	return step.PollResult{}, notPassedError(proposal)
}

var errNotPassed = errors.New("the chain plans no upgrade")

// notPassedError explains a proposal that is neither in its voting period nor passed.
func notPassedError(proposal chain.ProposalRecord) error {
	subject := fmt.Sprintf("proposal %d for %s", proposal.ID, Describe(proposal.Name, proposal.Height))
	switch proposal.Status {
	case chain.InDepositPeriod:
		return fault.New(fault.Chain, "%s is still in its deposit period", subject).Because("the chain requires a higher deposit").
			WithAdvice("add to the deposit with the chain's own CLI, and %s", remedy.RunCommandAgain)
	case chain.ProposalFailed:
		return fault.New(fault.Chain, "%s has failed, so %w", subject, errNotPassed).
			Because("%s", cmp.Or(proposal.Reason, "the chain has probably passed that height during the vote")).
			WithAdvice("%s for a new proposal, with a later --height if necessary", remedy.RunCommandAgain)
	}
	return fault.New(fault.Chain, "%s was rejected, so %w", subject, errNotPassed).
		Because("%s", cmp.Or(proposal.Reason, "it did not get enough yes votes")).
		WithAdvice("check whether an operator or a delegator has voted against it; %s for a new proposal", remedy.RunCommandAgain)
}
