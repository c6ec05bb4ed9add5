package cosmos

import (
	"context"
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// proposalPaths are the forms of one query. They agree in all field numbers that are read here.
var proposalPaths = []string{pathProposals, "/atomone.gov.v1.Query/Proposals", "/cosmos.gov.v1beta1.Query/Proposals"}

const (
	pathProposals = "/cosmos.gov.v1.Query/Proposals"

	urlSoftwareUpgrade = "/cosmos.upgrade.v1beta1.MsgSoftwareUpgrade"
	urlUpgradeProposal = "/cosmos.upgrade.v1beta1.SoftwareUpgradeProposal"

	// runMetadata precedes the UID of the run in the metadata of its proposal.
	runMetadata = "rollcall run="
	// recentProposals bounds the search. x/gov decodes every proposal to filter by status, and the
	// node's consensus waits for that query.
	recentProposals = 100
)

var _ chain.Governed = (*Adapter)(nil)

// ProposedUpgradesAt implements chain.Governed for the newest proposals of x/gov.
func (a *Adapter) ProposedUpgradesAt(ctx context.Context, e chain.Endpoint) ([]chain.Proposal, error) {
	for _, path := range proposalPaths {
		page, height, err := ask(ctx, a, e, path, newestProposals(1), 0, parseProposals)
		if isUnknownPath(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		from := binary.BigEndian.AppendUint64(nil, page.next-min(page.next, recentProposals))
		voting := message(nil).uint(1, uint64(chain.InVotingPeriod)).sub(4, message(nil).bytes(1, from).uint(3, recentProposals))
		page, _, err = ask(ctx, a, e, path, voting, height, parseProposals)
		var all []chain.Proposal
		for _, p := range page.upgrades {
			all = append(all, p.Proposal)
		}
		return all, err
	}
	return nil, nil
}

// newestProposals requests so many proposals in reverse order.
func newestProposals(limit uint64) message {
	return message(nil).sub(4, message(nil).uint(3, limit).uint(5, 1))
}

type proposalPage struct {
	next     uint64 // above every ID of the page
	upgrades []chain.ProposalRecord
}

func parseProposals(raw []byte) (page proposalPage, err error) {
	err = fields(raw, func(f field) error {
		if !f.is(1, protowire.BytesType) {
			return nil
		}
		p, plans, err := parseProposal(f.bytes)
		page.next = max(page.next, p.ID+1)
		for _, p.Upgrade = range plans {
			page.upgrades = append(page.upgrades, p)
		}
		return err
	})
	return page, err
}

// parseProposal reads a cosmos.gov.v1.Proposal, and the plans among its messages.
func parseProposal(raw []byte) (p chain.ProposalRecord, plans []chain.Upgrade, err error) {
	err = fields(raw, func(f field) (err error) {
		switch {
		case f.is(1, protowire.VarintType):
			p.ID = f.varint
		case f.is(2, protowire.BytesType):
			var u chain.Upgrade
			if u, err = proposedPlan(f.bytes); u.Height > 0 {
				plans = append(plans, u)
			}
			p.Messages++
		case f.is(3, protowire.VarintType):
			p.Status = chain.ProposalStatus(f.varint)
		case f.is(9, protowire.BytesType):
			p.VotingEnd, err = timestamp(f.bytes)
		case f.is(10, protowire.BytesType):
			if run, marked := strings.CutPrefix(string(f.bytes), runMetadata); marked {
				p.Run = run
			}
		case f.is(13, protowire.BytesType):
			p.Proposer = string(f.bytes)
		case f.is(15, protowire.BytesType):
			p.Reason = fault.Clip(string(f.bytes), 500)
		}
		return err
	})
	return p, plans, err
}

// proposedPlan returns the plan in a proposal's message or legacy content; zero if there is none.
func proposedPlan(packed []byte) (chain.Upgrade, error) {
	url, value, err := unpackAny(packed)
	if err == nil && strings.HasSuffix(url, ".gov.v1.MsgExecLegacyContent") {
		if packed, err = sub(value, 1); err == nil {
			url, value, err = unpackAny(packed)
		}
	}
	var plan []byte
	switch {
	case err != nil:
	case url == urlSoftwareUpgrade:
		plan, err = sub(value, 2)
	case url == urlUpgradeProposal:
		plan, err = sub(value, 3)
	case url == "/ibc.core.client.v1.MsgIBCSoftwareUpgrade":
		plan, err = sub(value, 1)
	}
	if err != nil {
		return chain.Upgrade{}, err
	}
	return parsePlan(plan)
}
