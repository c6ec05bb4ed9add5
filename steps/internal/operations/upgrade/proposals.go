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

// votes are the upgrade proposals in their voting period.
type votes struct {
	proposals []chain.Proposal
	unknown   bool
	// cosmovisor is true if the pods run Cosmovisor. They then need the new binary before the height, but no entry
	// in spec.upgrades.
	cosmovisor bool
	// hidden is the note for a network whose start script may run Cosmovisor. See hiddenCosmovisor.
	hidden string
}

// readVotes queries the upgrade proposals. It must precede the query for the chain's plan, so that a proposal that
// passes between the two queries appears in both results rather than in neither. A failure is only logged, so that
// reconcile continues with its repairs.
func readVotes(ctx context.Context, s *step.Session, c *census.Census) votes {
	governed, ok := s.Adapter.(chain.Governed)
	if !ok {
		return votes{}
	}
	if c == nil || c.Halted() || len(s.Sources(c)) == 0 {
		return votes{unknown: true}
	}
	all, err := governed.ProposedUpgradesAt(ctx, s.Sources(c)[0].Endpoint)
	if err != nil {
		s.Log.Warn("the chain's upgrade proposals are unknown", "error", err)
	}
	// x/upgrade rejects a plan whose height has passed.
	all = slices.DeleteFunc(all, func(p chain.Proposal) bool { return p.Height <= c.Height })
	return votes{proposals: all, unknown: err != nil, cosmovisor: c.Units.RunCosmovisor(s.Wanted), hidden: hiddenCosmovisor(s, c.Units)}
}

// hold returns why reconcile must not roll out a pod template, which may contain the proposed binary. It returns ""
// if a rollout is allowed.
func (v votes) hold() string {
	switch {
	case v.cosmovisor:
	case v.unknown:
		return "the chain's upgrade proposals are unknown"
	case len(v.proposals) > 0:
		return describeVote(v.proposals[0])
	}
	return ""
}

// announce returns the reason and the message of the condition UpgradeUnprepared. The given reason, which concerns
// the chain's plan, takes precedence over the proposals. An earlier warning stays while the proposals are unknown.
func (v votes) announce(s *step.Session, reason string, message remedy.Advice) (string, remedy.Advice) {
	if reason != "" {
		return reason, message
	}
	c := meta.FindStatusCondition(s.Network.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	if v.unknown && c != nil && c.Reason == v1alpha1.ReasonProposalInVoting {
		return c.Reason, network.Advice(s.Network, c.Message)
	}
	for _, p := range v.proposals {
		switch {
		case v.cosmovisor:
			return v1alpha1.ReasonCosmovisor, remedy.Text(describeVote(p) + "; " + plan.CosmovisorAdvice)
		case slices.ContainsFunc(s.WantedNodes(), s.Order.Uneditable):
			return v1alpha1.ReasonProposalInVoting, remedy.Text(describeVote(p) + v.hidden + "; prepare the upgrade with the tool that manages the pods")
		case network.UpgradeEntry(s.Network, p.Name) == nil:
			return v1alpha1.ReasonProposalInVoting, remedy.New("%s; add its name and image to spec.upgrades: %s",
				describeVote(p)+v.hidden, edit.Network(s.Network))
		}
	}
	return "", remedy.None
}

func describeVote(p chain.Proposal) string {
	// Any account can submit a proposal, with a name of any length.
	return fmt.Sprintf("the chain is voting on %s (proposal %d)", Describe(fault.Clip(p.Name, 253), p.Height), p.ID)
}
