package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// selection is the mutants of a run, and what the run demands of them.
type selection struct {
	mutants []*mutant
	// complete has the packages whose stored reasons must all be used.
	complete []string
}

// choose returns the selection that the options ask for.
func choose(ctx context.Context, p *program, o options) (selection, error) {
	guards, err := p.fixedMutants()
	if err != nil {
		return selection{}, err
	}
	all := slices.Concat(guards, p.mutants())
	switch {
	case o.only != "":
		mutants, err := named(all, o.only)
		return selection{mutants: mutants}, err
	case o.since != "":
		lines, err := changedSince(ctx, o.since)
		mutants := slices.DeleteFunc(all, func(m *mutant) bool { return !lines.touch(m) })
		if err == nil {
			progressf("%d mutants in the lines that have changed since %s", len(mutants), o.since)
		}
		return selection{mutants: mutants}, err
	}
	list := maps.Clone(irreversible)
	if o.packages != strings.Join(product, ",") {
		maps.DeleteFunc(list, func(dir string, _ []string) bool { return !p.inScope(dir) })
	}
	return chooseListed(all, list)
}

// chooseListed selects the mutants of the listed functions. A function that was renamed or moved is an error.
func chooseListed(all []*mutant, list map[string][]string) (s selection, err error) {
	selects := func(dir, name string, m *mutant) bool {
		return m.dir() == dir && (name == everyFunction || name == m.function)
	}
	for _, dir := range slices.Sorted(maps.Keys(list)) {
		for _, name := range list[dir] {
			mutants := slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool { return !selects(dir, name, m) })
			if len(mutants) == 0 {
				return s, fmt.Errorf("%s has no function %s with a mutant\nnext: list the function that makes its decision now in tools/mutants/irreversible.go", dir, name)
			}
			s.mutants = append(s.mutants, mutants...)
		}
		s.complete = append(s.complete, dir)
	}
	progressf("%d mutants in the listed functions of %d packages", len(s.mutants), len(s.complete))
	return s, nil
}

// named returns the mutants with these comma-separated IDs, in the order of all.
func named(all []*mutant, list string) ([]*mutant, error) {
	ids := strings.Split(list, ",")
	for _, id := range ids {
		if !slices.ContainsFunc(all, func(m *mutant) bool { return m.id == id }) {
			return nil, fmt.Errorf("there is no mutant %q in these packages; an ID changes with the mutant's text, and may change with -packages", id)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool { return !slices.Contains(ids, m.id) }), nil
}
