package cosmos

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file submits a software upgrade proposal to x/gov, and votes for it with a validator's operator account.

const (
	pathGovParams = "/cosmos.gov.v1.Query/Params"
	pathProposal  = "/cosmos.gov.v1.Query/Proposal"
	pathVote      = "/cosmos.gov.v1.Query/Vote"

	urlSubmitProposal = "/cosmos.gov.v1.MsgSubmitProposal"
	urlVote           = "/cosmos.gov.v1.MsgVote"
	voteYes           = 1

	// voteGas is an upper bound for the gas of a vote. The gas cannot be measured in advance, because a node cannot
	// simulate a vote before its proposal exists.
	voteGas = 300_000
)

var _ chain.UpgradeProposer = (*Adapter)(nil)

// governanceParams holds the parameters of x/gov and x/upgrade that a proposal needs.
type governanceParams struct {
	chain.VoteRules
	deposit   coins
	authority string
}

func (a *Adapter) queryGovernance(ctx context.Context, endpoint chain.Endpoint) (governanceParams, error) {
	// SDK 0.47 requires params_type in the request, although it returns all parameters.
	gov, _, err := queryAs(ctx, a, endpoint, pathGovParams, message(nil).addString(fieldGovParamsType, "voting"), atLatestHeight, parseGovParams)
	hasTally := gov.Quorum != nil && gov.Threshold != nil && gov.Veto != nil
	incomplete := err == nil && (gov.Period <= 0 || !hasTally)
	if isUnknownPath(err) || incomplete || a.stakeless {
		return gov, a.cannotProposeError("that needs x/staking and the standard x/gov of Cosmos SDK 0.47 or later")
	}
	if err != nil {
		return gov, err
	}
	gov.authority, err = a.upgradeAuthority(ctx, endpoint)
	return gov, err
}

func (a *Adapter) cannotProposeError(cause string) *fault.Error {
	return fault.New(fault.Refused, "Rollcall cannot propose an upgrade on chain %s", a.ChainID()).Because("%s", cause).
		WithAdvice("schedule the upgrade with the chain's own CLI, then run: %s", remedy.UpgradeTo("IMAGE"))
}

// parseGovParams reads the field params of x/gov's QueryParamsResponse. Before SDK 0.47 the response lacks that field,
// and the result is empty.
func parseGovParams(raw []byte) (gov governanceParams, err error) {
	params, err := bytesField(raw, fieldGovParams)
	if err != nil {
		return gov, err
	}
	tallyFractions := map[protowire.Number]**big.Rat{fieldGovQuorum: &gov.Quorum, fieldGovThreshold: &gov.Threshold, fieldGovVetoThreshold: &gov.Veto}
	err = forEachField(params, func(f field) error {
		switch {
		case f.wireType != protowire.BytesType:
		case f.number == fieldGovMinDeposit:
			denom, _ := bytesField(f.bytes, fieldCoinDenom) // if the coin is malformed, readAmount below returns the error
			amount, err := readAmount(f.bytes)
			if err != nil {
				return err
			}
			gov.deposit = gov.deposit.plus(string(denom), amount)
		case f.number == fieldGovVotingPeriod:
			sinceEpoch, err := decodeTimestamp(f.bytes) // a protobuf Duration has the same fields as a Timestamp
			gov.Period = sinceEpoch.Sub(time.Unix(0, 0))
			return err
		case tallyFractions[f.number] != nil:
			*tallyFractions[f.number], _ = parseDec(string(f.bytes)) // an invalid value stays nil, which queryGovernance rejects
		}
		return nil
	})
	gov.Deposit = gov.deposit.String()
	return gov, err
}

// VoteRules implements chain.UpgradeProposer.
func (a *Adapter) VoteRules(ctx context.Context) (rules chain.VoteRules, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		gov, err := a.queryGovernance(ctx, endpoint)
		rules = gov.VoteRules
		return err
	})
	return rules, err
}

// UpgradeProposals implements chain.UpgradeProposer.
func (a *Adapter) UpgradeProposals(ctx context.Context, minHeight int64) (proposals []chain.ProposalRecord, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		page, height, err := queryAs(ctx, a, endpoint, pathProposals, newestProposalsRequest(maxRecentProposals), atLatestHeight, parseProposals)
		if err != nil {
			return err
		}
		proposals = page.upgrades
		return requireMinHeight(endpoint, height, minHeight)
	})
	return proposals, err
}

// PreflightProposal implements chain.UpgradeProposer.
func (a *Adapter) PreflightProposal(ctx context.Context, request chain.ProposeRequest) error {
	op, err := a.operatorFor(request.Keys)
	if err != nil {
		return err
	}
	_, err = a.transact(ctx, op, a.proposalPlanner(op, request), func(ctx context.Context, txPlan plannedTx, _ bool) (chain.Receipt, error) {
		_, err := a.simulateCosts(ctx, op, txPlan, voteGas, "the deposit with the fees")
		return chain.Receipt{}, err
	})
	return err
}

// Propose implements chain.UpgradeProposer.
func (a *Adapter) Propose(ctx context.Context, request chain.ProposeRequest) (chain.Receipt, error) {
	op, err := a.operatorFor(request.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, a.proposalPlanner(op, request), a.sendingExecutor(op, request.Origin))
}

