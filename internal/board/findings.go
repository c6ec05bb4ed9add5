package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// This file turns the detected problems of validators (their findings) into the advice on the page: what the user
// should do, why, and with which command.

// adviceFor returns the advice for a group of validators, based on their most significant finding.
func (f *Facts) adviceFor(title string, rows []validatorStatus) Advice {
	findings := make([]diag.Finding, len(rows))
	for i, row := range rows {
		findings[i] = row.Finding
	}
	finding := census.MostImportantFinding(findings)
	advice := Advice{Title: title, Reason: capitalize(asSentence(finding.Message)), Command: textfile.Line(f.CommandContext.Line(finding.Command))}
	switch instruction := capitalize(textfile.Line(f.CommandContext.Render(finding.Advice))); {
	case instruction == "":
		advice.Command = f.CommandContext.Line(remedy.Verify())
	case advice.Command == "":
		advice.Reason += " " + asSentence(instruction)
	default:
		advice.Reason += " " + instruction + ":"
	}
	return advice
}

// adviseProblems returns the advice for a chain that produces blocks. Validators with the same problem share an
// entry.
func (s *signingStatus) adviseProblems(f *Facts) (advice []Advice) {
	type problem struct {
		signingState verdict.SigningState
		reason       diag.Reason
	}
	groups := map[problem][]validatorStatus{}
	var failures, warnings []problem
	for _, row := range s.rows {
		// A validator that an operation is restarting needs no advice, and an unreadable cluster has its own advice.
		onlyClusterUnreadable := !row.IsFailing() && row.Finding.Reason == census.ReasonClusterUnknown
		needsNoAdvice := s.run.restarts(row.Ordinal) || onlyClusterUnreadable
		if !row.HasProblem() || needsNoAdvice {
			continue
		}
		key := problem{row.SigningState, row.Finding.Reason}
		switch {
		case groups[key] != nil: // the problem is listed already
		case row.IsFailing():
			failures = append(failures, key)
		default:
			warnings = append(warnings, key)
		}
		groups[key] = append(groups[key], row)
	}
	const maxEntries = 4 // a longer list would bury the urgent entries
	problems := slices.Concat(failures, warnings)
	for _, key := range problems[:min(len(problems), maxEntries)] {
		rows := groups[key]
		predicate := pluralize(len(rows), " needs", " need") + " attention"
		if rows[0].IsFailing() {
			predicate = pluralize(len(rows), " is ", " are ") + rows[0].Failure()
		}
		advice = append(advice, f.adviceFor(joinNames(namesOf(rows), "and")+predicate, rows))
	}
	return advice
}
