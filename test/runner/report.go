package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
)

// printResults prints the final table and its totals, and reports whether no case failed. A case that
// neither passed nor failed counts as skipped.
func printResults(out io.Writer, results []result) (bool, error) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nCASE\tRESULT\tMIN:SEC\tNOTES")
	count := map[outcome]int{}
	for _, r := range results {
		count[r.outcome]++
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", r.name, r.outcome, minutes(r.duration), strings.Join(r.notes, "; "))
	}
	if err := table.Flush(); err != nil {
		return false, err
	}
	totals := fmt.Sprintf("%d passed, %d failed", count[passed], count[failed])
	if others := len(results) - count[passed] - count[failed]; others > 0 {
		totals += fmt.Sprintf(", %d skipped", others)
	}
	fmt.Fprintf(out, "\n%s\n", totals)
	return count[failed] == 0, nil
}

// printJobs prints what each job would run.
func printJobs(out io.Writer, jobs []job) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CASE\tTIER\tRUNS")
	for _, j := range jobs {
		runs := j.script
		if j.hasTests() {
			var names []string
			for _, f := range j.functions {
				names = append(names, f.name)
			}
			runs = strings.Join(j.tests.packages, " ") + ": " + abbreviate(names)
		}
		if j.tests.module != "" {
			runs = "in " + j.tests.module + ", " + runs
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", j.name, j.tier, runs)
	}
	return table.Flush()
}

func minutes(d time.Duration) string {
	seconds := int(d.Round(time.Second).Seconds())
	return fmt.Sprintf("%d:%02d", seconds/60, seconds%60)
}
