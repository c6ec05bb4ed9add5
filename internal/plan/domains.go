package plan

import (
	"fmt"
	"io"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// shownDomains limits how many failure domains of each kind a plan lists, because the plan must fit into a
// workflow step's output.
const shownDomains = 8

// Forecast is the distribution of the voting power after a plan.
type Forecast struct {
	domains.Spread
	Verdict string `json:"verdict"`
}

// Predict adds the failure domains of the resulting consensus set to the plan. It omits a kind of
// which no domain is known.
func (p *Plan) Predict(after domains.Set) {
	for _, s := range after.Spreads() {
		if !s.Located() {
			continue
		}
		f := Forecast{s.Largest(shownDomains), s.Verdict()}
		f.Unlocated.Validators = nil
		for i := range f.Domains {
			f.Domains[i].Validators = nil
		}
		p.Domains = append(p.Domains, f)
	}
}

func (f Forecast) write(w io.Writer) {
	// If the network has only one domain, as a devnet does, the plan does not cause that risk. The status and
	// doctor commands report it.
	if f.confined() {
		fmt.Fprintf(w, "Placement: all scheduled validators share %s %s\n", domains.Noun(f.Kind), f.Domains[0].Name)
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
	fmt.Fprintf(w, "Voting power by %s afterwards: %s\n  %s\n", domains.Noun(f.Kind), strings.Join(parts, ", "), f.Verdict)
}

// confined reports whether one domain has all validators. A pod without a Kubernetes node is not
// scheduled yet, but a pod without a known zone may run in any zone.
func (f Forecast) confined() bool {
	return len(f.Domains) == 1 && f.External == 0 &&
		(f.Unlocated.Power == 0 || f.Kind == v1alpha1.DomainNode)
}
