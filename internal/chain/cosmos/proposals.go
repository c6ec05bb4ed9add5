package cosmos

import (
	"context"
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file finds the software upgrade proposals in x/gov.

// proposalPaths are the variants of the Proposals query. All variants have the same numbers for the fields that are
// read here.
var proposalPaths = []string{pathProposals, "/atomone.gov.v1.Query/Proposals", "/cosmos.gov.v1beta1.Query/Proposals"}

const (
	pathProposals = "/cosmos.gov.v1.Query/Proposals"

	urlSoftwareUpgrade = "/cosmos.upgrade.v1beta1.MsgSoftwareUpgrade"
	urlUpgradeProposal = "/cosmos.upgrade.v1beta1.SoftwareUpgradeProposal"

	// runMetadataPrefix starts the metadata of Rollcall's proposals. It is followed by the UID of the run, that is, of
	// the execution of the operation that has submitted the proposal.
	runMetadata = "rollcall run="
	// maxRecentProposals limits the search. x/gov decodes every proposal to filter by status, and the
	// query blocks the node's consensus meanwhile.
	recentProposals = 100
)

var _ chain.Governed = (*Adapter)(nil)

// ProposedUpgradesAt implements chain.Governed for the newest proposals of x/gov.
func (a *Adapter) ProposedUpgradesAt(ctx context.Context, endpoint chain.Endpoint) ([]chain.Proposal, error) {
	for _, path := range proposalPaths {
		page, height, err := queryAs(ctx, a, endpoint, path, newestProposals(1), atLatestHeight, parseProposals)
		if isUnknownPath(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		// x/gov stores proposals by big-endian ID, so this page key skips all but the recent proposals.
		startKey := binary.BigEndian.AppendUint64(nil, page.next-min(page.next, recentProposals))
		pagination := message(nil).bytes(fieldPageKey, startKey).uint(fieldPageLimit, recentProposals)
		request := message(nil).uint(fieldProposalsStatus, uint64(chain.InVotingPeriod)).embed(fieldProposalsPagination, pagination)
		page, _, err = queryAs(ctx, a, endpoint, path, request, height, parseProposals)
		var proposals []chain.Proposal
		for _, proposal := range page.upgrades {
			proposals = append(proposals, proposal.Proposal)
		}
		return proposals, err
	}
	return nil, nil
}

// newestProposalsRequest builds a request for the newest proposals, at most limit.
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
		proposal, plans, err := parseProposal(f.bytes)
		page.next = max(page.next, proposal.ID+1)
		for _, upgrade := range plans {
			proposal.Upgrade = upgrade
			page.upgrades = append(page.upgrades, proposal)
		}
		return err
	})
	return page, err
}

// parseProposal reads a cosmos.gov.v1.Proposal, and the upgrade plans in its messages.
func parseProposal(raw []byte) (proposal chain.ProposalRecord, plans []chain.Upgrade, err error) {
	err = forEachField(raw, func(f field) (err error) {
		switch {
		case f.is(fieldProposalID, protowire.VarintType):
			proposal.ID = f.varint
		case f.is(fieldProposalMessages, protowire.BytesType):
			var upgrade chain.Upgrade
			upgrade, err = proposedPlan(f.bytes)
			if upgrade.Height > 0 {
				plans = append(plans, upgrade)
			}
			proposal.Messages++
		case f.is(fieldProposalStatus, protowire.VarintType):
			proposal.Status = chain.ProposalStatus(f.varint)
		case f.is(fieldProposalVotingEnd, protowire.BytesType):
			proposal.VotingEnd, err = decodeTimestamp(f.bytes)
		case f.is(fieldProposalMetadata, protowire.BytesType):
			if run, marked := strings.CutPrefix(string(f.bytes), runMetadata); marked {
				proposal.Run = run
			}
		case f.is(fieldProposalProposer, protowire.BytesType):
			proposal.Proposer = string(f.bytes)
		case f.is(fieldProposalFailedReason, protowire.BytesType):
			proposal.Reason = fault.Clip(string(f.bytes), 500)
		}
		return err
	})
	return proposal, plans, err
}

// parseProposedPlan returns the plan in a proposal's message or legacy content; zero if there is none.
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
