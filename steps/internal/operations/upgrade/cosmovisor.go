package upgrade

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Rollcall cannot see Cosmovisor's directory.
const cosmovisorAdvice = "make sure that Cosmovisor has the new binary on every node"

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
		return v1alpha1.ReasonCosmovisor, message + "; " + cosmovisorAdvice
	}
	return v1alpha1.ReasonCosmovisor, message + "; " + cosmovisorAdvice + ", and follow the upgrade with: kubectl rollcall upgrade"
}
