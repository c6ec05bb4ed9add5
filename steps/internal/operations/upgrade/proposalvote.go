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

// proposalVote is the governance proposal for an upgrade, with the votes of the network's validators on it.
type proposalVote struct {
	session *step.Session
	adapter chain.UpgradeProposer
	rules   chain.VoteRules
	upgrade chain.Upgrade
	// voters are the network's validators that can vote, and accounts are their account addresses. voterPower is their
	// share of totalPower, the voting power of the whole chain.
	voters                 []*voter
	accounts               []string
	voterPower, totalPower int64
	// nextRetryAt is the earliest time at which failed votes are sent again: retryDelay after the last attempt.
	nextRetryAt time.Time
	retryDelay  time.Duration
	// proposalID is 0 until proposer has submitted the proposal.
	proposalID uint64
	proposer   keys.Validator
	// minHeight is the lowest height whose state includes every proposal that the network has submitted.
	minHeight int64
	// plan is nil if the upgrade needs no vote any more.
	plan *plan.Plan
}

// Preview returns the checked plan of an upgrade that may still have to be proposed. inVotingPeriod is true if the
// chain is already voting on the proposal. The caller must then skip its test of the upgrade's image, because the
// voting period could end during that test, before the validators have voted.
func Preview(ctx context.Context, session *step.Session, target Target) (upgradePlan *plan.Plan, inVotingPeriod bool, err error) {
	if target.Propose != "" {
		vote, err := awaitProposalVote(ctx, session, target, 0)
		if err != nil {
			return nil, false, err
		}
		if vote.plan != nil {
			return vote.plan, vote.proposalID != 0, nil
		}
	}
	upgradePlan, err = DraftAndCheck(ctx, session, target)
	return upgradePlan, false, err
}

// awaitProposalVote retries prepareProposalVote until a node responds.
func awaitProposalVote(ctx context.Context, session *step.Session, target Target, minHeight int64) (vote *proposalVote, err error) {
	err = session.Wait(ctx, "the chain to report its proposals",
		responseTimeout, time.Second, func(ctx context.Context) (_ step.PollResult, err error) {
			vote, err = prepareProposalVote(ctx, session, target, minHeight)
			return step.Done(), err
		})
	return vote, err
}

// prepareProposalVote prepares the proposal and the votes. It returns an error if the proposal could fail, or if the
// upgrade would fail at its height.
func prepareProposalVote(ctx context.Context, session *step.Session, target Target, minHeight int64) (*proposalVote, error) {
	if err := target.checkProposal(); err != nil {
		return nil, err
	}
	adapter, ok := session.Adapter.(chain.UpgradeProposer)
	if !ok {
		return nil, fault.New(fault.Config, "the %s adapter cannot submit a proposal", session.Network.Spec.Chain.Adapter).
			WithAdvice("%s", manualVoteAdvice(target))
	}
	vote := &proposalVote{session: session, adapter: adapter, upgrade: chain.Upgrade{Name: target.Propose, Height: int64(target.Height)},
		minHeight: minHeight}
	observed, err := observeAndCheckHandler(ctx, session)
	if err != nil {
		return nil, err
	}
	if needed, err := needsVote(ctx, session, observed, target); err != nil || !needed {
		return vote, err
	}
	snapshot, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators})
	if err != nil {
		return nil, err
	}
	if snapshot.IsHalted() {
		return nil, fault.New(fault.Refused, "the chain is halted at height %d, and cannot vote", snapshot.Height).
			WithAdvice("find the cause with: %s", remedy.Doctor())
	}
	if vote.rules, err = adapter.VoteRules(ctx); err != nil {
		return nil, err
	}
	if err := vote.findVoters(ctx, snapshot, target); err != nil {
		return nil, err
	}
	if err := vote.findProposal(ctx); err != nil {
		return nil, err
	}
	if vote.proposalID != 0 {
		return vote, vote.planUpgrade(ctx, observed, target)
	}
	return vote, vote.planProposal(ctx, observed, snapshot, target)
}

// planProposal chooses the height and the proposer of a new proposal, and plans its upgrade.
func (vote *proposalVote) planProposal(ctx context.Context, observed *Observation, snapshot *census.Census, target Target) (err error) {
	vote.upgrade.Height, err = proposedHeight(snapshot, vote.rules.Period, target)
	if err != nil {
		return err
	}
	if err := vote.chooseProposer(ctx); err != nil {
		return err
	}
	if err := vote.planUpgrade(ctx, observed, target); err != nil {
		return err
	}
	upgrading := vote.plan.RollingRestart.Upgrade
	upgrading.HeightRule = describeHeight(snapshot, vote.rules.Period, target, vote.upgrade.Height)
	warning, err := vote.checkHandler(ctx, observed, target)
	if !warning.IsEmpty() {
		upgrading.Warnings = append(upgrading.Warnings, warning)
	}
	return err
}

