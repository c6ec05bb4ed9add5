package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file turns findings, which are the detected problems of validators, into advice.

// adviceFor returns the advice for a group of validators, based on their most significant finding.
func (f *Facts) adviceFor(what string, members []member) Advice {
	findings := make([]census.Finding, len(members))
	for i, m := range members {
		findings[i] = m.Finding
	}
	found := census.Foremost(findings)
	a := Advice{What: what, Why: capitalize(sentence(found.Message)), Run: sanitize(f.Caller.Line(found.Command))}
	switch advice := capitalize(sanitize(f.Caller.Render(found.Remedy))); {
	case advice == "":
		a.Run = f.Caller.Line(remedy.Verify())
	case a.Run == "":
		a.Why += " " + sentence(advice)
	default:
		a.Why += " " + advice + ":"
	}
	return a
}

// adviseProblems returns the advice for a chain that produces blocks. Validators with the same problem share an
// entry.
func (r *signers) adviseProblems(f *Facts) (all []Advice) {
	type problem struct {
		standing verdict.Standing
		reason   census.Reason
	}
	groups := map[problem][]member{}
	var failures, warnings []problem
	for _, m := range r.members {
		// A validator that an operation is restarting needs no advice, and an unreadable cluster has its own advice.
		covered := r.run.restarts(m.Ordinal) || !m.Failing() && m.Finding.Reason == census.ReasonClusterUnknown
		if !m.HasProblem() || covered {
			continue
		}
		p := problem{m.Standing, m.Finding.Reason}
		switch {
		case groups[p] != nil:
		case m.Failing():
			failures = append(failures, p)
		default:
			warnings = append(warnings, p)
		}
		groups[p] = append(groups[p], m)
	}
	const maxEntries = 4 // a longer list would bury the urgent entries
	problems := slices.Concat(failures, warnings)
	for _, p := range problems[:min(len(problems), maxEntries)] {
		members := groups[p]
		state := byNumber(len(members), " needs", " need") + " attention"
		if members[0].Failing() {
			state = byNumber(len(members), " is ", " are ") + members[0].Failure()
		}
		all = append(all, f.adviceFor(joinNames(namesOf(members), "and")+state, members))
	}
	return all
}
