package cosmos

import (
	"context"
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// proposalPaths are the forms of one query. They agree in all field numbers that are read here.
var proposalPaths = []string{"/cosmos.gov.v1.Query/Proposals", "/atomone.gov.v1.Query/Proposals", "/cosmos.gov.v1beta1.Query/Proposals"}

const (
	urlSoftwareUpgrade = "/cosmos.upgrade.v1beta1.MsgSoftwareUpgrade"
	urlUpgradeProposal = "/cosmos.upgrade.v1beta1.SoftwareUpgradeProposal"

	statusVotingPeriod = 2
	// recentProposals bounds the search. x/gov decodes every proposal to filter by status, and the
	// node's consensus waits for that query.
	recentProposals = 100
)

var _ chain.Governed = (*Adapter)(nil)

// ProposedUpgradesAt implements chain.Governed for the newest proposals of x/gov.
func (a *Adapter) ProposedUpgradesAt(ctx context.Context, e chain.Endpoint) ([]chain.Proposal, error) {
	newest := message(nil).sub(4, message(nil).uint(3, 1).uint(5, 1))
	for _, path := range proposalPaths {
		page, height, err := ask(ctx, a, e, path, newest, 0, parseProposals)
		if isUnknownPath(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		from := binary.BigEndian.AppendUint64(nil, page.next-min(page.next, recentProposals))
		voting := message(nil).uint(1, statusVotingPeriod).sub(4, message(nil).bytes(1, from).uint(3, recentProposals))
		page, _, err = ask(ctx, a, e, path, voting, height, parseProposals)
		return page.upgrades, err
	}
	return nil, nil
}

type proposalPage struct {
	next     uint64 // above every ID of the page
	upgrades []chain.Proposal
}

func parseProposals(raw []byte) (page proposalPage, err error) {
	err = fields(raw, func(proposal field) error {
		if !proposal.is(1, protowire.BytesType) {
			return nil
		}
		var id uint64
		return fields(proposal.bytes, func(f field) error {
			switch {
			case f.is(1, protowire.VarintType):
				id, page.next = f.varint, max(page.next, f.varint+1)
			case f.is(2, protowire.BytesType):
				u, err := proposedPlan(f.bytes)
				if u.Height > 0 {
					page.upgrades = append(page.upgrades, chain.Proposal{ID: id, Upgrade: u})
				}
				return err
			}
			return nil
		})
	})
	return page, err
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
