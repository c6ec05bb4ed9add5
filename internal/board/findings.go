package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file turns the detected problems of validators (their findings) into the advice on the page: what the user
// should do, why, and with which command.

// adviceFor returns the advice for a group of validators, based on their most significant finding.
func (f *Facts) adviceFor(title string, rows []member) Advice {
	findings := make([]census.Finding, len(rows))
	for i, row := range rows {
		findings[i] = row.Finding
	}
	finding := census.Foremost(findings)
	advice := Advice{What: title, Why: capitalize(sentence(finding.Message)), Run: sanitize(f.Caller.Line(finding.Command))}
	switch instruction := capitalize(sanitize(f.Caller.Render(finding.Remedy))); {
	case instruction == "":
		advice.Run = f.Caller.Line(remedy.Verify())
	case advice.Run == "":
		advice.Why += " " + sentence(instruction)
	default:
		advice.Why += " " + instruction + ":"
	}
	return advice
}

// adviseProblems returns the advice for a chain that produces blocks. Validators with the same problem share an
// entry.
func (s *signers) adviseProblems(f *Facts) (advice []Advice) {
	type problem struct {
		standing verdict.Standing
		reason   census.Reason
	}
	groups := map[problem][]member{}
	var failures, warnings []problem
	for _, row := range s.members {
		// A validator that an operation is restarting needs no advice, and an unreadable cluster has its own advice.
		onlyClusterUnreadable := !row.Failing() && row.Finding.Reason == census.ReasonClusterUnknown
		needsNoAdvice := s.run.restarts(row.Ordinal) || onlyClusterUnreadable
		if !row.HasProblem() || needsNoAdvice {
			continue
		}
		key := problem{row.Standing, row.Finding.Reason}
		switch {
		case groups[key] != nil: // the problem is listed already
		case row.Failing():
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
		predicate := byNumber(len(rows), " needs", " need") + " attention"
		if rows[0].Failing() {
			predicate = byNumber(len(rows), " is ", " are ") + rows[0].Failure()
		}
		advice = append(advice, f.adviceFor(joinNames(namesOf(rows), "and")+predicate, rows))
	}
	return advice
}
