package main

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// standing has the last results of one case.
type standing struct {
	// whole is the result of the case; notRun if it has none.
	whole entry
	// parts are the results of the tests at which the case can resume, without the tests that contain them.
	parts []entry
}

// standing reduces the entries of one case to the last results.
func (j journal) standing() standing {
	whole, parts := entry{Outcome: notRun}, map[testID]entry{}
	for _, e := range j {
		if e.Test != (testID{}) {
			parts[e.Test] = e
			// A killed runner stores no result for the case.
			whole = e
			whole.Test, whole.Outcome = testID{}, interrupted
			continue
		}
		whole = e
		if e.Outcome == passed { // a test that this pass neither ran nor counted has been removed
			maps.DeleteFunc(parts, func(_ testID, part entry) bool { return part.Outcome != passed || part.Began.Before(e.Began) })
		}
	}
	for _, id := range slices.Collect(maps.Keys(parts)) {
		if id.depth() > 0 {
			delete(parts, id.parent())
		}
	}
	s := standing{whole: whole, parts: slices.SortedFunc(maps.Values(parts), func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.Test.Dir, b.Test.Dir), cmp.Compare(a.Test.Name, b.Test.Name))
	})}
	if whole.Outcome == interrupted && len(s.named(failed)) > 0 {
		s.whole.Outcome = failed
	}
	return s
}

// named returns the parts with an outcome.
func (s standing) named(o outcome) []string {
	var names []string
	for _, part := range s.parts {
		if part.Outcome == o {
			names = append(names, part.Test.Name)
		}
	}
	return names
}

// compareUrgency orders cases as they run: failed ones, those without a result, and then the oldest passes.
func compareUrgency(a, b standing) int {
	rank := func(s standing) (int, time.Time) {
		switch s.whole.Outcome {
		case failed:
			return 0, time.Time{}
		case passed:
			return 2, s.whole.Began
		default:
			return 1, time.Time{}
		}
	}
	rankA, beganA := rank(a)
	rankB, beganB := rank(b)
	return cmp.Or(cmp.Compare(rankA, rankB), beganA.Compare(beganB))
}

// reusable returns the passes that the next attempt on these files omits. A case runs first the tests
// without a pass, and then, attempt by attempt, those of the oldest run.
func (s standing) reusable(functions []function, files string) []entry {
	passes := slices.DeleteFunc(slices.Clone(s.parts), func(part entry) bool { return part.Outcome != passed })
	lacksPass := func(f function) bool {
		return !slices.ContainsFunc(passes, func(part entry) bool { return part.Test == f.id() })
	}
	if len(passes) == 0 || s.whole.Outcome != passed && slices.ContainsFunc(functions, lacksPass) {
		return passes
	}
	began := oldest(passes).Began
	return slices.DeleteFunc(passes, func(part entry) bool { return part.Began.Equal(began) && part.Files != files })
}

func oldest(entries []entry) origin {
	return slices.MinFunc(entries, func(a, b entry) int { return a.Began.Compare(b.Began) }).origin
}
