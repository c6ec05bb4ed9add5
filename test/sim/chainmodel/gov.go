package chainmodel

import (
	"context"
	"math/big"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// This file models the proposals that transactions submit. Like x/gov, it accepts the same proposal twice.

var voteRules = chain.VoteRules{
	Period: 2 * time.Minute, Deposit: "10000000stake", Quorum: big.NewRat(334, 1000), Threshold: big.NewRat(1, 2), Veto: big.NewRat(334, 1000),
}

type proposal struct {
	chain.ProposalRecord
	yes []string // operators
}

// Governs reports whether the message is a proposal or a vote.
func (m Message) Governs() bool { return m == Propose || m == Vote }

func (s *state) checkGovernance(tx Tx) error {
	if tx.Message == Propose {
		return nil
	}
	if id := int(tx.Proposal.ID); id <= len(s.proposals) && (!s.proposals[id-1].IsOpen() || slices.Contains(s.proposals[id-1].yes, tx.Operator)) {
		return errDone
	}
	return nil
}

func (s *state) govern(tx Tx, now time.Time) {
	if tx.Message == Vote {
		p := &s.proposals[tx.Proposal.ID-1]
		p.yes = append(slices.Clip(p.yes), tx.Operator)
		return
	}
	tx.Proposal.ID = uint64(len(s.proposals) + 1)
	s.proposals = append(s.proposals, proposal{ProposalRecord: chain.ProposalRecord{
		Proposal: tx.Proposal, Status: chain.InVotingPeriod, Proposer: tx.Operator, Run: tx.Run, Messages: 1, VotingEnd: now.Add(voteRules.Period),
	}})
}

// tally ends the votes whose period is over.
func (c *Chain) tally(b *block) {
	for i := range b.proposals {
		p := &b.proposals[i]
		if !p.IsOpen() || b.Time.Before(p.VotingEnd) {
			continue
		}
		var yes int64
		for _, operator := range p.yes {
			if v := b.validator(operator); v.Status == chain.Bonded {
				yes += v.Power
			}
		}
		switch total := (chain.Set{Members: b.members()}).TotalPower(); {
		case c.DelegatorsVoteNo || big.NewRat(yes, max(total, 1)).Cmp(voteRules.Quorum) < 0:
			p.Status = chain.ProposalRejected
		case p.Height <= b.Height || c.completed(p.Name):
			p.Status = chain.ProposalFailed
		default:
			p.Status, b.plan = chain.ProposalPassed, p.Upgrade
			if c.HandlerTooEarly {
				c.PanicHeight = b.Height + 1
			}
		}
	}
}

// Submitted returns the proposals that transactions have submitted, newest first.
func (c *Chain) Submitted() []chain.ProposalRecord { return c.head().submitted() }

func (s *state) submitted() (all []chain.ProposalRecord) {
	for _, p := range slices.Backward(s.proposals) {
		all = append(all, p.ProposalRecord)
	}
	return all
}

func (c *Chain) answerProposals(app *block, a *Answer) {
	a.Plan, a.Proposals, a.Submitted, a.Record.Height = app.plan, slices.Clone(c.Proposals), app.submitted(), app.Height
	for _, p := range a.Submitted {
		if p.IsOpen() {
			a.Proposals = append(a.Proposals, p.Proposal)
		}
	}
	for _, p := range c.Proposals {
		a.Submitted = append(a.Submitted, chain.ProposalRecord{Proposal: p, Status: chain.InVotingPeriod, Proposer: "stranger", Messages: 1})
	}
}

var _ chain.UpgradeProposer = (*Adapter)(nil)

// VoteRules implements chain.UpgradeProposer.
func (a *Adapter) VoteRules(ctx context.Context) (chain.VoteRules, error) {
	return voteRules, a.Check(ctx, nil)
}

// UpgradeProposals implements chain.UpgradeProposer.
func (a *Adapter) UpgradeProposals(ctx context.Context, minHeight int64) (all []chain.ProposalRecord, err error) {
	err = a.TryNodes(ctx, func(e chain.Endpoint, _ chain.Node) error {
		r, err := a.query(ctx, e, Query{Method: MethodProposals})
		all = r.Submitted
		if err == nil && r.Record.Height < minHeight {
			return fault.New(fault.Transient, "%s is at height %d", e, r.Record.Height)
		}
		return err
	})
	return all, err
}

// PreflightProposal implements chain.UpgradeProposer.
func (a *Adapter) PreflightProposal(ctx context.Context, r chain.ProposeRequest) error {
	_, err := a.simulate(ctx, newTx(Propose, r.Keys))
	return err
}

// Propose implements chain.UpgradeProposer, except that it does not search for the same proposal. So the simulator shows
// whether the run itself avoids a second one.
func (a *Adapter) Propose(ctx context.Context, r chain.ProposeRequest) (chain.Receipt, error) {
	tx := newTx(Propose, r.Keys)
	tx.Proposal.Upgrade, tx.Run = r.Upgrade, r.Origin.Run
	return a.send(ctx, tx, r.Keys, r.Origin, nil)
}

// PreflightVote implements chain.UpgradeProposer. The model has no fees.
func (*Adapter) PreflightVote(context.Context, keys.Validator) error { return nil }

// Vote implements chain.UpgradeProposer.
func (a *Adapter) Vote(ctx context.Context, r chain.VoteRequest) (chain.Receipt, error) {
	tx := newTx(Vote, r.Keys)
	tx.Proposal.ID = r.Proposal
	return a.send(ctx, tx, r.Keys, r.Origin, nil)
}
