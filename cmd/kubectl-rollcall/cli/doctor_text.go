package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// severityStyles lists the word and the colour with which doctor prints each result of a check, the most serious first.
var severityStyles = []struct {
	word, colour string
	results      []diag.Severity
}{
	{"failed", red, []diag.Severity{diag.Failed}},
	{"warning", yellow, []diag.Severity{diag.Warning}},
	{"unknown", yellow, []diag.Severity{diag.Unknown}},
	{"info", cyan, []diag.Severity{diag.Absent, diag.Info}},
	{"ok", green, []diag.Severity{diag.OK}},
}

// writeText prints the checks as a table, ordered by severity. It pads the columns itself, because a tabwriter would count the colour codes as
// text.
func (r doctorResult) writeText(w io.Writer) error {
	shown := slices.DeleteFunc(slices.Clone(r.Checks), func(c doctor.Row) bool { return c.Result == diag.OK && !r.verbose })
	width := len("CHECK")
	for _, c := range shown {
		width = max(width, len(c.Name))
	}
	var table strings.Builder
	padded := func(result string) string { return fmt.Sprintf("%-7s", result) }
	row := func(check, result, text string) { fmt.Fprintf(&table, "%-*s  %s  %s\n", width, check, result, text) }
	if len(shown) > 0 {
		row("CHECK", padded("RESULT"), "MESSAGE")
	}
	// Without --verbose, a consequence has no row and no fix of its own.
	isConsequence := func(c doctor.Row) bool { return c.Cause != "" && !r.verbose }
	for _, severity := range severityStyles {
		names, findings := findingsWith(slices.DeleteFunc(slices.Clone(shown), isConsequence), severity.results)
		for _, name := range names {
			for _, group := range groupFindings(findings[name]) {
				for _, message := range group.messages {
					row(name, colourize(w, severity.colour, padded(severity.word)), message)
				}
				for _, fix := range group.fixes {
					row("", padded(""), "  fix: "+fix)
				}
			}
			for _, c := range shown {
				if isConsequence(c) && string(c.Cause) == name && slices.Contains(severity.results, c.Result) {
					row("", padded(""), "  also fails: "+string(c.Name)+": "+c.Message)
				}
			}
		}
	}
	if passed := len(r.Checks) - len(shown); passed > 0 {
		fmt.Fprintf(&table, "%s; --verbose lists them\n", colourize(w, green, plan.CountNoun(passed, "check")+" passed"))
	}
	_, err := io.WriteString(w, table.String())
	return err
}

// findingsWith selects the checks that have one of the given results. It returns the checks' names, and a map from each name to that
// check's messages and advice.
func findingsWith(checks []doctor.Row, results []diag.Severity) (names []string, findings map[string][]finding) {
	findings = map[string][]finding{}
	for _, c := range checks {
		if slices.Contains(results, c.Result) {
			names = appendUnique(names, string(c.Name))
			findings[string(c.Name)] = append(findings[string(c.Name)], finding{c.Message, c.Fix})
		}
	}
	return names, findings
}
