package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// The last column of the table: what has changed since a result.
const (
	nothingChanged = "nothing"
	testsChanged   = "tests or docs"
	productChanged = "THE PRODUCT"
)

// saveAndPrintResults merges this checkout's results into savedFile, and prints the last result of each selected case.
func saveAndPrintResults(ctx context.Context, out io.Writer, all, selected []testCase) error {
	now, err := readTree(ctx)
	if err != nil {
		return err
	}
	history, err := readJournal(savedFile, journalFile)
	if err != nil {
		return err
	}
	var saved journal
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CASE\tTIER\tRESULT\tCOMMIT\tDATE\tCHANGED SINCE\tNOTES")
	var missing []string
	for _, c := range all {
		s := history.lastComplete(c.name).standing()
		saved = append(saved, s.toSave(c)...)
		changed := s.whole.changedSince(now, c)
		if c.tier.precedesARelease() && (s.whole.Outcome != passed || changed != nothingChanged) {
			missing = append(missing, c.name)
		}
		if slices.ContainsFunc(selected, func(other testCase) bool { return other.name == c.name }) {
			fmt.Fprintf(table, "%s\t%s\t%s\n", c.name, c.tier, s.row(changed))
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if len(missing) == 0 {
		fmt.Fprintln(out, "\nThe landing and the release gate have passed on these files.")
	} else {
		fmt.Fprintf(out, "\nA release needs a pass on these files of %s: make test-ci test-release-gate\n", abbreviate(missing))
	}
	return saved.write(savedFile, os.O_TRUNC)
}

// lastComplete returns the entries of a case with the settings of its last run that no variable has narrowed.
func (j journal) lastComplete(name string) journal {
	for _, e := range slices.Backward(j) {
		if e.Case == name && !narrows(e.Settings) {
			return j.of(name, e.Settings)
		}
	}
	return nil
}

// toSave returns the entries that another clone can use. Only scenarios are slow enough to need their own lines.
func (s standing) toSave(c testCase) journal {
	if s.whole.Outcome == notRun {
		return nil
	}
	var entries journal
	if c.resumeDepth > 0 {
		entries = slices.Clone(s.parts)
	}
	entries = append(entries, s.whole)
	for i := range entries {
		entries[i].Log = ""
	}
	return entries
}

func (o origin) changedSince(now tree, c testCase) string {
	switch {
	case o.Files == now.of(c):
		return nothingChanged
	case o.Product == now.product:
		return testsChanged
	}
	return productChanged
}

// row returns the columns from RESULT on.
func (s standing) row(changed string) string {
	e := s.whole
	if e.Outcome == notRun {
		return string(notRun) + "\t\t\t\t"
	}
	var failures []string
	for _, name := range s.named(failed) {
		failures = append(failures, path.Base(name))
	}
	notes := strings.TrimSpace(e.Settings + " " + abbreviate(failures))
	return strings.Join([]string{string(e.Outcome), e.Commit, e.Began.Format(time.DateOnly), changed, notes}, "\t")
}
