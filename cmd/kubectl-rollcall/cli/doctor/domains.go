package doctor

import (
	"cmp"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const domainsGuide = "docs/guides/failure-domains.md"

// checkFailureDomains reports whether the chain survives the loss of one failure domain: a Kubernetes node, a zone or a cluster. A domain
// whose loss would halt the chain fails the check only if spec.safety.survive names that kind of domain.
func (e *examination) checkFailureDomains(placement domains.Placement) {
	if !placement.Power.HasQuorum() { // the chain lacks a quorum already, which the consensus check reports
		return
	}
	for _, distribution := range placement.Distributions(e.network.Spec.Safety.Survive) {
		result, fix := diag.OK, placement.SuggestMoves(distribution.Kind)
		if distribution.Kind == v1alpha1.DomainZone && distribution.Unlocated.Live > 0 {
			fix = cmp.Or(fix,
				"label the Nodes with topology.kubernetes.io/zone; before Kubernetes 1.35, zones also need permission to get Nodes")
		}
		switch {
		case distribution.IfLost == domains.ChainContinues:
		case distribution.Kind == e.network.Spec.Safety.Survive:
			result = diag.Failed
		case distribution.IfLost == domains.ChainHalts:
			result = diag.Info
		default:
			result = diag.Unknown
		}
		if fix != "" {
			fix += " (" + domainsGuide + ")"
		}
		e.reportWithFix(diag.DomainLoss.Of(string(distribution.Kind)), result, remedy.Text(fix), "%s", distribution.DescribeRisk())
	}
}
