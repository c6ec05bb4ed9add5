package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// writeAdoption prints what adopt has found, and the changes that it proposes.
func writeAdoption(w io.Writer, to remedy.Caller, p *adopt.Proposal, changes []string) error {
	spec := p.Network.Spec
	var options []string
	for _, name := range slices.Sorted(maps.Keys(spec.Chain.Options)) {
		options = append(options, name+"="+spec.Chain.Options[name])
	}
	stake := spec.Stake.Amount + " for each later validator"
	if adapters.Stakeless(spec.Chain) {
		stake = "none; the validator set does not come from x/staking, so Rollcall sends no transaction"
	}
	fmt.Fprintf(w, "Chain:    %q at height %d\nOptions:  %s\nStake:    %s\n\n",
		spec.Chain.ChainID, p.Height, strings.Join(options, " "), stake)

	t := newTable(w)
	heading := "NAME" + column(spec.Clusters != nil, "CLUSTER")
	fmt.Fprintln(t, heading+"\tROLE\tWORKLOAD\tADDRESS\tCONSENSUS KEY\tSTATE\tPOWER\tOPERATOR\tROLLCALL CAN")
	for _, v := range p.Nodes {
		name := v.Name + column(spec.Clusters != nil, v.Cluster)
		fmt.Fprintf(t, "%s\t%s\t%s\t%.8s\t%s\t%s\t%d\t%s\t%s\n",
			name, v.Role, v.Workload, v.Address, cmp.Or(v.Key, "-"), v.State, v.Power, cmp.Or(v.Operator, "-"), abilities(v))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if notes := adoptionNotes(p); notes != nil {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
	if err := writeOperations(w, to, p.Nodes); err != nil {
		return err
	}
	writeHazards(w, to, p.Hazards)
	if len(changes) == 0 {
		_, err := fmt.Fprintf(w, "\nNothing to add to ValidatorNetwork %s.\n", p.Network.Name)
		return err
	}
	_, err := fmt.Fprintf(w, "\nChanges, with no transaction and no restart:\n- %s\n\n", strings.Join(changes, "\n- "))
	return err
}

func writeHazards(w io.Writer, to remedy.Caller, hazards []adopt.Hazard) {
	if len(hazards) > 0 {
		fmt.Fprintf(w, "\n%s\n", paint(w, yellow, "Hazards:"))
	}
	var findings []finding
	for _, h := range hazards {
		findings = append(findings, finding{h.Message, to.Render(h.Fix)})
	}
	for _, g := range groupFindings(findings) {
		fmt.Fprintf(w, "- %s\n", strings.Join(g.messages, "\n  "))
		for _, fix := range g.fixes {
			fmt.Fprintf(w, "  fix: %s\n", fix)
		}
	}
}

// adoptionNotes returns notes on the nodes that are not adopted, and on the candidates (nodes that may be staked
// later).
func adoptionNotes(p *adopt.Proposal) (notes []string) {
	spec := p.Network.Spec
	var perNode []finding
	note := func(format string, args ...any) {
		perNode = append(perNode, finding{message: fmt.Sprintf(format, args...)})
	}
	needsOperatorKeys := !spec.Keys.Offline && !adapters.Stakeless(spec.Chain)
	for _, v := range p.Nodes {
		switch {
		case strings.Contains(v.Name, "@"): // its name collides with that of a managed node, so it cannot become a candidate
		case v.Role == adopt.Ignored:
			note("%s has no stake. To make it a candidate, add: --spare %[1]s", v.Name)
		case v.Role == adopt.Spare && v.Account == "" && needsOperatorKeys:
			note("%s can be staked only with its operator key. Now or later, add: --operator-key %[1]s=FILE", v.Name)
		case v.Operator == "" && v.Account != "":
			note("%s would be staked from account %s.", v.Name, v.Account)
		}
	}
	for _, s := range mergeSimilar(perNode) {
		notes = append(notes, s.text())
	}
	if len(spec.Workload.Followers) > 0 {
		notes = append(notes, "A follower is never staked. To make it a candidate instead, add: --spare NAME")
	}
	for _, id := range slices.Sorted(maps.Keys(p.OtherChains)) {
		notes = append(notes, fmt.Sprintf("Pods of chain %+q are left out: %s", id, strings.Join(p.OtherChains[id], ", ")))
	}
	return notes
}

// abilities lists what Rollcall can do with a node after the adoption.
func abilities(v adopt.Node) string {
	if v.Role == adopt.Ignored {
		return "-"
	}
	all := []string{"watch"}
	if v.Operations != nil && v.Operations.Roll.Answer != capability.No {
		all = append(all, "restart")
	}
	if v.Account != "" {
		all = append(all, "stake")
	}
	return strings.Join(all, ",")
}