func manualVoteAdvice(target Target) remedy.Advice {
	return remedy.New("submit the proposal with the chain's own CLI; once it has passed, run: %s", remedy.UpgradeTo(target.Image))
}

// needsVote reports whether a proposal is needed. No proposal is needed if the chain already plans the upgrade, or if
// this run repeats or continues an upgrade that has started.
func needsVote(ctx context.Context, session *step.Session, observed *Observation, target Target) (bool, error) {
	started, incomplete := session.Network.Status.Upgrades, IsIncomplete(session.Network, observed.NodeStates)
	switch isNewest := len(started) > 0 && started[0].Name == target.Propose; {
	case observed.Planned.Name == target.Propose:
		return false, nil
	case observed.Planned.Height > 0:
		return false, fault.New(fault.Refused, "%s is already planned", Describe(observed.Planned.Name, observed.Planned.Height)).
			WithAdvice("carry out that upgrade first: %s", remedy.UpgradeTo("IMAGE"))
	case isNewest && (incomplete || started[0].Image == target.Image):
		return false, nil
	case incomplete:
		return false, fault.New(fault.Refused, "%s is incomplete", Describe(started[0].Name, started[0].Height)).
			WithAdvice("complete that upgrade first: %s", remedy.Upgrade())
	case observed.Head == 0:
		return false, errNoResponse
	}
	height, err := observed.AppliedAt(ctx, chain.Upgrade{Name: target.Propose})
	if record := network.UpgradeRecord(session.Network, target.Propose); record != nil {
		height = cmp.Or(height, record.Height)
	}
	if err == nil && height > 0 {
		err = fault.New(fault.Config, "upgrade %q already took place at height %d, and a name can be used only once", target.Propose, height).
			WithAdvice("propose the name of the new binary's upgrade handler; an image without a new handler needs only: %s", remedy.RollOutdated())
	}
	return err == nil, err
}

// findVoters collects the bonded validators that can vote. They must be able to pass the proposal alone.
func (vote *proposalVote) findVoters(ctx context.Context, snapshot *census.Census, target Target) error {
	if vote.session.Network.Spec.Keys.Offline {
		return fault.New(fault.Refused, "the network cannot vote, because it signs offline").WithAdvice("%s", manualVoteAdvice(target))
	}
	var firstVoterErr error
	var managedPower int64
	for _, validator := range snapshot.Validators {
		if validator.SetEntry == nil || validator.StakingRecord.Status != chain.Bonded {
			continue
		}
		managedPower += validator.Power()
		switch err := vote.addVoter(ctx, validator); {
		case fault.HasCode(err, fault.Config), fault.HasCode(err, fault.Chain):
			firstVoterErr = cmp.Or(firstVoterErr, fmt.Errorf("%s cannot vote: %w", snapshot.DisplayName(validator.Ordinal), err))
		case err != nil:
			return err
		}
	}
	total := snapshot.Power.Total
	vote.totalPower = total
	if vote.rules.GuaranteesPassage(vote.voterPower, total) {
		return nil
	}
	refusal := fault.New(fault.Refused, "the network's validators cannot pass the vote alone, with a voting power of %d of %d",
		vote.voterPower, total)
	if vote.rules.GuaranteesPassage(managedPower, total) {
		return refusal.Wrap(firstVoterErr)
	}
	return refusal.Because("the quorum is %s, more than %s must vote yes, and more than %s can veto",
		formatPercent(vote.rules.Quorum), formatPercent(vote.rules.Threshold), formatPercent(vote.rules.Veto)).WithAdvice("%s", manualVoteAdvice(target))
}

func formatPercent(share *big.Rat) string {
	return strings.TrimSuffix(new(big.Rat).Mul(share, big.NewRat(100, 1)).FloatString(1), ".0") + "%"
}

