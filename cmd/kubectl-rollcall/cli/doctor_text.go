package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
)

// severityStyles lists the word and the colour with which doctor prints each result of a check, the most serious first.
var severityStyles = []struct {
	word, colour string
	results      []doctor.Result
}{
	{"failed", red, []doctor.Result{doctor.Failed}},
	{"warning", yellow, []doctor.Result{doctor.Warning}},
	{"unknown", yellow, []doctor.Result{doctor.Unknown}},
	{"info", cyan, []doctor.Result{doctor.Absent, doctor.Differs}},
	{"ok", green, []doctor.Result{doctor.OK}},
}

// writeText prints the checks as a table, ordered by severity. It pads the columns itself, because a tabwriter would count the colour codes as
// text.
func (r doctorResult) writeText(w io.Writer) error {
	width := len("CHECK")
	for _, c := range r.Checks {
		width = max(width, len(c.Name))
	}
	var table strings.Builder
	padded := func(result string) string { return fmt.Sprintf("%-7s", result) }
	row := func(check, result, text string) { fmt.Fprintf(&table, "%-*s  %s  %s\n", width, check, result, text) }
	row("CHECK", padded("RESULT"), "MESSAGE")
	for _, severity := range severityStyles {
		names, findings := r.findingsWith(severity.results)
		for _, name := range names {
			for _, group := range groupFindings(findings[name]) {
				for _, message := range group.messages {
					row(name, colourize(w, severity.colour, padded(severity.word)), message)
				}
				for _, fix := range group.fixes {
					row("", padded(""), "  fix: "+fix)
				}
			}
		}
	}
	_, err := io.WriteString(w, table.String())
	return err
}

// findingsWith selects the checks that have one of the given results. It returns the checks' names, and a map from each name to that
// check's messages and advice.
func (r doctorResult) findingsWith(results []doctor.Result) (names []string, findings map[string][]finding) {
	findings = map[string][]finding{}
	for _, c := range r.Checks {
		if slices.Contains(results, c.Result) {
			names = appendUnique(names, c.Name)
			findings[c.Name] = append(findings[c.Name], finding{c.Message, c.Fix})
		}
	}
	return names, findings
}
