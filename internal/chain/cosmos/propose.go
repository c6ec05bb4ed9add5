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

const (
	pathGovParams = "/cosmos.gov.v1.Query/Params"
	pathProposal  = "/cosmos.gov.v1.Query/Proposal"
	pathVote      = "/cosmos.gov.v1.Query/Vote"

	urlSubmitProposal = "/cosmos.gov.v1.MsgSubmitProposal"
	urlVote           = "/cosmos.gov.v1.MsgVote"
	voteYes           = 1

	// voteGas is more than a vote uses. A node cannot simulate a vote before its proposal exists.
	voteGas = 300_000
)

var _ chain.Proposer = (*Adapter)(nil)

// governance holds the parameters of x/gov and x/upgrade that a proposal needs.
type governance struct {
	chain.VoteRules
	deposit   coins
	authority string
}

func (a *Adapter) governance(ctx context.Context, e chain.Endpoint) (governance, error) {
	// SDK 0.47 requires params_type in the request, although it returns all parameters.
	g, _, err := queryAs(ctx, a, e, pathGovParams, message(nil).str(fieldGovParamsType, "voting"), 0, parseGovParams)
	hasTally := g.Quorum != nil && g.Threshold != nil && g.Veto != nil
	incomplete := err == nil && (g.Period <= 0 || !hasTally)
	if isUnknownPath(err) || incomplete || a.stakeless {
		return g, a.refuseProposal("that needs x/staking and the standard x/gov of Cosmos SDK 0.47 or later")
	}
	if err != nil {
		return g, err
	}
	g.authority, err = a.upgradeAuthority(ctx, e)
	return g, err
}

func (a *Adapter) refuseProposal(cause string) *fault.Error {
	return fault.New(fault.Refused, "Rollcall cannot propose an upgrade on chain %s", a.ChainID()).Because("%s", cause).
		Hint("schedule the upgrade with the chain's own CLI, then run: %s", remedy.UpgradeTo("IMAGE"))
}

// parseGovParams reads the cosmos.gov.v1.Params of a response, which has none before SDK 0.47.
func parseGovParams(raw []byte) (g governance, err error) {
	params, err := bytesField(raw, fieldGovParams)
	if err != nil {
		return g, err
	}
	shares := map[protowire.Number]**big.Rat{fieldGovQuorum: &g.Quorum, fieldGovThreshold: &g.Threshold, fieldGovVetoThreshold: &g.Veto}
	err = forEachField(params, func(f field) error {
		switch {
		case f.typ != protowire.BytesType:
		case f.num == fieldGovMinDeposit:
			denom, _ := bytesField(f.bytes, fieldCoinDenom) // readAmount reports a malformed coin
			amount, err := readAmount(f.bytes)
			if err != nil {
				return err
			}
			g.deposit = g.deposit.plus(string(denom), amount)
		case f.num == fieldGovVotingPeriod:
			sinceEpoch, err := decodeTimestamp(f.bytes) // a Duration has the same fields
			g.Period = sinceEpoch.Sub(time.Unix(0, 0))
			return err
		case shares[f.num] != nil:
			*shares[f.num], _ = parseDec(string(f.bytes)) // the caller refuses a missing share
		}
		return nil
	})
	g.Deposit = g.deposit.String()
	return g, err
}

// VoteRules implements chain.Proposer.
func (a *Adapter) VoteRules(ctx context.Context) (rules chain.VoteRules, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		g, err := a.governance(ctx, e)
		rules = g.VoteRules
		return err
	})
	return rules, err
}

// UpgradeProposals implements chain.Proposer.
func (a *Adapter) UpgradeProposals(ctx context.Context, minHeight int64) (all []chain.ProposalRecord, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		page, height, err := queryAs(ctx, a, e, pathProposals, newestProposals(recentProposals), 0, parseProposals)
		if err != nil {
			return err
		}
		all = page.upgrades
		return refuseOlder(e, height, minHeight)
	})
	return all, err
}

// PreflightProposal implements chain.Proposer.
func (a *Adapter) PreflightProposal(ctx context.Context, r chain.ProposeRequest) error {
	op, err := a.operator(r.Keys)
	if err != nil {
		return err
	}
	_, err = a.transact(ctx, op, a.proposalPlanner(op, r), func(ctx context.Context, p plan, _ bool) (chain.Receipt, error) {
		_, err := a.simulateCosts(ctx, op, p, voteGas, "the deposit with the fees")
		return chain.Receipt{}, err
	})
	return err
}

// Propose implements chain.Proposer.
func (a *Adapter) Propose(ctx context.Context, r chain.ProposeRequest) (chain.Receipt, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, a.proposalPlanner(op, r), a.sender(op, r.Origin))
}

