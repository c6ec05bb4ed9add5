package upgrade

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file warns about an upgrade while the chain is still voting on it, so that a user can prepare it in time. The
// warning is the ValidatorNetwork's condition UpgradeUnprepared, which the periodic reconciliation maintains.

// openProposals are the upgrade proposals that are in their voting period.
type openProposals struct {
	proposals   []chain.Proposal
	queryFailed bool // the proposals are unknown
	// usesCosmovisor is true if the pods run Cosmovisor. They then need the new binary before the height, but no entry
	// in spec.upgrades.
	usesCosmovisor bool
	// cosmovisorNote is the result of possibleCosmovisorNote.
	cosmovisorNote string
}

// readOpenProposals queries the upgrade proposals. Call it before the query for the chain's plan, so that a proposal
// that passes between the two queries appears in both results rather than in neither. A failure is only logged, so that
// the reconciliation continues with its other work.
func readOpenProposals(ctx context.Context, session *step.Session, snapshot *census.Census) openProposals {
	reporter, ok := session.Adapter.(chain.ProposalReporter)
	if !ok {
		return openProposals{}
	}
	if snapshot == nil || snapshot.IsHalted() || len(session.DataSources(snapshot)) == 0 {
		return openProposals{queryFailed: true}
	}
	proposals, err := reporter.ProposedUpgradesAt(ctx, session.DataSources(snapshot)[0].Endpoint)
	if err != nil {
		session.Log.Warn("the chain's upgrade proposals are unknown", "error", err)
	}
	// x/upgrade rejects a plan whose height has passed.
	proposals = slices.DeleteFunc(proposals, func(p chain.Proposal) bool { return p.Height <= snapshot.Height })
	return openProposals{proposals: proposals, queryFailed: err != nil, usesCosmovisor: snapshot.NodeStates.AllRunCosmovisor(session.DesiredValidators),
		cosmovisorNote: possibleCosmovisorNote(session, snapshot.NodeStates)}
}

// rolloutBlockReason returns why the reconciliation must not roll out a changed pod template now, or "" if it may.
// During a vote, the template may contain the proposed binary, which must not run before the upgrade's height.
func (open openProposals) rolloutBlockReason() string {
	switch {
	case open.usesCosmovisor: // Cosmovisor does not start the new binary before the height
	case open.queryFailed:
		return "the chain's upgrade proposals are unknown"
	case len(open.proposals) > 0:
		return describeVote(open.proposals[0])
	}
	return ""
}

// unpreparedReason returns the reason and the message of the condition UpgradeUnprepared. If the caller already has a
// reason, which is about the chain's plan, that reason is kept. While the proposals are unknown, an earlier warning
// about a proposal is kept.
func (open openProposals) unpreparedReason(session *step.Session, reason string, message remedy.Advice) (string, remedy.Advice) {
	if reason != "" {
		return reason, message
	}
	condition := meta.FindStatusCondition(session.Network.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	if open.queryFailed && condition != nil && condition.Reason == v1alpha1.ReasonProposalInVoting {
		return condition.Reason, network.AdviceFromMessage(session.Network, condition.Message)
	}
	for _, proposal := range open.proposals {
		switch {
		case open.usesCosmovisor:
			return v1alpha1.ReasonCosmovisor, remedy.Text(describeVote(proposal) + "; " + plan.CosmovisorAdvice)
		case slices.ContainsFunc(session.DesiredNodes(), session.Layout.LacksPodTemplate):
			return v1alpha1.ReasonProposalInVoting,
				remedy.Text(describeVote(proposal) + open.cosmovisorNote + "; prepare the upgrade with the tool that manages the pods")
		case network.UpgradeEntry(session.Network, proposal.Name) == nil:
			return v1alpha1.ReasonProposalInVoting, remedy.New("%s; add its name and image to spec.upgrades: %s",
				describeVote(proposal)+open.cosmovisorNote, edit.Network(session.Network))
		}
	}
	return "", remedy.None
}

func describeVote(proposal chain.Proposal) string {
	// Any account can submit a proposal, with a name of any length.
	const maxNameLength = 253
	return fmt.Sprintf("the chain is voting on %s (proposal %d)", Describe(fault.Truncate(proposal.Name, maxNameLength), proposal.Height), proposal.ID)
}
