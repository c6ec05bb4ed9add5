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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// writeAdoption prints the output of the command adopt: the chain and the chain nodes that were found, and the proposed changes.
func writeAdoption(w io.Writer, caller remedy.Caller, proposal *adopt.Proposal, changes []string) error {
	spec := proposal.Network.Spec
	var options []string
	for _, name := range slices.Sorted(maps.Keys(spec.Chain.Options)) {
		options = append(options, name+"="+spec.Chain.Options[name])
	}
	stake := spec.Stake.Amount + " for each later validator"
	if adapters.IsStakeless(spec.Chain) {
		stake = "none; the validator set does not come from x/staking, so Rollcall sends no transaction"
	}
	fmt.Fprintf(w, "Chain:    %q at height %d\nOptions:  %s\nStake:    %s\n\n",
		spec.Chain.ChainID, proposal.Height, strings.Join(options, " "), stake)

	table := newTable(w)
	heading := "NAME" + optionalColumn(spec.Clusters != nil, "CLUSTER")
	fmt.Fprintln(table, heading+"\tROLE\tWORKLOAD\tADDRESS\tCONSENSUS KEY\tSTATE\tPOWER\tOPERATOR\tROLLCALL CAN")
	for _, node := range proposal.Nodes {
		name := node.Name + optionalColumn(spec.Clusters != nil, node.Cluster)
		fmt.Fprintf(table, "%s\t%s\t%s\t%.8s\t%s\t%s\t%d\t%s\t%s\n",
			name, node.Role, node.Workload, node.Address, cmp.Or(node.KeyLocation, "-"),
			node.State, node.Power, cmp.Or(node.Operator, "-"), describeAbilities(node))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if notes := adoptionNotes(proposal); notes != nil {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
	if err := writeSupportedOperations(w, caller, proposal.Nodes); err != nil {
		return err
	}
	writeScaling(w, caller, proposal)
	writeHazards(w, caller, proposal.Hazards)
	if len(changes) == 0 {
		_, err := fmt.Fprintf(w, "\nNothing to add to ValidatorNetwork %s.\n", proposal.Network.Name)
		return err
	}
	_, err := fmt.Fprintf(w, "\nChanges, with no transaction and no restart:\n- %s\n\n", strings.Join(changes, "\n- "))
	return err
}

// writeHazards prints the settings that could hinder a later upgrade or recovery, each with the advice that fixes it.
func writeHazards(w io.Writer, caller remedy.Caller, hazards []diag.Finding) {
	if len(hazards) > 0 {
		fmt.Fprintf(w, "\n%s\n", colourize(w, yellow, "Hazards:"))
	}
	var findings []finding
	for _, hazard := range hazards {
		findings = append(findings, finding{hazard.Message, caller.Render(hazard.Advice)})
	}
	for _, group := range groupFindings(findings) {
		fmt.Fprintf(w, "- %s\n", strings.Join(group.messages, "\n  "))
		for _, fix := range group.fixes {
			fmt.Fprintf(w, "  fix: %s\n", fix)
		}
	}
}

// adoptionNotes returns notes on the nodes that are not adopted, and on the candidates (nodes that may be staked
// later).
func adoptionNotes(proposal *adopt.Proposal) (notes []string) {
	spec := proposal.Network.Spec
	var perNode []finding
	note := func(format string, args ...any) {
		perNode = append(perNode, finding{message: fmt.Sprintf(format, args...)})
	}
	needsOperatorKeys := !spec.Keys.Offline && !adapters.IsStakeless(spec.Chain)
	for _, node := range proposal.Nodes {
		switch {
		case strings.Contains(node.Name, "@"): // named NAME@CLUSTER because a managed chain node has the same name; it cannot become a candidate
		case node.Role == adopt.Ignored:
			note("%s has no stake. To make it a candidate, add: --spare %[1]s", node.Name)
		case node.Role == adopt.Spare && node.Account == "" && needsOperatorKeys:
			note("%s can be staked only with its operator key. Now or later, add: --operator-key %[1]s=FILE", node.Name)
		case node.Operator == "" && node.Account != "":
			note("%s would be staked from account %s.", node.Name, node.Account)
		}
	}
	for _, merged := range mergeSimilar(perNode) {
		notes = append(notes, merged.text())
	}
	if len(spec.Workload.Followers) > 0 {
		notes = append(notes, "A follower is never staked. To make it a candidate instead, add: --spare NAME")
	}
	for _, id := range slices.Sorted(maps.Keys(proposal.OtherChains)) {
		notes = append(notes, fmt.Sprintf("Pods of chain %+q are left out: %s", id, strings.Join(proposal.OtherChains[id], ", ")))
	}
	return notes
}

// describeAbilities lists what Rollcall can do with a chain node after the adoption, for example "watch,restart".
func describeAbilities(node adopt.Node) string {
	if node.Role == adopt.Ignored {
		return "-"
	}
	actions := []string{"watch"}
	if node.Operations != nil && node.Operations.Roll.Severity != diag.Failed {
		actions = append(actions, "restart")
	}
	if node.Account != "" {
		actions = append(actions, "stake")
	}
	return strings.Join(actions, ",")
}
