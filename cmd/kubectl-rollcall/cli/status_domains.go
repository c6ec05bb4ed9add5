package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// maxDomainsShown is the number of failure domains of each kind that status lists without -o wide.
const maxDomainsShown = 8

var outcomeColours = map[domains.Outcome]string{domains.Continues: green, domains.Halts: yellow, domains.Unknown: yellow}

// spreads returns the distribution of voting power for each kind of failure domain: Kubernetes node, zone and
// cluster. It returns nil without live data. A kind without any known domain appears only with -o wide, or if
// spec.safety.survive names it.
func (p statusView) spreads() []domains.Spread {
	if p.census == nil {
		return nil
	}
	// If the current signers are unknown, or the chain has just halted, the signatures of the last commits are outdated.
	if v := p.verdict(); !v.Observed || v.State == verdict.Halted && !p.census.Halted() {
		return nil
	}
	return slices.DeleteFunc(p.census.Placement().Spreads(p.Network.Spec.Safety.Survive), func(s domains.Spread) bool {
		return !s.Located() && !p.wide && s.Kind != p.Network.Spec.Safety.Survive
	})
}

// domainRows prints for each kind of failure domain whether the loss of one domain would halt the chain.
func (p statusView) domainRows(w io.Writer, row func(label, text string)) {
	for _, s := range p.spreads() {
		text, colour := s.Verdict(), outcomeColours[s.IfLost]
		if s.Kind == p.Network.Spec.Safety.Survive && s.IfLost != domains.Continues {
			text, colour = text+" (spec.safety.survive is not met)", red
		}
		row("Loss of a "+string(s.Kind), paint(w, colour, text))
	}
}

// writeDomains lists the voting power by failure domain.
func (p statusView) writeDomains(w io.Writer) error {
	spreads := p.spreads()
	if len(spreads) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	t := newTable(w)
	fmt.Fprintln(t, "DOMAIN\tPOWER\tSHARE\tSIGNING\tIF LOST\tVALIDATORS")
	for _, s := range spreads {
		line := func(d domains.Domain) {
			names := strings.Join(d.Validators, ", ")
			if !p.wide {
				names = fault.Names(d.Validators)
			}
			fmt.Fprintf(t, "%s %s\t%d\t%.1f%%\t%d\t%s\t%s\n", s.Kind, cmp.Or(d.Name, "(unknown)"),
				d.Power, 100*float64(d.Power)/float64(s.Total), d.Live, cmp.Or(d.IfLost, "-"), names)
		}
		if !p.wide {
			s = s.Largest(maxDomainsShown)
		}
		for _, d := range s.Domains {
			line(d)
		}
		if s.Omitted > 0 {
			fmt.Fprintf(t, "%s (%d more)\t\t\t\t\tlisted with -o wide\n", s.Kind, s.Omitted)
		}
		if s.Unlocated.Power > 0 {
			line(s.Unlocated)
		}
	}
	return t.Flush()
}
