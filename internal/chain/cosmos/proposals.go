package cosmos

import (
	"context"
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// proposalPaths are the variants of the Proposals query. They agree in all field numbers that are read here.
var proposalPaths = []string{pathProposals, "/atomone.gov.v1.Query/Proposals", "/cosmos.gov.v1beta1.Query/Proposals"}

const (
	pathProposals = "/cosmos.gov.v1.Query/Proposals"

	urlSoftwareUpgrade = "/cosmos.upgrade.v1beta1.MsgSoftwareUpgrade"
	urlUpgradeProposal = "/cosmos.upgrade.v1beta1.SoftwareUpgradeProposal"

	// runMetadata starts the metadata of Rollcall's proposals. The UID of the workflow run follows it.
	runMetadata = "rollcall run="
	// recentProposals limits the search. x/gov decodes every proposal to filter by status, and the
	// query blocks the node's consensus meanwhile.
	recentProposals = 100
)

var _ chain.Governed = (*Adapter)(nil)

// ProposedUpgradesAt implements chain.Governed for the newest proposals of x/gov.
func (a *Adapter) ProposedUpgradesAt(ctx context.Context, e chain.Endpoint) ([]chain.Proposal, error) {
	for _, path := range proposalPaths {
		page, height, err := queryAs(ctx, a, e, path, newestProposals(1), 0, parseProposals)
		if isUnknownPath(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		// x/gov stores proposals by big-endian ID, so this page key skips all but the recent proposals.
		from := binary.BigEndian.AppendUint64(nil, page.next-min(page.next, recentProposals))
		pagination := message(nil).bytes(fieldPageKey, from).uint(fieldPageLimit, recentProposals)
		voting := message(nil).uint(fieldProposalsStatus, uint64(chain.InVotingPeriod)).embed(fieldProposalsPagination, pagination)
		page, _, err = queryAs(ctx, a, e, path, voting, height, parseProposals)
		var all []chain.Proposal
		for _, p := range page.upgrades {
			all = append(all, p.Proposal)
		}
		return all, err
	}
	return nil, nil
}

// newestProposals builds a request for the newest proposals, at most limit.
func newestProposals(limit uint64) message {
	return message(nil).embed(fieldProposalsPagination, message(nil).uint(fieldPageLimit, limit).uint(fieldPageReverse, 1))
}

type proposalPage struct {
	next     uint64 // the page's highest proposal ID plus one
	upgrades []chain.ProposalRecord
}

func parseProposals(raw []byte) (page proposalPage, err error) {
	err = forEachField(raw, func(f field) error {
		if !f.is(fieldQueryResult, protowire.BytesType) {
			return nil
		}
		p, plans, err := parseProposal(f.bytes)
		page.next = max(page.next, p.ID+1)
		for _, upgrade := range plans {
			p.Upgrade = upgrade
			page.upgrades = append(page.upgrades, p)
		}
		return err
	})
	return page, err
}

// parseProposal reads a cosmos.gov.v1.Proposal, and the upgrade plans in its messages.
func parseProposal(raw []byte) (p chain.ProposalRecord, plans []chain.Upgrade, err error) {
	err = forEachField(raw, func(f field) (err error) {
		switch {
		case f.is(fieldProposalID, protowire.VarintType):
			p.ID = f.varint
		case f.is(fieldProposalMessages, protowire.BytesType):
			var u chain.Upgrade
			u, err = proposedPlan(f.bytes)
			if u.Height > 0 {
				plans = append(plans, u)
			}
			p.Messages++
		case f.is(fieldProposalStatus, protowire.VarintType):
			p.Status = chain.ProposalStatus(f.varint)
		case f.is(fieldProposalVotingEnd, protowire.BytesType):
			p.VotingEnd, err = decodeTimestamp(f.bytes)
		case f.is(fieldProposalMetadata, protowire.BytesType):
			if run, marked := strings.CutPrefix(string(f.bytes), runMetadata); marked {
				p.Run = run
			}
		case f.is(fieldProposalProposer, protowire.BytesType):
			p.Proposer = string(f.bytes)
		case f.is(fieldProposalFailedReason, protowire.BytesType):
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
		packed, err = bytesField(value, fieldLegacyContent)
		if err == nil {
			url, value, err = unpackAny(packed)
		}
	}
	var plan []byte
	switch {
	case err != nil:
	case url == urlSoftwareUpgrade:
		plan, err = bytesField(value, fieldUpgradePlan)
	case url == urlUpgradeProposal:
		plan, err = bytesField(value, fieldUpgradeProposalPlan)
	case url == "/ibc.core.client.v1.MsgIBCSoftwareUpgrade":
		plan, err = bytesField(value, fieldIBCUpgradePlan)
	}
	if err != nil {
		return chain.Upgrade{}, err
	}
	return parsePlan(plan)
}
