package plan

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// Write writes the plan as a table.
func (p *Plan) Write(w io.Writer) error {
	p.writeHeading(w)
	writeWarnings(w, p.Warnings)
	for _, f := range p.Domains {
		f.write(w)
	}
	if p.Empty() {
		_, err := fmt.Fprintln(w, "Nothing to do.")
		return err
	}
	if p.EstimatedDuration != "" && !operation.Get(p.Operation).Restarts {
		fmt.Fprintf(w, "The changes to the consensus set take at least %s.\n", p.EstimatedDuration)
	}
	if p.TrialSeconds > 0 {
		fmt.Fprintf(w, "The first validator must stay ready for %s before the roll continues.\n", time.Duration(p.TrialSeconds)*time.Second)
	}
	if p.LaterTrialSeconds > 0 {
		fmt.Fprintf(w, "Each further batch must stay ready for up to %s.\n", time.Duration(p.LaterTrialSeconds)*time.Second)
	}
	if p.Pause != nil {
		p.Pause.write(w)
	}
	if len(p.PodsToStart) > 0 {
		fmt.Fprintf(w, "Pods to start: %s\n", strings.Join(p.PodsToStart, ", "))
	}
	if len(p.PodsToStop) > 0 {
		fmt.Fprintf(w, "Pods to stop after they have left consensus: %s (keys and volumes are kept)\n", strings.Join(p.PodsToStop, ", "))
	}
	if len(p.IdlePods) > 0 {
		fmt.Fprintf(w, "Pods that keep running without a stake: %s (a StatefulSet cannot skip an ordinal)\n", strings.Join(p.IdlePods, ", "))
	}
	for _, d := range p.Delegations {
		fmt.Fprintf(w, "Delegations that stop earning rewards: %s from other accounts to %s\n", d.Amount, d.Validator)
	}
	for _, prerequisite := range p.Prerequisites {
		fmt.Fprintf(w, "Waiting for: %s\n", prerequisite)
	}
	if err := p.writeChanges(w); err != nil {
		return err
	}
	return p.writeBatches(w)
}

func (p *Plan) writeChanges(w io.Writer) error {
	if len(p.Changes) == 0 {
		return nil
	}
	table := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(table, strings.ToUpper(p.nodeNoun())+"\tSTATE\tACTION\tPOWER\tADDRESS")
	for _, change := range p.Changes {
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%s\n", change.Pod, change.State, change.Action, change.Power, cmp.Or(change.Address, "-"))
	}
	return table.Flush()
}

func (p *Plan) writeBatches(w io.Writer) error {
	if len(p.Batches) == 0 {
		return nil
	}
	fmt.Fprintln(w, "Batches, with the voting power that may fail without halting the chain (the margin):")
	table := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintf(table, "BATCH\t%sS\tMARGIN BEFORE\tDURING\tAFTER\n", strings.ToUpper(p.nodeNoun()))
	pods := map[int]string{}
	for _, change := range p.Changes {
		pods[change.Ordinal] = change.Pod
	}
	for i, batch := range p.Batches {
		during := formatMargin(batch.During)
		if p.Pause != nil && !batch.During.HasQuorum() {
			during = "paused"
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\n", i+1, strings.Join(batch.namesAmong(pods), ", "),
			formatMargin(batch.Before), during, formatMargin(batch.After))
	}
	return table.Flush()
}

// namesAmong returns the names of a batch's nodes. A batch of numbered validators stores only their ordinals.
func (b Batch) namesAmong(pods map[int]string) (names []string) {
	if len(b.Names) > 0 {
		return b.Names
	}
	for _, ordinal := range b.Ordinals {
		names = append(names, pods[ordinal])
	}
	return names
}

// formatMargin formats the voting power that may still fail without halting the chain, and the total power, such as "10
// of 40".
func formatMargin(p quorum.Power) string { return fmt.Sprintf("%d of %d", p.Margin(), p.Total) }
