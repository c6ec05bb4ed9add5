package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file decides whether and how the network submits a governance proposal for an upgrade. It only reads;
// propose.go sends the transactions.

// ballot is the governance proposal for an upgrade, with the network's votes on it.
type ballot struct {
	s       *step.Session
	adapter chain.Proposer
	rules   chain.VoteRules
	upgrade chain.Upgrade
	// accounts are the addresses of the voters, and power is their share of totalPower.
	voters            []*voter
	accounts          []string
	power, totalPower int64
	// repeatAt is the earliest time at which failed votes are sent again: repeatPause after the last attempt.
	repeatAt    time.Time
	repeatPause time.Duration
	// id is the ID of the network's proposal. It is 0 until proposer has submitted it.
	id       uint64
	proposer keys.Validator
	// minHeight is the lowest height whose state includes every proposal that the network has submitted.
	minHeight int64
	// plan is nil if the upgrade needs no vote any more.
	plan *plan.Plan
}

// Preview returns the checked plan of an upgrade that may still have to be proposed. voting is true if the proposal
// is in its voting period; the run must then not spend that period on testing the image.
func Preview(ctx context.Context, s *step.Session, t Target) (p *plan.Plan, voting bool, err error) {
	if t.Propose != "" {
		b, err := awaitBallot(ctx, s, t, 0)
		if err != nil {
			return nil, false, err
		}
		if b.plan != nil {
			return b.plan, b.id != 0, nil
		}
	}
	p, err = AdmittedDraft(ctx, s, t)
	return p, false, err
}

// awaitBallot retries draftBallot until a node responds.
func awaitBallot(ctx context.Context, s *step.Session, t Target, minHeight int64) (b *ballot, err error) {
	err = s.Wait(ctx, "the chain to report its proposals",
		responseTimeout, time.Second, func(ctx context.Context) (_ step.Outcome, err error) {
			b, err = draftBallot(ctx, s, t, minHeight)
			return step.Done(), err
		})
	return b, err
}

