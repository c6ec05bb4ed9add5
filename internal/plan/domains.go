package plan

import (
	"fmt"
	"io"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// maxShownDomains limits how many failure domains of each kind a plan lists, because the plan must fit into a
// workflow step's output.
const maxShownDomains = 8

// DomainForecast shows how the voting power will be distributed over one kind of failure domain after a plan. A failure
// domain is a Kubernetes node, a zone or a cluster: its validators can fail together.
type DomainForecast struct {
	domains.Distribution
	Verdict string `json:"verdict"`
}

// AddDomainForecasts adds a DomainForecast to the plan for each kind of failure domain. The parameter after has the
// validators and their locations once the plan is complete. A kind is omitted if nothing is known about it, such as the
// zones in a cluster without zone labels.
func (p *Plan) AddDomainForecasts(after domains.Placement) {
	for _, distribution := range after.Distributions() {
		if !distribution.HasKnownDomains() {
			continue
		}
		forecast := DomainForecast{distribution.LimitedTo(maxShownDomains), distribution.DescribeRisk()}
		forecast.Unlocated.Validators = nil
		for i := range forecast.Domains {
			forecast.Domains[i].Validators = nil
		}
		p.Domains = append(p.Domains, forecast)
	}
}

func (f DomainForecast) write(w io.Writer) {
	// If all validators are in one domain, as on a devnet, the plan is not the cause of that risk. So print no warning
	// here; the status and doctor commands report the risk.
	if f.isSingleDomain() {
		fmt.Fprintf(w, "Placement: all scheduled validators share %s %s\n", domains.KindName(f.Kind), f.Domains[0].Name)
		return
	}
	var parts []string
	for _, d := range f.Domains {
		parts = append(parts, fmt.Sprintf("%s (%d)", d.Name, d.Power))
	}
	if f.Omitted > 0 {
		parts = append(parts, fmt.Sprintf("%d more", f.Omitted))
	}
	if f.Unlocated.Power > 0 {
		parts = append(parts, fmt.Sprintf("location not known (%d)", f.Unlocated.Power))
	}
	if f.External > 0 {
		parts = append(parts, fmt.Sprintf("external validators (%d)", f.External))
	}
	fmt.Fprintf(w, "Voting power by %s afterwards: %s\n  %s\n", domains.KindName(f.Kind), strings.Join(parts, ", "), f.Verdict)
}

// isSingleDomain reports whether one domain has all validators. A pod whose Kubernetes node is unknown is ignored,
// because it is not scheduled yet. A pod whose zone is unknown is not ignored, because it may run in another zone.
func (f DomainForecast) isSingleDomain() bool {
	return len(f.Domains) == 1 && f.External == 0 &&
		(f.Unlocated.Power == 0 || f.Kind == v1alpha1.DomainNode)
}