func (vote *proposalVote) addVoter(ctx context.Context, validator census.Validator) error {
	loaded, err := vote.session.ReadKeysOrRecordedPublicKeys(ctx, []int{validator.Ordinal})
	if err != nil {
		return err
	}
	voterKeys := loaded[validator.Ordinal]
	voterKeys.OperatorAddress = validator.StakingRecord.Operator // the adapter refuses the key of another account, whose vote would have no power
	if voterKeys, err = vote.session.WithOperatorKey(ctx, voterKeys); err != nil {
		return err
	}
	identity, err := vote.session.Adapter.Identity(voterKeys)
	if err == nil {
		err = vote.adapter.PreflightVote(ctx, voterKeys)
	}
	if err == nil {
		vote.voters = append(vote.voters, &voter{keys: voterKeys, power: validator.Power()})
		vote.accounts = append(vote.accounts, identity.Account)
		vote.voterPower += validator.Power()
	}
	return err
}

// findProposal looks for a proposal that an earlier run, or an earlier attempt of this run, has submitted, and
// continues with it. The validators never vote for the proposal of another account, which could execute any message.
func (vote *proposalVote) findProposal(ctx context.Context) error {
	proposals, err := vote.adapter.UpgradeProposals(ctx, vote.minHeight)
	if err != nil {
		return err
	}
	for _, proposal := range proposals {
		isOurs := proposal.Name == vote.upgrade.Name && proposal.Messages == 1 && slices.Contains(vote.accounts, proposal.Proposer)
		switch {
		case isOurs && proposal.Status == chain.InVotingPeriod:
			vote.proposalID, vote.upgrade = proposal.ID, proposal.Upgrade
			return nil
		case isOurs && proposal.Status == chain.ProposalPassed && proposal.Run == vote.session.Common.RunUID:
			return fault.New(fault.Transient, "proposal %d has passed, but the chain does not report its plan", proposal.ID)
		case isOurs && proposal.IsOpen(), isOurs && proposal.Run != "" && proposal.Run == vote.session.Common.RunUID:
			return notPassedError(proposal)
		}
	}
	if i := slices.IndexFunc(proposals, func(proposal chain.ProposalRecord) bool { return proposal.Status == chain.InVotingPeriod }); i >= 0 {
		return fault.New(fault.Refused, "%s, and it can plan only one upgrade", describeVote(proposals[i].Proposal)).
			WithAdvice("%s after that vote has ended, at %s", remedy.RunCommandAgain, proposals[i].VotingEnd.Format(time.RFC3339))
	}
	return nil
}

// chooseProposer finds the first voter that can pay the deposit.
func (vote *proposalVote) chooseProposer(ctx context.Context) (refusal error) {
	for _, candidate := range vote.voters {
		candidateKeys := candidate.keys
		err := vote.adapter.PreflightProposal(ctx, chain.ProposeRequest{Keys: candidateKeys, Upgrade: vote.upgrade})
		if !fault.HasCode(err, fault.Chain) {
			vote.proposer = candidateKeys
			return err
		}
		refusal = cmp.Or(refusal, fmt.Errorf("%s: %w", vote.session.Layout.DisplayName(candidateKeys.Ordinal), err))
	}
	return fault.New(fault.Chain, "no validator can submit the proposal").Wrap(refusal)
}

// planUpgrade plans and checks the upgrade as if the vote had passed, and spec.upgrades already listed the upgrade.
func (vote *proposalVote) planUpgrade(ctx context.Context, observed *Observation, target Target) (err error) {
	session, stored := vote.session, vote.session.Network
	defer func() { session.Network = stored }()
	session.Network, observed.Planned = stored.DeepCopy(), vote.upgrade
	if entry := network.UpgradeEntry(session.Network, target.Propose); entry != nil {
		entry.Image = cmp.Or(target.Image, entry.Image)
	} else {
		session.Network.Spec.Upgrades = append(session.Network.Spec.Upgrades, v1alpha1.UpgradeSpec{Name: target.Propose, Image: target.Image})
	}
	if vote.plan, err = draftFrom(ctx, session, observed, target); err != nil {
		return err
	}
	proposal := fmt.Sprintf("proposal %d is in its voting period", vote.proposalID)
	if vote.proposalID == 0 {
		proposal = fmt.Sprintf("%s proposes it with a deposit of %s", session.Layout.DisplayName(vote.proposer.Ordinal), cmp.Or(vote.rules.Deposit, "0"))
	}
	vote.plan.RollingRestart.Upgrade.Vote = fmt.Sprintf("%s; the network votes yes with power %d of %d; voting takes %s",
		proposal, vote.voterPower, vote.totalPower, vote.rules.Period)
	return checkPlanFeasible(ctx, session, vote.plan)
}