// draftBallot prepares the proposal and the votes. It refuses a proposal that could fail, and an upgrade that would
// fail at its height.
func draftBallot(ctx context.Context, s *step.Session, t Target, minHeight int64) (*ballot, error) {
	if err := t.checkProposal(); err != nil {
		return nil, err
	}
	adapter, ok := s.Adapter.(chain.Proposer)
	if !ok {
		return nil, fault.New(fault.Config, "the %s adapter cannot submit a proposal", s.Network.Spec.Chain.Adapter).Hint("%s", voteManually(t))
	}
	b := &ballot{s: s, adapter: adapter, upgrade: chain.Upgrade{Name: t.Propose, Height: int64(t.Height)}, minHeight: minHeight}
	f, err := observeReachable(ctx, s)
	if err != nil {
		return nil, err
	}
	if needed, err := needsVote(ctx, s, f, t); err != nil || !needed {
		return b, err
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return nil, err
	}
	if c.Halted() {
		return nil, fault.New(fault.Refused, "the chain is halted at height %d, and cannot vote", c.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	}
	if b.rules, err = adapter.VoteRules(ctx); err != nil {
		return nil, err
	}
	if err := b.findVoters(ctx, c, t); err != nil {
		return nil, err
	}
	if err := b.findProposal(ctx); err != nil {
		return nil, err
	}
	if b.id != 0 {
		return b, b.planUpgrade(ctx, f, t)
	}
	return b, b.planProposal(ctx, f, c, t)
}

// planProposal chooses the height and the proposer of a new proposal, and plans its upgrade.
func (b *ballot) planProposal(ctx context.Context, f *Facts, c *census.Census, t Target) (err error) {
	b.upgrade.Height, err = proposedHeight(c, b.rules.Period, t)
	if err != nil {
		return err
	}
	if err := b.chooseProposer(ctx); err != nil {
		return err
	}
	if err := b.planUpgrade(ctx, f, t); err != nil {
		return err
	}
	up := b.plan.Rolling.Upgrade
	up.HeightRule = describeHeight(c, b.rules.Period, t, b.upgrade.Height)
	warning, err := b.checkHandler(ctx, f, t)
	if !warning.Empty() {
		up.Warnings = append(up.Warnings, warning)
	}
	return err
}

func voteManually(t Target) remedy.Advice {
	return remedy.New("submit the proposal with the chain's own CLI; once it has passed, run: %s", remedy.UpgradeTo(t.Image))
}

// needsVote reports whether a proposal is needed. It is not if the chain already plans the upgrade, or if the run
// repeats or continues it.
func needsVote(ctx context.Context, s *step.Session, f *Facts, t Target) (bool, error) {
	started, incomplete := s.Network.Status.Upgrades, Incomplete(s.Network, f.Units)
	switch isNewest := len(started) > 0 && started[0].Name == t.Propose; {
	case f.Planned.Name == t.Propose:
		return false, nil
	case f.Planned.Height > 0:
		return false, fault.New(fault.Refused, "%s is already planned", Describe(f.Planned.Name, f.Planned.Height)).
			Hint("carry out that upgrade first: %s", remedy.UpgradeTo("IMAGE"))
	case isNewest && (incomplete || started[0].Image == t.Image):
		return false, nil
	case incomplete:
		return false, fault.New(fault.Refused, "%s is incomplete", Describe(started[0].Name, started[0].Height)).
			Hint("complete that upgrade first: %s", remedy.Upgrade())
	case f.Head == 0:
		return false, errNoResponse
	}
	height, err := f.AppliedAt(ctx, chain.Upgrade{Name: t.Propose})
	if record := network.UpgradeRecord(s.Network, t.Propose); record != nil {
		height = cmp.Or(height, record.Height)
	}
	if err == nil && height > 0 {
		err = fault.New(fault.Config, "upgrade %q already took place at height %d, and a name can be used only once", t.Propose, height).
			Hint("propose the name of the new binary's upgrade handler; an image without a new handler needs only: %s", remedy.Roll())
	}
	return err == nil, err
}

// findVoters collects the bonded validators that can vote. They must be able to pass the proposal alone.
func (b *ballot) findVoters(ctx context.Context, c *census.Census, t Target) error {
	if b.s.Network.Spec.Keys.Offline {
		return fault.New(fault.Refused, "the network cannot vote, because it signs offline").Hint("%s", voteManually(t))
	}
	var unable error
	var managed int64
	for _, v := range c.Validators {
		if v.Member == nil || v.Record.Status != chain.Bonded {
			continue
		}
		managed += v.Power()
		switch err := b.addVoter(ctx, v); {
		case fault.Is(err, fault.Config), fault.Is(err, fault.Chain):
			unable = cmp.Or(unable, fmt.Errorf("%s cannot vote: %w", c.Title(v.Ordinal), err))
		case err != nil:
			return err
		}
	}
	total := c.Power.Total
	b.totalPower = total
	if b.rules.PassesAlone(b.power, total) {
		return nil
	}
	refusal := fault.New(fault.Refused, "the network's validators cannot pass the vote alone, with a voting power of %d of %d",
		b.power, total)
	if b.rules.PassesAlone(managed, total) {
		return refusal.Wrap(unable)
	}
	return refusal.Because("the quorum is %s, more than %s must vote yes, and more than %s can veto",
		percent(b.rules.Quorum), percent(b.rules.Threshold), percent(b.rules.Veto)).Hint("%s", voteManually(t))
}

func percent(share *big.Rat) string {
	return strings.TrimSuffix(new(big.Rat).Mul(share, big.NewRat(100, 1)).FloatString(1), ".0") + "%"
}

func (b *ballot) addVoter(ctx context.Context, v census.Validator) error {
	loaded, err := b.s.KeysOrRecorded(ctx, []int{v.Ordinal})
	if err != nil {
		return err
	}
	k := loaded[v.Ordinal]
	k.OperatorAddress = v.Record.Operator // the adapter refuses the key of another account, whose vote would have no power
	if k, err = b.s.WithOperatorKey(ctx, k); err != nil {
		return err
	}
	id, err := b.s.Adapter.Identity(k)
	if err == nil {
		err = b.adapter.PreflightVote(ctx, k)
	}
	if err == nil {
		b.voters = append(b.voters, &voter{keys: k, power: v.Power()})
		b.accounts = append(b.accounts, id.Account)
		b.power += v.Power()
	}
	return err
}

// findProposal adopts the proposal of an earlier run, or of an earlier attempt of this run. The validators never
// vote for the proposal of another account, which could execute any message.
func (b *ballot) findProposal(ctx context.Context) error {
	all, err := b.adapter.UpgradeProposals(ctx, b.minHeight)
	if err != nil {
		return err
	}
	for _, p := range all {
		own := p.Name == b.upgrade.Name && p.Messages == 1 && slices.Contains(b.accounts, p.Proposer)
		switch {
		case own && p.Status == chain.InVotingPeriod:
			b.id, b.upgrade = p.ID, p.Upgrade
			return nil
		case own && p.Status == chain.ProposalPassed && p.Run == b.s.Common.RunUID:
			return fault.New(fault.Transient, "proposal %d has passed, but the chain does not report its plan", p.ID)
		case own && p.Open(), own && p.Run != "" && p.Run == b.s.Common.RunUID:
			return notPassed(p)
		}
	}
	if i := slices.IndexFunc(all, func(p chain.ProposalRecord) bool { return p.Status == chain.InVotingPeriod }); i >= 0 {
		return fault.New(fault.Refused, "%s, and it can plan only one upgrade", describeVote(all[i].Proposal)).
			Hint("%s after that vote has ended, at %s", remedy.CommandAgain, all[i].VotingEnd.Format(time.RFC3339))
	}
	return nil
}

// chooseProposer finds the first voter that can pay the deposit.
func (b *ballot) chooseProposer(ctx context.Context) (refusal error) {
	for _, v := range b.voters {
		k := v.keys
		err := b.adapter.PreflightProposal(ctx, chain.ProposeRequest{Keys: k, Upgrade: b.upgrade})
		if !fault.Is(err, fault.Chain) {
			b.proposer = k
			return err
		}
		refusal = cmp.Or(refusal, fmt.Errorf("%s: %w", b.s.Order.Title(k.Ordinal), err))
	}
	return fault.New(fault.Chain, "no validator can submit the proposal").Wrap(refusal)
}

// planUpgrade plans and checks the upgrade as if the vote had passed, and spec.upgrades had its entry.
func (b *ballot) planUpgrade(ctx context.Context, f *Facts, t Target) (err error) {
	s, stored := b.s, b.s.Network
	defer func() { s.Network = stored }()
	s.Network, f.Planned = stored.DeepCopy(), b.upgrade
	if entry := network.UpgradeEntry(s.Network, t.Propose); entry != nil {
		entry.Image = cmp.Or(t.Image, entry.Image)
	} else {
		s.Network.Spec.Upgrades = append(s.Network.Spec.Upgrades, v1alpha1.UpgradeSpec{Name: t.Propose, Image: t.Image})
	}
	if b.plan, err = draftFrom(ctx, s, f, t); err != nil {
		return err
	}
	proposal := fmt.Sprintf("proposal %d is in its voting period", b.id)
	if b.id == 0 {
		proposal = fmt.Sprintf("%s proposes it with a deposit of %s", s.Order.Title(b.proposer.Ordinal), cmp.Or(b.rules.Deposit, "0"))
	}
	b.plan.Rolling.Upgrade.Vote = fmt.Sprintf("%s; the network votes yes with power %d of %d; voting takes %s",
		proposal, b.power, b.totalPower, b.rules.Period)
	return admitPlan(ctx, s, b.plan)
}
