package watch

import (
	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// This file defines the Prometheus metrics about failure domains: the Kubernetes nodes, zones and clusters whose
// validators can fail together. spec.safety.survive names the kind of domain whose loss the chain must survive.

var (
	domainPower     = newMetricDesc("domain_power", "Voting power of the network's validators in a Kubernetes node, zone or cluster.", "kind", "domain")
	domainLossHalts = newMetricDesc("domain_loss_halts",
		"1 if the loss of the Kubernetes node, zone or cluster would halt the chain, 0 if not; absent if that is unknown.",
		"kind", "domain")
	domainUnknownPower = newMetricDesc("domain_unknown_power", "Voting power of the network's validators whose Kubernetes node, zone or cluster is unknown.",
		"kind")
	survivalRequirementMet = newMetricDesc("survive_met",
		"1 while the chain is known to survive the loss that spec.safety.survive specifies, 0 otherwise; absent without that field.",
		"kind")
)

// collectDomains exports the voting power by failure domain.
func (s *sample) collectDomains(emit emitGauge) {
	mustSurvive := s.network.Spec.Safety.Survive
	for _, distribution := range s.Placement().Distributions(mustSurvive) {
		kind := string(distribution.Kind)
		emit(domainUnknownPower, float64(distribution.Unlocated.Power), kind)
		for _, domain := range distribution.Domains {
			emit(domainPower, float64(domain.Power), kind, domain.Name)
			if domain.IfLost != domains.OutcomeUnknown {
				emit(domainLossHalts, boolValue(domain.IfLost == domains.ChainHalts), kind, domain.Name)
			}
		}
		if distribution.Kind == mustSurvive {
			emit(survivalRequirementMet, boolValue(distribution.IfLost == domains.ChainContinues), kind)
		}
	}
}
