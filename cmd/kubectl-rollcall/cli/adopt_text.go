package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/adopt"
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
	stake, stakeless := spec.Stake.Amount+" for each later validator", adapters.Stakeless(spec.Chain)
	if stakeless {
		stake = "none; the validator set does not come from x/staking, so Rollcall sends no transaction"
	}
	fmt.Fprintf(w, "Chain:    %q at height %d\nOptions:  %s\nStake:    %s\n\n", spec.Chain.ChainID, p.Height, strings.Join(options, " "), stake)

	t := newTable(w)
	fmt.Fprintln(t, "NAME"+column(spec.Clusters != nil, "CLUSTER")+"\tROLE\tWORKLOAD\tADDRESS\tCONSENSUS KEY\tSTATE\tPOWER\tOPERATOR\tROLLCALL CAN")
	var notes []string
	for _, v := range p.Nodes {
		fmt.Fprintf(t, "%s\t%s\t%s\t%.8s\t%s\t%s\t%d\t%s\t%s\n", v.Name+column(spec.Clusters != nil, v.Cluster), v.Role, v.Workload, v.Address, cmp.Or(v.Key, "-"), v.State, v.Power, cmp.Or(v.Operator, "-"), abilities(v))
		switch {
		case strings.Contains(v.Name, "@"): // it has a managed node's name, so it cannot be a spare
		case v.Role == adopt.Ignored:
			notes = append(notes, fmt.Sprintf("%s has no stake. To make it a candidate, add: --spare %[1]s", v.Name))
		case v.Role == adopt.Spare && v.Account == "" && !spec.Keys.Offline && !stakeless:
			notes = append(notes, fmt.Sprintf("%s can be staked only with its operator key. Now or later, add: --operator-key %[1]s=FILE", v.Name))
		case v.Operator == "" && v.Account != "":
			notes = append(notes, fmt.Sprintf("%s would be staked from account %s.", v.Name, v.Account))
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if notes != nil {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
	if len(p.Hazards) > 0 {
		fmt.Fprintf(w, "\n%s\n", paint(w, yellow, "Hazards:"))
	}
	for _, h := range p.Hazards {
		fmt.Fprintf(w, "- %s\n  fix: %s\n", h.Message, to.Render(h.Fix))
	}
	if len(changes) == 0 {
		_, err := fmt.Fprintf(w, "\nNothing to add to ValidatorNetwork %s.\n", p.Network.Name)
		return err
	}
	_, err := fmt.Fprintf(w, "\nChanges, with no transaction and no restart:\n- %s\n\n", strings.Join(changes, "\n- "))
	return err
}

// abilities lists what Rollcall can do with a node after the adoption.
func abilities(v adopt.Node) string {
	if v.Role == adopt.Ignored {
		return "-"
	}
	all := []string{"watch"}
	if v.Restartable {
		all = append(all, "restart")
	}
	if v.Account != "" {
		all = append(all, "stake")
	}
	return strings.Join(all, ",")
}
