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
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// Propose submits a governance proposal for the upgrade that t.Propose names, votes for it, and waits until it
// passes. It does nothing if t.Propose is empty. It holds the lock for the transactions, but not for the voting
// period, which may take days.
func Propose(ctx context.Context, s *step.Session, t Target, lockWait time.Duration) error {
	if t.Propose == "" {
		return nil
	}
	err := passVote(ctx, s, t, lockWait)
	if errors.Is(err, errNotPassed) {
		removeOwnEntry(ctx, s, t.Propose)
	}
	return err
}

// removeOwnEntry removes an entry of spec.upgrades unless a user has declared it. An earlier attempt of this run may
// have added the entry, so only the field managers show who owns it.
func removeOwnEntry(ctx context.Context, s *step.Session, name string) {
	if fieldmanager.UserHasEntry(s.Network.ManagedFields, name, "spec", "upgrades") {
		return
	}
	if err := s.Store.RemoveUpgradeEntry(ctx, name); err != nil {
		s.Log.Warn("cannot remove the upgrade from spec.upgrades", "error", err)
	}
}

func passVote(ctx context.Context, s *step.Session, t Target, lockWait time.Duration) error {
	b, err := awaitBallot(ctx, s, t, 0)
	if err != nil {
		releaseLeftLock(ctx, s)
		return err
	}
	if b.plan == nil {
		return nil
	}
	if b.id == 0 { // check the image first: once the proposal has passed, only another vote can cancel the plan
		if err := b.pullImage(ctx); err != nil {
			return err
		}
	}
	err = s.WithLock(ctx, lockWait, func(ctx context.Context) error {
		minHeight, err := s.AwaitTransactions(ctx, v1alpha1.TxPropose)
		if err == nil {
			err = s.Choose(ctx, network.Facts{})
		}
		if err != nil {
			return err
		}
		b, err = awaitBallot(ctx, s, t, minHeight)
		if err != nil || b.plan == nil {
			return err
		}
		return b.cast(ctx)
	})
	if err != nil || b.plan == nil {
		return err
	}
	return b.awaitResult(ctx)
}

// releaseLeftLock releases the lock of an earlier attempt that was killed while it sent the transactions. It ignores
// errors, because the next run can take the lock over.
func releaseLeftLock(ctx context.Context, s *step.Session) {
	l, err := s.Lock(s.Network)
	if err != nil {
		return
	}
	if held, err := l.Attach(ctx); err == nil {
		_ = held.Release(ctx)
	}
}

func (b *ballot) pullImage(ctx context.Context) error {
	units, err := b.s.Workload.List(ctx)
	if err != nil {
		return err
	}
	return imagepull.BeforeHalt(ctx, b.s, units, b.plan.Rolling.Ordinals, b.plan.Rolling.Upgrade.Requested, Near/2)
}

// cast sends the proposal and the missing votes. It writes the entry of spec.upgrades first, so that reconcile
// deploys the image if the run dies after the votes.
func (b *ballot) cast(ctx context.Context) error {
	if err := b.s.PrintPlan(b.plan); err != nil {
		return err
	}
	entry := v1alpha1.UpgradeSpec{Name: b.upgrade.Name, Image: b.plan.Rolling.Upgrade.Requested}
	if _, err := b.s.Store.SetUpgradeEntry(ctx, entry); err != nil {
		return err
	}
	if b.id == 0 {
		if err := b.s.Transact(ctx, v1alpha1.TxPropose, func(origin chain.Origin) error { return b.submit(ctx, origin) }); err != nil {
			return err
		}
	}
	return b.sendVotes(ctx)
}