func (a *Adapter) proposalPlanner(op operator, request chain.ProposeRequest) txPlanner {
	return func(ctx context.Context, endpoint chain.Endpoint) (plannedTx, error) {
		acc, err := a.operatorAccount(ctx, endpoint, op.account)
		if err != nil {
			return plannedTx{}, err
		}
		var (
			gov       governanceParams
			page      proposalPage
			scheduled chain.Upgrade
		)
		err = concurrent.RunAll(
			func() error { return requireMinHeight(endpoint, acc.height, request.MinHeight) },
			func() (err error) { gov, err = a.queryGovernance(ctx, endpoint); return err },
			func() (err error) {
				page, _, err = queryAs(ctx, a, endpoint, pathProposals, newestProposalsRequest(maxRecentProposals), acc.height, parseProposals)
				return err
			},
			func() (err error) {
				scheduled, _, err = queryAs(ctx, a, endpoint, pathCurrentPlan, nil, acc.height, parseCurrentPlanResponse)
				return err
			},
		)
		if err != nil {
			return plannedTx{}, err
		}
		name := request.Upgrade.Name
		// Any account can submit a proposal without the full deposit, and such a proposal may never reach a vote. A
		// proposal in its deposit period therefore counts only if this operator has submitted it.
		isSameUpgrade := func(proposal chain.ProposalRecord) bool {
			isOwnAndOpen := proposal.IsOpen() && proposal.Proposer == op.account
			return proposal.Name == name && (proposal.Status == chain.InVotingPeriod || isOwnAndOpen)
		}
		if scheduled.Name == name || slices.ContainsFunc(page.upgrades, isSameUpgrade) {
			return noTxNeeded("upgrade %q is already proposed", name), nil
		}
		txPlan := plannedTx{
			messageNames: "MsgSubmitProposal", msgs: []message{msgProposeUpgrade(op, gov, request)}, transfers: gov.deposit, sequence: &acc.sequence,
		}
		return txPlan, a.requireFunds(ctx, endpoint, op, gov.deposit, "the deposit")
	}
}

// msgProposeUpgrade encodes the proposal. It omits the container image, because a proposal is public and the registry may be private.
func msgProposeUpgrade(op operator, gov governanceParams, request chain.ProposeRequest) message {
	requested := request.Upgrade
	upgradePlan := message(nil).addString(fieldPlanName, requested.Name).addUint(fieldPlanHeight, uint64(requested.Height))
	upgrade := message(nil).addString(fieldUpgradeAuthority, gov.authority).addMessage(fieldUpgradePlan, upgradePlan)
	return packAny(urlSubmitProposal, message(nil).
		addMessage(fieldSubmitMessages, packAny(urlSoftwareUpgrade, upgrade)).
		addCoins(fieldSubmitDeposit, gov.deposit).
		addString(fieldSubmitProposer, op.account).
		addString(fieldSubmitMetadata, runMetadataPrefix+request.Origin.Run).
		addString(fieldSubmitTitle, "Upgrade "+requested.Name).
		addString(fieldSubmitSummary, fmt.Sprintf("Software upgrade %s at height %d.", requested.Name, requested.Height)))
}

// PreflightVote implements chain.UpgradeProposer.
func (a *Adapter) PreflightVote(ctx context.Context, validatorKeys keys.Validator) error {
	op, err := a.operatorFor(validatorKeys)
	if err != nil {
		return err
	}
	return a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		gasPrice, err := a.currentGasPrice(ctx, endpoint)
		if err != nil {
			return err
		}
		return a.requireFunds(ctx, endpoint, op, coins{}.plus(gasPrice.denom, feeFor(voteGas, gasPrice)), "the fee of a vote")
	})
}

// Vote implements chain.UpgradeProposer.
func (a *Adapter) Vote(ctx context.Context, request chain.VoteRequest) (chain.Receipt, error) {
	op, err := a.operatorFor(request.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, func(ctx context.Context, endpoint chain.Endpoint) (plannedTx, error) {
		return a.planVote(ctx, endpoint, op, request.Proposal)
	}, a.sendingExecutor(op, request.Origin))
}

func (a *Adapter) planVote(ctx context.Context, endpoint chain.Endpoint, op operator, proposalID uint64) (plannedTx, error) {
	// A QueryProposalResponse is encoded like a list with one proposal.
	page, height, err := queryAs(ctx, a, endpoint, pathProposal, message(nil).addUint(fieldProposalRequestID, proposalID), atLatestHeight, parseProposals)
	switch {
	case isNotFound(err):
		return plannedTx{}, fault.New(fault.Transient, "%s does not have proposal %d", endpoint, proposalID)
	case err != nil:
		return plannedTx{}, err
	case len(page.upgrades) == 0 || page.upgrades[0].Status != chain.InVotingPeriod:
		return noTxNeeded("proposal %d is not in its voting period", proposalID), nil
	}
	voteFields := message(nil).addUint(fieldVoteProposalID, proposalID).addString(fieldVoteVoter, op.account)
	switch _, _, err := a.query(ctx, endpoint, pathVote, voteFields, height); {
	case err == nil:
		return noTxNeeded("%s has already voted", op.account), nil
	case !isMissingVote(err):
		return plannedTx{}, err
	}
	return plannedTx{messageNames: "MsgVote", msgs: []message{packAny(urlVote, voteFields.addUint(fieldVoteOption, voteYes))}}, nil
}

// isMissingVote reports whether the error of a Vote query means that the account has not voted. It has to match the
// error's text, because x/gov uses the general code InvalidArgument for a missing vote.
func isMissingVote(err error) bool {
	var rejection *ABCIError
	return isNotFound(err) || errors.As(err, &rejection) && strings.Contains(rejection.Log, "not found for proposal")
}
