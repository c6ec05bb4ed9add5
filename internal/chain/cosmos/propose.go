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

// governance is what a proposal needs to know about x/gov and x/upgrade.
type governance struct {
	chain.VoteRules
	deposit   coins
	authority string
}

func (a *Adapter) governance(ctx context.Context, e chain.Endpoint) (governance, error) {
	// SDK 0.47 requires a type of parameters, although it returns all of them.
	g, _, err := ask(ctx, a, e, pathGovParams, message(nil).str(1, "voting"), 0, parseGovParams)
	incomplete := err == nil && (g.Period <= 0 || g.Quorum == nil || g.Threshold == nil || g.Veto == nil)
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
	params, err := sub(raw, 4)
	if err != nil {
		return g, err
	}
	shares := map[protowire.Number]**big.Rat{4: &g.Quorum, 5: &g.Threshold, 6: &g.Veto}
	err = fields(params, func(f field) error {
		switch {
		case f.typ != protowire.BytesType:
		case f.num == 1:
			denom, _ := sub(f.bytes, 1) // readAmount reports a malformed coin
			amount, err := readAmount(f.bytes)
			if err != nil {
				return err
			}
			g.deposit = g.deposit.plus(string(denom), amount)
		case f.num == 3:
			sinceEpoch, err := timestamp(f.bytes) // a Duration has the same fields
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
		page, height, err := ask(ctx, a, e, pathProposals, newestProposals(recentProposals), 0, parseProposals)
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
	_, err = a.effect(ctx, op, a.proposing(op, r), func(ctx context.Context, p plan, _ bool) (chain.Receipt, error) {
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
	return a.effect(ctx, op, a.proposing(op, r), a.sending(op, r.Origin))
}

func (a *Adapter) proposing(op operator, r chain.ProposeRequest) decision {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		acc, err := a.account(ctx, e, op.account)
		if err != nil {
			return plan{}, err
		}
		var (
			g       governance
			page    proposalPage
			planned chain.Upgrade
		)
		err = atOnce(
			func() error { return refuseOlder(e, acc.height, r.MinHeight) },
			func() (err error) { g, err = a.governance(ctx, e); return err },
			func() (err error) {
				page, _, err = ask(ctx, a, e, pathProposals, newestProposals(recentProposals), acc.height, parseProposals)
				return err
			},
			func() (err error) {
				planned, _, err = ask(ctx, a, e, pathUpgrade, nil, acc.height, parseUpgrade)
				return err
			},
		)
		if err != nil {
			return plan{}, err
		}
		name := r.Upgrade.Name
		// Any account can leave a proposal in its deposit period, so only the proposer's own counts there.
		same := func(p chain.ProposalRecord) bool {
			return p.Name == name && (p.Status == chain.InVotingPeriod || p.Open() && p.Proposer == op.account)
		}
		if planned.Name == name || slices.ContainsFunc(page.upgrades, same) {
			return already("upgrade %q is already proposed", name), nil
		}
		p := plan{action: "MsgSubmitProposal", msgs: []message{msgProposeUpgrade(op, g, r)}, transfers: g.deposit, sequence: &acc.sequence}
		return p, a.requireFunds(ctx, e, op, g.deposit, "the deposit")
	}
}

// msgProposeUpgrade leaves out the image, because a proposal is public and the registry may not be.
func msgProposeUpgrade(op operator, g governance, r chain.ProposeRequest) message {
	u := r.Upgrade
	upgrade := packAny(urlSoftwareUpgrade, message(nil).str(1, g.authority).sub(2, message(nil).str(1, u.Name).uint(3, uint64(u.Height))))
	return packAny(urlSubmitProposal, message(nil).sub(1, upgrade).coins(2, g.deposit).str(3, op.account).str(4, runMetadata+r.Origin.Run).
		str(5, "Upgrade "+u.Name).str(6, fmt.Sprintf("Software upgrade %s at height %d.", u.Name, u.Height)))
}

// PreflightVote implements chain.Proposer.
func (a *Adapter) PreflightVote(ctx context.Context, k keys.Validator) error {
	op, err := a.operator(k)
	if err != nil {
		return err
	}
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		cost, err := a.price(ctx, e)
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
	return a.effect(ctx, op, func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planVote(ctx, e, op, r.Proposal)
	}, a.sending(op, r.Origin))
}

func (a *Adapter) planVote(ctx context.Context, e chain.Endpoint, op operator, id uint64) (plan, error) {
	// The response has the form of a page with one proposal.
	page, height, err := ask(ctx, a, e, pathProposal, message(nil).uint(1, id), 0, parseProposals)
	switch {
	case isNotFound(err):
		return plan{}, fault.New(fault.Transient, "%s does not have proposal %d", e, id)
	case err != nil:
		return plan{}, err
	case len(page.upgrades) == 0 || page.upgrades[0].Status != chain.InVotingPeriod:
		return already("proposal %d is not in its voting period", id), nil
	}
	voter := message(nil).uint(1, id).str(2, op.account)
	switch _, _, err := a.query(ctx, e, pathVote, voter, height); {
	case err == nil:
		return already("%s has already voted", op.account), nil
	case !isMissingVote(err):
		return plan{}, err
	}
	return plan{action: "MsgVote", msgs: []message{packAny(urlVote, voter.uint(3, voteYes))}}, nil
}

// isMissingVote reads the text, because x/gov reports a missing vote as an invalid argument.
func isMissingVote(err error) bool {
	var r *Refusal
	return isNotFound(err) || errors.As(err, &r) && strings.Contains(r.Log, "not found for proposal")
}
