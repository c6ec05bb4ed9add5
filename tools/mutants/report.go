package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// count returns how many of the mutants that match were noticed, and how many there are.
func (t *trial) count(matches func(*mutant) bool) (noticed, total int) {
	for _, m := range t.mutants {
		if matches(m) {
			total++
			if t.noticed(m) {
				noticed++
			}
		}
	}
	return noticed, total
}

// kind names why a mutant has survived, which decides the test that is missing.
func (r result) kind() string {
	if r.Reaching == 0 {
		return "no test reaches a case in which they differ"
	}
	return "all tests in which they differ pass"
}

// grouped returns the mutants by a key, and the keys in order.
func grouped(all []*mutant, key func(*mutant) string) (groups map[string][]*mutant, keys []string) {
	groups = map[string][]*mutant{}
	for _, m := range all {
		groups[key(m)] = append(groups[key(m)], m)
	}
	return groups, slices.Sorted(maps.Keys(groups))
}

// summarize lists the survivors without a stored reason, and the shares of the noticed mutants.
func (t *trial) summarize(w io.Writer, reasons []reason) {
	unexplained, _ := explain(t.survivors(), reasons)
	byKind, kinds := grouped(unexplained, func(m *mutant) string { return t.results[m.id].kind() })
	for _, kind := range kinds {
		fmt.Fprintf(w, "\nSurvivors (%d): %s\n", len(byKind[kind]), kind)
		byDir, dirs := grouped(byKind[kind], (*mutant).dir)
		for _, dir := range dirs {
			fmt.Fprintf(w, "  %s\n", dir)
			for _, m := range byDir[dir] {
				fmt.Fprintf(w, "    %s (passed %d of %d tests)\n", m, t.results[m.id].Passed, t.results[m.id].Reaching)
			}
		}
	}
	t.printShares(w, "package", (*mutant).dir)
	if explained := len(t.survivors()) - len(unexplained); explained > 0 {
		fmt.Fprintf(w, "\nSurvivors with a reason in %s: %d\n", reasonsFile, explained)
	}
}

func (t *trial) printShares(w io.Writer, title string, key func(*mutant) string) {
	fmt.Fprintf(w, "\nNoticed by %s\n", title)
	_, names := grouped(t.mutants, key)
	for _, name := range names {
		t.printShare(w, name, func(m *mutant) bool { return key(m) == name })
	}
}

func (t *trial) printShare(w io.Writer, name string, matches func(*mutant) bool) {
	if noticed, total := t.count(matches); total > 0 {
		fmt.Fprintf(w, "  %3d of %3d %5.1f%%  %s\n", noticed, total, 100*float64(noticed)/float64(total), name)
	}
}
