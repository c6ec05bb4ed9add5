//go:build sim

package sim

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	proposeUpgrade  history.Kind = "propose upgrade v2"
	passProposal    history.Kind = "pass the proposal"
	rejectProposal  history.Kind = "reject the proposal"
	enterProposal   history.Kind = "add the proposed upgrade to spec.upgrades"
	hideProposals   history.Kind = "fail the queries for proposals for N s"
	setCosmovisor   history.Kind = "set spec.workload.cosmovisor"
	printUnprepared history.Kind = "print the condition"
)

func init() {
	hiddenMethods[hideProposals] = chainmodel.MethodProposals
	for kind, act := range map[history.Kind]func(*world, history.Action){
		proposeUpgrade: func(w *world, _ history.Action) {
			w.chain.Proposals = []chain.Proposal{{ID: 7, Upgrade: chain.Upgrade{Name: "v2", Height: 100000}}}
		},
		passProposal: func(w *world, _ history.Action) {
			w.chain.Vote(w.chain.Proposals[0].Upgrade)
			w.chain.Proposals = nil
		},
		rejectProposal: func(w *world, _ history.Action) { w.chain.Proposals = nil },
		enterProposal:  func(w *world, _ history.Action) { w.setUpgrades([]v1alpha1.UpgradeSpec{{Name: "v2", Image: newImage}}) },
		hideProposals:  func(w *world, a history.Action) { w.hide(a.Kind, time.Duration(a.N)*time.Second) },
		setCosmovisor: func(w *world, _ history.Action) {
			w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-patch"}, `{"spec":{"workload":{"cosmovisor":true}}}`)
		},
		printUnprepared: func(w *world, _ history.Action) {
			if c := meta.FindStatusCondition(w.network().Status.Conditions, v1alpha1.ConditionUpgradeUnprepared); c != nil {
				w.tracef("unprepared=%s %s: %s", c.Status, c.Reason, c.Message)
			}
		},
	} {
		topicActions[kind] = func(w *world, a history.Action, _ *validator) { act(w, a) }
	}
}

func TestUpgradeAnnouncements(t *testing.T) {
	rolls := history.Setup{Watcher: true, DriftRoll: true}
	propose, pass, cancel, cosmovisor := on(proposeUpgrade, 0), on(passProposal, 0), on(history.CancelUpgrade, 0), on(setCosmovisor, 0)
	edit, show, hide := on(history.EditTemplate, 0), on(printUnprepared, 0).after(45*time.Second), action{Kind: hideProposals, N: 60}
	for name, c := range map[string]expectedTrace{
		"a vote warns and defers drift.roll": {
			history: scenario(rolls, propose, edit, show, on(rejectProposal, 0), show),
			shows:   `(?s)True ProposalInVoting: [^\n]*proposal 7.*is created.*False Prepared`, lacks: "(?s)is created.*> reject",
		},
		"an entry ends the warning":        {history: scenario(rolls, propose, show, on(enterProposal, 0), show), shows: "(?s)True ProposalInVoting.*False Prepared"},
		"a failed query keeps the warning": {history: scenario(rolls, propose, show, hide, show), shows: "(?s)> fail.*True ProposalInVoting"},
		"a failed query defers drift.roll": {history: scenario(rolls, hide, edit, show), shows: "is created", lacks: "(?s)is created.*> print"},
		"Cosmovisor raises no alert": {
			history: scenario(rolls, cosmovisor, propose, edit, show, show, pass, show, cancel, show),
			shows:   `(?s)is created.*> pass.*False Cosmovisor: the chain plans[^\n]*kubectl rollcall upgrade\n.*False Prepared`, lacks: "event UpgradeUnprepared",
		},
		"Cosmovisor with a pending template": {history: scenario(rolls, cosmovisor, propose, pass, show, edit, show, cancel), shows: "True NoEntry.*kubectl rollcall roll"},
	} {
		t.Run(name, c.check)
	}
}