func (a *Adapter) proposalPlanner(op operator, r chain.ProposeRequest) planner {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		acc, err := a.operatorAccount(ctx, e, op.account)
		if err != nil {
			return plan{}, err
		}
		var (
			g       governance
			page    proposalPage
			planned chain.Upgrade
		)
		err = concurrent.All(
			func() error { return refuseOlder(e, acc.height, r.MinHeight) },
			func() (err error) { g, err = a.governance(ctx, e); return err },
			func() (err error) {
				page, _, err = queryAs(ctx, a, e, pathProposals, newestProposals(recentProposals), acc.height, parseProposals)
				return err
			},
			func() (err error) {
				planned, _, err = queryAs(ctx, a, e, pathUpgrade, nil, acc.height, parseUpgrade)
				return err
			},
		)
		if err != nil {
			return plan{}, err
		}
		name := r.Upgrade.Name
		// Any account can submit a proposal without the full deposit. In the deposit period, only this proposer's counts.
		same := func(p chain.ProposalRecord) bool {
			ownOpen := p.Open() && p.Proposer == op.account
			return p.Name == name && (p.Status == chain.InVotingPeriod || ownOpen)
		}
		if planned.Name == name || slices.ContainsFunc(page.upgrades, same) {
			return nothingToDo("upgrade %q is already proposed", name), nil
		}
		p := plan{action: "MsgSubmitProposal", msgs: []message{msgProposeUpgrade(op, g, r)}, transfers: g.deposit, sequence: &acc.sequence}
		return p, a.requireFunds(ctx, e, op, g.deposit, "the deposit")
	}
}

// msgProposeUpgrade encodes the proposal. It omits the container image, because a proposal is public and the registry may be private.
func msgProposeUpgrade(op operator, g governance, r chain.ProposeRequest) message {
	u := r.Upgrade
	upgradePlan := message(nil).str(fieldPlanName, u.Name).uint(fieldPlanHeight, uint64(u.Height))
	upgrade := message(nil).str(fieldUpgradeAuthority, g.authority).embed(fieldUpgradePlan, upgradePlan)
	return packAny(urlSubmitProposal, message(nil).
		embed(fieldSubmitMessages, packAny(urlSoftwareUpgrade, upgrade)).
		coins(fieldSubmitDeposit, g.deposit).
		str(fieldSubmitProposer, op.account).
		str(fieldSubmitMetadata, runMetadata+r.Origin.Run).
		str(fieldSubmitTitle, "Upgrade "+u.Name).
		str(fieldSubmitSummary, fmt.Sprintf("Software upgrade %s at height %d.", u.Name, u.Height)))
}

// PreflightVote implements chain.Proposer.
func (a *Adapter) PreflightVote(ctx context.Context, k keys.Validator) error {
	op, err := a.operator(k)
	if err != nil {
		return err
	}
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		cost, err := a.currentGasPrice(ctx, e)
		if err != nil {
			return err
		}
		return a.requireFunds(ctx, e, op, coins{}.plus(cost.denom, feeFor(voteGas, cost)), "the fee of a vote")
	})
}

// Vote implements chain.Proposer.
func (a *Adapter) Vote(ctx context.Context, r chain.VoteRequest) (chain.Receipt, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planVote(ctx, e, op, r.Proposal)
	}, a.sender(op, r.Origin))
}

func (a *Adapter) planVote(ctx context.Context, e chain.Endpoint, op operator, id uint64) (plan, error) {
	// A QueryProposalResponse is encoded like a list with one proposal.
	page, height, err := queryAs(ctx, a, e, pathProposal, message(nil).uint(fieldProposalRequestID, id), 0, parseProposals)
	switch {
	case isNotFound(err):
		return plan{}, fault.New(fault.Transient, "%s does not have proposal %d", e, id)
	case err != nil:
		return plan{}, err
	case len(page.upgrades) == 0 || page.upgrades[0].Status != chain.InVotingPeriod:
		return nothingToDo("proposal %d is not in its voting period", id), nil
	}
	voter := message(nil).uint(fieldVoteProposalID, id).str(fieldVoteVoter, op.account)
	switch _, _, err := a.query(ctx, e, pathVote, voter, height); {
	case err == nil:
		return nothingToDo("%s has already voted", op.account), nil
	case !isMissingVote(err):
		return plan{}, err
	}
	return plan{action: "MsgVote", msgs: []message{packAny(urlVote, voter.uint(fieldVoteOption, voteYes))}}, nil
}

// isMissingVote matches the error text, because x/gov reports a missing vote as an invalid argument.
func isMissingVote(err error) bool {
	var r *Refusal
	return isNotFound(err) || errors.As(err, &r) && strings.Contains(r.Log, "not found for proposal")
}
