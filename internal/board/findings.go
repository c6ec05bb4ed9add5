package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file renders the findings for validators as advice.

// render returns the advice for some validators, from the finding that explains most.
func (f *Facts) render(what string, members []member) Advice {
	findings := make([]census.Finding, len(members))
	for i, m := range members {
		findings[i] = m.Finding
	}
	found := census.Foremost(findings)
	a := Advice{What: what, Why: capitalize(sentence(found.Message)), Run: plain(f.Caller.Line(found.Command))}
	switch advice := capitalize(plain(f.Caller.Render(found.Remedy))); {
	case advice == "":
		a.Run = f.Caller.Line(remedy.Verify())
	case a.Run == "":
		a.Why += " " + sentence(advice)
	default:
		a.Why += " " + advice + ":"
	}
	return a
}

// adviseProblems returns one advice for the validators of each reason, on a running chain.
func (r *signers) adviseProblems(f *Facts) (all []Advice) {
	type problem struct {
		standing verdict.Standing
		reason   census.Reason
	}
	groups := map[problem][]member{}
	var failures, warnings []problem
	for _, m := range r.members {
		// A run brings back the validators that it restarts, and an unreadable cluster has its own advice.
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
	const most = 4 // more would not be read
	problems := slices.Concat(failures, warnings)
	for _, p := range problems[:min(len(problems), most)] {
		members := groups[p]
		state := byNumber(len(members), " needs", " need") + " attention"
		if members[0].Failing() {
			state = byNumber(len(members), " is ", " are ") + members[0].Failure()
		}
		all = append(all, f.render(list(namesOf(members), "and")+state, members))
	}
	return all
}
