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

// This file prints the part of "kubectl rollcall status" that is about failure domains. A failure domain is a Kubernetes node, a zone or a
// cluster: the validators in it can fail together, and the chain halts if they hold a third or more of the voting power.

// maxDomainsShown is the number of failure domains of each kind that status lists without -o wide.
const maxDomainsShown = 8

var outcomeColours = map[domains.LossOutcome]string{domains.ChainContinues: green, domains.ChainHalts: yellow, domains.OutcomeUnknown: yellow}

// powerDistributions returns, for each kind of failure domain, how the voting power is distributed. It returns nil if the pods and the chain
// could not be observed. A kind for which no domain is known, such as zones in a cluster without zone labels, or whose only domain has all
// validators, is included only with -o wide, or if spec.safety.survive requires the chain to survive the loss of such a domain.
func (view statusView) powerDistributions() []domains.Distribution {
	if view.census == nil {
		return nil
	}
	// The distribution is based on the signatures of the last commits. Omit it if those signatures no longer show who is signing. That is
	// the case if the current signers are unknown, or if the halt is so recent that the health evaluation reports it but the census does
	// not yet.
	if health := view.verdict(); !health.SignersKnown || health.State == verdict.Halted && !view.census.IsHalted() {
		return nil
	}
	return slices.DeleteFunc(view.census.Placement().Distributions(view.Network.Spec.Safety.Survive), func(distribution domains.Distribution) bool {
		isTrivial := !distribution.HasKnownDomains() || len(distribution.Domains) == 1 && distribution.Domains[0].Power == distribution.Total
		return isTrivial && !view.wide && distribution.Kind != view.Network.Spec.Safety.Survive
	})
}

// writeDomainRows prints for each kind of failure domain whether the loss of one domain would halt the chain.
func (view statusView) writeDomainRows(w io.Writer, row func(label, text string)) {
	for _, distribution := range view.powerDistributions() {
		text, colour := distribution.DescribeRisk(), outcomeColours[distribution.IfLost]
		if distribution.Kind == view.Network.Spec.Safety.Survive && distribution.IfLost != domains.ChainContinues {
			text, colour = text+" (spec.safety.survive is not met)", red
		}
		row("Loss of a "+string(distribution.Kind), colourize(w, colour, text))
	}
}

// writeDomains lists the voting power by failure domain.
func (view statusView) writeDomains(w io.Writer) error {
	distributions := view.powerDistributions()
	if len(distributions) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	table := newTable(w)
	fmt.Fprintln(table, "DOMAIN\tPOWER\tSHARE\tSIGNING\tIF LOST\tVALIDATORS")
	for _, distribution := range distributions {
		writeDomain := func(domain domains.Domain) {
			names := strings.Join(domain.Validators, ", ")
			if !view.wide {
				names = fault.JoinNames(domain.Validators)
			}
			fmt.Fprintf(table, "%s %s\t%d\t%.1f%%\t%d\t%s\t%s\n", distribution.Kind, cmp.Or(domain.Name, "(unknown)"),
				domain.Power, 100*float64(domain.Power)/float64(distribution.Total), domain.Live, cmp.Or(domain.IfLost, "-"), names)
		}
		if !view.wide {
			distribution = distribution.LimitedTo(maxDomainsShown)
		}
		for _, domain := range distribution.Domains {
			writeDomain(domain)
		}
		if distribution.Omitted > 0 {
			fmt.Fprintf(table, "%s (%d more)\t\t\t\t\tlisted with -o wide\n", distribution.Kind, distribution.Omitted)
		}
		if distribution.Unlocated.Power > 0 {
			writeDomain(distribution.Unlocated)
		}
	}
	return table.Flush()
}
