package upgrade

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// underCosmovisor returns the reason and the message of UpgradeUnprepared for a plan that is left to
// Cosmovisor; no reason for any other plan.
func underCosmovisor(s *step.Session, u *workload.Units, planned chain.Upgrade) (reason, message string) {
	message = "the chain plans " + Describe(planned.Name, planned.Height)
	switch {
	case network.UpgradeEntry(s.Network, planned.Name) != nil || !u.RunCosmovisor(s.Wanted):
		return "", ""
	case slices.ContainsFunc(s.WantedNodes(), func(o int) bool { return u.Each[o].Old }):
		return ReasonNoEntry, message + ", and Cosmovisor may lack its binary, because a pod template is pending; run: kubectl rollcall roll"
	case slices.ContainsFunc(s.WantedNodes(), s.Order.WatchOnly):
		return v1alpha1.ReasonCosmovisor, message + "; " + plan.CosmovisorAdvice
	}
	return v1alpha1.ReasonCosmovisor, message + "; " + plan.CosmovisorAdvice + ", and follow the upgrade with: kubectl rollcall upgrade"
}

// remindOfCosmovisor returns the reason and the message of UpgradeUnprepared for an admitted entry of
// spec.upgrades. Neither the entry nor its image shows that Cosmovisor has the binary.
func remindOfCosmovisor(s *step.Session, u *workload.Units, planned *plan.Upgrading) (reason, message string) {
	if planned.Itself && u.MayHideCosmovisor(s.Wanted) {
		return ReasonUnconfirmed, "the chain plans " + Describe(planned.Name, planned.Height) + "; " + plan.UnconfirmedCosmovisor
	}
	if !slices.ContainsFunc(s.WantedNodes(), func(o int) bool { return u.Each[o].Switches }) {
		return "", ""
	}
	return v1alpha1.ReasonCosmovisor, "the chain plans " + Describe(planned.Name, planned.Height) + "; " + plan.CosmovisorAdvice + ", because an image alone may not install it"
}

// hiddenCosmovisor returns a clause for an alert that is needless if a start script runs Cosmovisor;
// empty if no pod suggests that.
func hiddenCosmovisor(s *step.Session, u *workload.Units) string {
	if !u.MayHideCosmovisor(s.Wanted) {
		return ""
	}
	return " (DAEMON_NAME is set: if Cosmovisor runs the nodes, set spec.workload.cosmovisor to true)"
}

// reminded reports whether UpgradeUnprepared holds a reminder about Cosmovisor, which only reconcile clears.
func reminded(n *v1alpha1.ValidatorNetwork) bool {
	c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	return c != nil && (c.Reason == v1alpha1.ReasonCosmovisor || c.Reason == ReasonUnconfirmed)
}
