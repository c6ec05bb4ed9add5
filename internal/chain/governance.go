package chain

import (
	"context"
	"math/big"
	"time"

	"github.com/rollcall-dev/rollcall/internal/keys"
)

// VoteRules are the parameters by which a chain decides a proposal.
type VoteRules struct {
	Period time.Duration
	// Deposit is the minimum deposit, which starts the voting period, for example "10000000stake".
	Deposit string
	// Quorum is the share of the total voting power that must vote. A proposal passes if the share of yes votes is
	// above Threshold, and the share of veto votes is not above Veto.
	Quorum, Threshold, Veto *big.Rat
}

// GuaranteesPassage reports whether a proposal passes if yesPower, out of totalPower, votes yes, no matter how the
// other validators vote.
func (r VoteRules) GuaranteesPassage(yesPower, totalPower int64) bool {
	if totalPower <= 0 {
		return false
	}
	yesShare, otherShare := big.NewRat(yesPower, totalPower), big.NewRat(totalPower-yesPower, totalPower)
	return yesShare.Cmp(r.Quorum) >= 0 && yesShare.Cmp(r.Threshold) > 0 && otherShare.Cmp(r.Veto) <= 0
}

// ProposalStatus is the state of a proposal. The values are those of cosmos.gov.v1.ProposalStatus.
type ProposalStatus uint64

// The states of a proposal.
const (
	InDepositPeriod ProposalStatus = iota + 1
	InVotingPeriod
	ProposalPassed
	ProposalRejected
	ProposalFailed // the vote has passed, but the chain could not schedule the upgrade plan
)

// ProposalRecord is an upgrade proposal in any state.
type ProposalRecord struct {
	Proposal
	Status   ProposalStatus
	Proposer string // account address
	// Run identifies the Rollcall workflow run that submitted the proposal; empty if Rollcall did not submit it.
	Run string
	// Messages is the number of messages in the proposal, including the upgrade plan.
	Messages int
	// VotingEnd is zero before the voting period.
	VotingEnd time.Time
	// Reason is why it was rejected or has failed, if the chain reports that.
	Reason string
}

// IsOpen reports whether the proposal may still pass.
func (p ProposalRecord) IsOpen() bool {
	return p.Status == InDepositPeriod || p.Status == InVotingPeriod
}

// ProposeRequest asks a validator's operator to propose an upgrade, and to pay the deposit.
type ProposeRequest struct {
	Keys    keys.Validator
	Upgrade Upgrade
	// MinHeight guards against a duplicate proposal. A node below this height is not asked whether the proposal exists,
	// because that node might not have seen an earlier attempt yet.
	MinHeight int64
	Origin    Origin
}

// VoteRequest asks a validator's operator to vote yes.
type VoteRequest struct {
	Keys     keys.Validator
	Proposal uint64
	Origin   Origin
}

// UpgradeProposer is an Adapter that can submit an upgrade proposal, and vote for it.
type UpgradeProposer interface {
	VoteRules(ctx context.Context) (VoteRules, error)
	// UpgradeProposals returns the upgrades among the recent proposals, newest first. It reads them from a node that
	// has reached minHeight.
	UpgradeProposals(ctx context.Context, minHeight int64) ([]ProposalRecord, error)
	// PreflightProposal finds everything that would make Propose, or the proposer's vote, fail. It sends nothing.
	PreflightProposal(ctx context.Context, request ProposeRequest) error
	// Propose sends nothing if the chain has already scheduled an upgrade with the name of request.Upgrade, or is
	// voting on one.
	Propose(ctx context.Context, request ProposeRequest) (Receipt, error)
	// PreflightVote checks that an operator can pay for a vote.
	PreflightVote(ctx context.Context, validatorKeys keys.Validator) error
	// Vote sends nothing if the operator has voted, with any option, or if the voting period is over.
	Vote(ctx context.Context, request VoteRequest) (Receipt, error)
}
