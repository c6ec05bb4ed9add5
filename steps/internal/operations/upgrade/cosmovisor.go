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

// This file builds the messages of the ValidatorNetwork's condition UpgradeUnprepared for nodes that run Cosmovisor.
// Cosmovisor switches the binary without Rollcall, but only if the new binary is installed, which Rollcall cannot
// check.

// checkCosmovisorWithoutEntry returns the condition's reason and message if all nodes run Cosmovisor, and spec.upgrades
// does not list the planned upgrade. Otherwise the reason is empty.
func checkCosmovisorWithoutEntry(session *step.Session, states *workload.NodeStates, planned chain.Upgrade) (reason string, message remedy.Advice) {
	message = remedy.Text("the chain plans " + Describe(planned.Name, planned.Height))
	switch {
	case network.UpgradeEntry(session.Network, planned.Name) != nil || !states.AllRunCosmovisor(session.DesiredValidators.Union(plan.RunningFollowers(states))):
		return "", remedy.None
	case slices.ContainsFunc(session.DesiredNodes(), func(o int) bool { return states.ByOrdinal[o].IsOutdated }):
		return v1alpha1.ReasonNoEntry, remedy.New("%s, and Cosmovisor may lack its binary, because a pod template is pending; run: %s",
			message, remedy.Roll())
	case slices.ContainsFunc(session.DesiredNodes(), session.Layout.LacksPodTemplate):
		return v1alpha1.ReasonCosmovisor, remedy.New("%s; %s", message, plan.CosmovisorAdvice)
	}
	return v1alpha1.ReasonCosmovisor, remedy.New("%s; %s, and follow the upgrade with: %s", message, plan.CosmovisorAdvice, remedy.Upgrade())
}

// cosmovisorReminder returns the condition's reason and message for an entry of spec.upgrades that has passed its
// checks. The user is still reminded, because an entry with an image does not show that Cosmovisor has the new binary.
func cosmovisorReminder(session *step.Session, states *workload.NodeStates, planned *plan.Upgrade) (reason string, message remedy.Advice) {
	if planned.SwitchesInPlace && states.IsCosmovisorUncertain(session.DesiredValidators) {
		return v1alpha1.ReasonCosmovisorUnconfirmed, remedy.Text("the chain plans " + Describe(planned.Name, planned.Height) + "; " +
			plan.UnconfirmedCosmovisorWarning)
	}
	if !slices.ContainsFunc(session.DesiredNodes(), func(o int) bool { return states.ByOrdinal[o].RunsCosmovisor }) {
		return "", remedy.None
	}
	return v1alpha1.ReasonCosmovisor, remedy.Text("the chain plans " + Describe(planned.Name, planned.Height) + "; " +
		plan.CosmovisorAdvice + ", because an image alone may not install it")
}

// possibleCosmovisorNote returns text to append to an alert if a pod's start script may run Cosmovisor. The alert would
// be unnecessary in that case. It returns "" if no pod suggests Cosmovisor.
func possibleCosmovisorNote(session *step.Session, states *workload.NodeStates) string {
	if !states.IsCosmovisorUncertain(session.DesiredValidators) {
		return ""
	}
	return " (DAEMON_NAME is set: if Cosmovisor runs the nodes, set spec.workload.cosmovisor to true)"
}

// hasCosmovisorReminder reports whether the condition currently holds a reminder about Cosmovisor.
func hasCosmovisorReminder(vnet *v1alpha1.ValidatorNetwork) bool {
	condition := meta.FindStatusCondition(vnet.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	return condition != nil && (condition.Reason == v1alpha1.ReasonCosmovisor || condition.Reason == v1alpha1.ReasonCosmovisorUnconfirmed)
}
