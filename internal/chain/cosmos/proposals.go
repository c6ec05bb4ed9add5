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

// proposalPaths are the paths of the Proposals query in different versions and forks of x/gov. The protobuf fields
// that this file reads have the same numbers in all of them.
var proposalPaths = []string{pathProposals, "/atomone.gov.v1.Query/Proposals", "/cosmos.gov.v1beta1.Query/Proposals"}

const (
	pathProposals = "/cosmos.gov.v1.Query/Proposals"

	urlSoftwareUpgrade = "/cosmos.upgrade.v1beta1.MsgSoftwareUpgrade"
	urlUpgradeProposal = "/cosmos.upgrade.v1beta1.SoftwareUpgradeProposal"

	// runMetadataPrefix starts the metadata of Rollcall's proposals. The prefix is followed by the UID of the run that
	// submitted the proposal.
	runMetadataPrefix = "rollcall run="
	// maxRecentProposals is how many of the newest proposals are searched. A search of all proposals would be too slow:
	// x/gov decodes each proposal to filter by status, and the node's consensus is blocked while the query runs.
	maxRecentProposals = 100
)

var _ chain.ProposalReporter = (*Adapter)(nil)

// ProposedUpgradesAt implements chain.ProposalReporter for the newest proposals of x/gov.
func (a *Adapter) ProposedUpgradesAt(ctx context.Context, endpoint chain.Endpoint) ([]chain.Proposal, error) {
	for _, path := range proposalPaths {
		page, height, err := queryAs(ctx, a, endpoint, path, newestProposalsRequest(1), atLatestHeight, parseProposals)
		if isUnknownPath(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		// x/gov stores proposals by big-endian ID, so this page key skips all but the recent proposals.
		startKey := binary.BigEndian.AppendUint64(nil, page.nextID-min(page.nextID, maxRecentProposals))
		pagination := message(nil).addBytes(fieldPageKey, startKey).addUint(fieldPageLimit, maxRecentProposals)
		request := message(nil).addUint(fieldProposalsStatus, uint64(chain.InVotingPeriod)).addMessage(fieldProposalsPagination, pagination)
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
func newestProposalsRequest(limit uint64) message {
	return message(nil).addMessage(fieldProposalsPagination, message(nil).addUint(fieldPageLimit, limit).addUint(fieldPageReverse, 1))
}

type proposalPage struct {
	nextID   uint64 // the page's highest proposal ID plus one
	upgrades []chain.ProposalRecord
}

func parseProposals(raw []byte) (page proposalPage, err error) {
	err = forEachField(raw, func(f field) error {
		if !f.matches(fieldQueryResult, protowire.BytesType) {
			return nil
		}
		proposal, plans, err := parseProposal(f.bytes)
		page.nextID = max(page.nextID, proposal.ID+1)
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
		case f.matches(fieldProposalID, protowire.VarintType):
			proposal.ID = f.varint
		case f.matches(fieldProposalMessages, protowire.BytesType):
			var upgrade chain.Upgrade
			upgrade, err = parseProposedPlan(f.bytes)
			if upgrade.Height > 0 {
				plans = append(plans, upgrade)
			}
			proposal.Messages++
		case f.matches(fieldProposalStatus, protowire.VarintType):
			proposal.Status = chain.ProposalStatus(f.varint)
		case f.matches(fieldProposalVotingEnd, protowire.BytesType):
			proposal.VotingEnd, err = decodeTimestamp(f.bytes)
		case f.matches(fieldProposalMetadata, protowire.BytesType):
			if run, marked := strings.CutPrefix(string(f.bytes), runMetadataPrefix); marked {
				proposal.Run = run
			}
		case f.matches(fieldProposalProposer, protowire.BytesType):
			proposal.Proposer = string(f.bytes)
		case f.matches(fieldProposalFailedReason, protowire.BytesType):
			proposal.Reason = fault.Truncate(string(f.bytes), 500)
		}
		return err
	})
	return proposal, plans, err
}

// parseProposedPlan returns the plan in a proposal's message or legacy content; zero if there is none.
func parseProposedPlan(packed []byte) (chain.Upgrade, error) {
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
