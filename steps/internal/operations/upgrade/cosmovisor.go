package upgrade

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// underCosmovisor returns the reason and the message of the condition UpgradeUnprepared for a plan that Cosmovisor
// handles without an entry in spec.upgrades. The reason is empty for any other plan.
func underCosmovisor(s *step.Session, u *workload.Units, planned chain.Upgrade) (reason string, message remedy.Advice) {
	message = remedy.Text("the chain plans " + Describe(planned.Name, planned.Height))
	switch {
	case network.UpgradeEntry(s.Network, planned.Name) != nil || !u.RunCosmovisor(s.Wanted.And(plan.RunningFollowers(u))):
		return "", remedy.None
	case slices.ContainsFunc(s.WantedNodes(), func(o int) bool { return u.Each[o].Old }):
		return ReasonNoEntry, remedy.New("%s, and Cosmovisor may lack its binary, because a pod template is pending; run: %s",
			message, remedy.Roll())
	case slices.ContainsFunc(s.WantedNodes(), s.Order.Uneditable):
		return v1alpha1.ReasonCosmovisor, remedy.New("%s; %s", message, plan.CosmovisorAdvice)
	}
	return v1alpha1.ReasonCosmovisor, remedy.New("%s; %s, and follow the upgrade with: %s", message, plan.CosmovisorAdvice, remedy.Upgrade())
}

// remindOfCosmovisor returns the reason and the message of the condition UpgradeUnprepared for an entry of
// spec.upgrades that has passed its checks. Neither the entry nor its image shows that Cosmovisor has the binary.
func remindOfCosmovisor(s *step.Session, u *workload.Units, planned *plan.Upgrading) (reason string, message remedy.Advice) {
	if planned.Itself && u.MayHideCosmovisor(s.Wanted) {
		return ReasonUnconfirmed, remedy.Text("the chain plans " + Describe(planned.Name, planned.Height) + "; " + plan.UnconfirmedCosmovisor)
	}
	if !slices.ContainsFunc(s.WantedNodes(), func(o int) bool { return u.Each[o].Switches }) {
		return "", remedy.None
	}
	return v1alpha1.ReasonCosmovisor, remedy.Text("the chain plans " + Describe(planned.Name, planned.Height) + "; " +
		plan.CosmovisorAdvice + ", because an image alone may not install it")
}

// hiddenCosmovisor returns a note to append to an alert if a pod's start script may run Cosmovisor, which would make
// the alert unnecessary. It returns "" if no pod suggests that.
func hiddenCosmovisor(s *step.Session, u *workload.Units) string {
	if !u.MayHideCosmovisor(s.Wanted) {
		return ""
	}
	return " (DAEMON_NAME is set: if Cosmovisor runs the nodes, set spec.workload.cosmovisor to true)"
}

// hasCosmovisorReminder reports whether UpgradeUnprepared holds a reminder about Cosmovisor, which only reconcile clears.
func hasCosmovisorReminder(n *v1alpha1.ValidatorNetwork) bool {
	c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	return c != nil && (c.Reason == v1alpha1.ReasonCosmovisor || c.Reason == ReasonUnconfirmed)
}
