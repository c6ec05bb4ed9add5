package main

import (
	"fmt"
	"io"
	"slices"
)

const (
	requiredMutants = 200
	requiredPercent = 90
)

// count returns how many of the mutants that match were noticed, and how many there are.
func (t *trial) count(matches func(*mutant) bool) (noticed, total int) {
	for _, m := range t.mutants {
		if matches(m) {
			if total++; t.results[m].noticedBy != "" {
				noticed++
			}
		}
	}
	return noticed, total
}

func sampled(m *mutant) bool { return m.area != fixedArea }

func (t *trial) summarize(w io.Writer) {
	fmt.Fprintln(w)
	for _, m := range t.survivors() {
		fmt.Fprintf(w, "SURVIVED %s\n         it differs in %d tests, and has passed %d of them\n", m, t.results[m].reaching, t.results[m].tried)
	}
	var printed []string
	for _, first := range t.mutants {
		if !slices.Contains(printed, first.area) {
			printed = append(printed, first.area)
			noticed, total := t.count(func(m *mutant) bool { return m.area == first.area })
			fmt.Fprintf(w, "%-9s %3d of %3d noticed\n", first.area, noticed, total)
		}
	}
	if noticed, total := t.count(sampled); total > 0 {
		fmt.Fprintf(w, "%-9s %3d of %3d noticed (%.1f%%)\n", "sample", noticed, total, 100*float64(noticed)/float64(total))
	}
}

// verdict returns an error if the tests notice too few mutants. With all, no mutant may survive.
func (t *trial) verdict(all bool) error {
	const next = "add a test, and check it with: make test-mutants ONLY="
	survivors := t.survivors()
	if i := slices.IndexFunc(survivors, func(m *mutant) bool { return all || !sampled(m) }); i >= 0 {
		return fmt.Errorf("no test notices mutant %s; %s%[1]s", survivors[i].id, next)
	}
	switch noticed, total := t.count(sampled); {
	case all:
	case total < requiredMutants:
		return fmt.Errorf("the sample has %d mutants, and %d are required; enlarge it in tools/mutants/scope.go", total, requiredMutants)
	case 100*noticed < requiredPercent*total:
		return fmt.Errorf("the tests notice %d of %d mutants, and %d%% are required; %sID", noticed, total, requiredPercent, next)
	}
	return nil
}
