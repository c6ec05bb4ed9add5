package watch

import (
	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

var (
	domainPower     = describe("domain_power", "Voting power of the network's validators in a Kubernetes node, zone or cluster.", "kind", "domain")
	domainHalts     = describe("domain_loss_halts", "1 if the loss of the Kubernetes node, zone or cluster would halt the chain, 0 if not; absent if that is unknown.", "kind", "domain")
	domainUnlocated = describe("domain_unknown_power", "Voting power of the network's validators whose Kubernetes node, zone or cluster is unknown.", "kind")
	surviveMet      = describe("survive_met", "1 while the chain is known to survive the loss that spec.safety.survive specifies, 0 otherwise; absent without that field.", "kind")
)

// collectDomains exports the voting power by failure domain.
func (s *sample) collectDomains(gauge emitGauge) {
	survive := s.network.Spec.Safety.Survive
	for _, spread := range s.Placement().Spreads(survive) {
		kind := string(spread.Kind)
		gauge(domainUnlocated, float64(spread.Unlocated.Power), kind)
		for _, d := range spread.Domains {
			gauge(domainPower, float64(d.Power), kind, d.Name)
			if d.IfLost != domains.Unknown {
				gauge(domainHalts, boolValue(d.IfLost == domains.Halts), kind, d.Name)
			}
		}
		if spread.Kind == survive {
			gauge(surviveMet, boolValue(spread.IfLost == domains.Continues), kind)
		}
	}
}