func (b *ballot) submit(ctx context.Context, origin chain.Origin) error {
	r, err := b.adapter.Propose(ctx, chain.ProposeRequest{Keys: b.proposer, Upgrade: b.upgrade, MinHeight: b.minHeight, Origin: origin})
	if err != nil {
		return err
	}
	b.minHeight = max(b.minHeight, r.Height)
	err = b.s.Wait(ctx, "the proposal's ID", responseTimeout, time.Second, func(ctx context.Context) (step.Outcome, error) {
		err := b.findProposal(ctx)
		return step.Done(), err
	})
	switch {
	case err != nil:
		return err
	case b.id == 0:
		return fault.New(fault.Transient, "the vote on upgrade %q has ended meanwhile", b.upgrade.Name).Hint("%s", remedy.CommandAgain)
	case r.Sent:
		note := fmt.Sprintf("%s submitted proposal %d for %s",
			b.s.Order.Title(b.proposer.Ordinal), b.id, Describe(b.upgrade.Name, b.upgrade.Height))
		b.s.Log.Info(note, "tx", r.Hash, "height", r.Height)
		b.s.Event(ctx, network.Normal, v1alpha1.EventUpgradeProposed, fmt.Sprintf("%s: transaction %s in block %d", note, r.Hash, r.Height))
	}
	return nil
}

// awaitResult waits until the proposal has passed, and the most advanced node reports the plan.
func (b *ballot) awaitResult(ctx context.Context) error {
	s, every := b.s, min(heightPollInterval, max(time.Second, b.rules.Period/100))
	return s.Wait(ctx, fmt.Sprint("the vote on proposal ",
		b.id), b.rules.Period+Near, every, func(ctx context.Context) (step.Outcome, error) {
		if err := s.Read(ctx); err != nil {
			return step.Outcome{}, err
		}
		if err := s.Choose(ctx, network.Facts{}); err != nil {
			return step.Outcome{}, err
		}
		f, err := observeReachable(ctx, s)
		if err != nil {
			return step.Outcome{}, err
		}
		if f.Planned.Name == b.upgrade.Name || network.UpgradeRecord(s.Network, b.upgrade.Name) != nil {
			s.Log.Info(fmt.Sprintf("proposal %d has passed", b.id))
			return step.Done(), nil
		}
		all, err := b.adapter.UpgradeProposals(ctx, b.minHeight)
		i := slices.IndexFunc(all, func(p chain.ProposalRecord) bool { return p.ID == b.id })
		switch {
		case err != nil:
			return step.Outcome{}, err
		case i < 0:
			return step.Waiting("the chain no longer lists the proposal, which may have been cancelled"), nil
		}
		return b.followProposal(ctx, all[i])
	})
}

// followProposal repeats the missing votes of an open proposal, and fails for one that has not passed.
func (b *ballot) followProposal(ctx context.Context, p chain.ProposalRecord) (step.Outcome, error) {
	waiting := step.Waiting("the voting period ends at " + p.VotingEnd.Format(time.RFC3339))
	switch {
	case p.Status == chain.InVotingPeriod:
		return waiting, b.repeatVotes(ctx)
	case p.Status == chain.ProposalPassed:
		return waiting, nil
	case p.Status == chain.ProposalRejected && b.lacksVotes():
		return step.Outcome{}, fault.New(fault.Chain, "proposal %d for %s was rejected, so %w", p.ID, Describe(p.Name, p.Height), errNotPassed).
			Because("%s: %s", b.describeMissingVotes(), step.Line(b.missingVoters()[0].failure)).
			Hint("fix the cause, and %s for a new proposal", remedy.CommandAgain)
	}
	return step.Outcome{}, notPassed(p)
}

var errNotPassed = errors.New("the chain plans no upgrade")

// notPassed explains a proposal that is neither in its voting period nor passed.
func notPassed(p chain.ProposalRecord) error {
	what := fmt.Sprintf("proposal %d for %s", p.ID, Describe(p.Name, p.Height))
	switch p.Status {
	case chain.InDepositPeriod:
		return fault.New(fault.Chain, "%s is still in its deposit period", what).Because("the chain requires a higher deposit").
			Hint("add to the deposit with the chain's own CLI, and %s", remedy.CommandAgain)
	case chain.ProposalFailed:
		return fault.New(fault.Chain, "%s has failed, so %w", what, errNotPassed).
			Because("%s", cmp.Or(p.Reason, "the chain has probably passed that height during the vote")).
			Hint("%s for a new proposal, with a later --height if necessary", remedy.CommandAgain)
	}
	return fault.New(fault.Chain, "%s was rejected, so %w", what, errNotPassed).
		Because("%s", cmp.Or(p.Reason, "it did not get enough yes votes")).
		Hint("check whether an operator or a delegator has voted against it; %s for a new proposal", remedy.CommandAgain)
}
