package doctor

import (
	"cmp"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const domainsGuide = "docs/guides/failure-domains.md"

// checkFailureDomains reports whether the chain survives the loss of one Kubernetes node, zone or cluster. The check
// fails only for the kind of domain that spec.safety.survive requires.
func (x *examination) checkFailureDomains(set domains.Set) {
	if !set.Power.OK() { // the check of consensus reports the halt
		return
	}
	for _, s := range set.Spreads(x.network.Spec.Safety.Survive) {
		result, fix := OK, set.Suggest(s.Kind)
		if s.Kind == v1alpha1.DomainZone && s.Unlocated.Live > 0 {
			fix = cmp.Or(fix,
				"label the Nodes with topology.kubernetes.io/zone; before Kubernetes 1.35, zones also need permission to get Nodes")
		}
		switch {
		case s.IfLost == domains.Continues:
		case s.Kind == x.network.Spec.Safety.Survive:
			result = Failed
		case s.IfLost == domains.Halts:
			result = Differs
		default:
			result = Unknown
		}
		if fix != "" {
			fix += " (" + domainsGuide + ")"
		}
		x.add("loss of a "+string(s.Kind), result, remedy.Text(fix), "%s", s.Verdict())
	}
}
