package main

import (
	"errors"
	"fmt"
	"slices"
)

const reasonsFile = "tools/mutants/reasons.go"

// reason explains why no test can notice one mutant of a listed function. It names the mutant by its
// text, so it becomes stale when that code changes.
type reason struct {
	dir, function, change, original string
	why                             string
}

func (r reason) explains(m *mutant) bool {
	return r.why != "" && r.dir == m.dir() && r.function == m.function && r.change == m.change && r.original == m.original
}

// explain pairs survivors with reasons, and returns what is left of both. Two equal survivors need two reasons.
func explain(survivors []*mutant, reasons []reason) (unexplained []*mutant, unused []reason) {
	unused = slices.Clone(reasons)
	for _, m := range survivors {
		if i := slices.IndexFunc(unused, func(r reason) bool { return r.explains(m) }); i >= 0 {
			unused = slices.Delete(unused, i, i+1)
		} else {
			unexplained = append(unexplained, m)
		}
	}
	return unexplained, unused
}

// verdict returns an error for the survivors that the selection does not allow, and for each stale reason.
func (s selection) verdict(survivors []*mutant, reasons []reason) error {
	var errs []error
	unexplained, unused := explain(survivors, reasons)
	if len(unexplained) > 0 {
		errs = append(errs, s.refuseSurvivors(unexplained))
	}
	for _, r := range unused {
		if slices.Contains(s.complete, r.dir) {
			errs = append(errs, fmt.Errorf("no survivor in %s of %s matches the reason for %q: %s\nnext: remove or update it in %s",
				r.function, r.dir, r.change, r.original, reasonsFile))
		}
	}
	return errors.Join(errs...)
}

func (s selection) refuseSurvivors(survivors []*mutant) error {
	m := survivors[0]
	next := "add a test, and check it by repeating the command with ONLY=" + m.id
	if slices.Contains(s.complete, m.dir()) {
		next += fmt.Sprintf("\nor, if the mutant changes no decision, add to %s:\n  {%q, %q, %q, %#q, \"WHY\"},", reasonsFile, m.dir(), m.function, m.change, m.original)
	}
	return fmt.Errorf("no test notices %d of the mutants; the first is %s\nnext: %s", len(survivors), m, next)
}
