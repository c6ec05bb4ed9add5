// Command mutants measures whether the tests notice small changes to the safety code. Run it from the
// repository root. docs/development/mutants.md describes its use.
//
// It compiles all mutants of a sample into one binary for each test package, through go's -overlay
// flag, and selects a mutant by an environment variable. An unmutated run records the tests in which
// each mutant has another value. Each mutant then runs only those, until one fails.
//
// Gremlins, the maintained tool for Go, rewrites the source and runs go test for each mutant. Most of
// this code is tested by the simulator, which is another module, links for seconds and runs for
// minutes, so one sample would take hours.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

type options struct {
	only, seed, tests string
	limit             int
	list, unit        bool
}

func main() {
	var o options
	flag.StringVar(&o.only, "only", os.Getenv("ONLY"), "run only these mutants of the sample, comma-separated; all must be noticed")
	flag.StringVar(&o.seed, "seed", "1", "the seed of the sample")
	flag.StringVar(&o.tests, "tests", "", "run only the tests that match this pattern of go test -run")
	flag.IntVar(&o.limit, "limit", 24, "the number of simulator tests that a sampled mutant may run; 0 for all that reach it")
	flag.BoolVar(&o.unit, "unit", false, "run only the unit tests, and not the simulator")
	flag.BoolVar(&o.list, "list", false, "print the mutants, and run nothing")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	compiled, err := chooseMutants(ctx, o.seed)
	if err != nil {
		return err
	}
	// -only compiles the whole sample too, so that go's build cache serves repeated runs.
	mutants, err := named(compiled, o.only)
	if err != nil {
		return err
	}
	if o.list {
		for _, m := range mutants {
			fmt.Println(m)
		}
		return nil
	}
	work, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	overlay, err := writeOverlay(work, compiled)
	if err != nil {
		return err
	}
	suites, err := listSuites(compiled)
	if err != nil {
		return err
	}
	t := newTrial(mutants, o.limit)
	for _, s := range suites {
		if len(t.targets(s)) == 0 || o.unit && s.dir == simulatorDir {
			continue
		}
		if err := s.build(ctx, work, overlay); err != nil {
			return err
		}
		if err := t.attack(ctx, s, o.tests); err != nil {
			return err
		}
	}
	t.summarize(os.Stdout)
	return t.verdict(o.only != "")
}

// chooseMutants returns the fixed mutants and the sample of each area.
func chooseMutants(ctx context.Context, seed string) ([]*mutant, error) {
	all, err := findFixed(fixedMutants, "internal", "steps")
	if err != nil {
		return nil, err
	}
	candidates, err := generate(ctx, areas)
	if err != nil {
		return nil, err
	}
	for _, a := range areas {
		if len(candidates[a.name]) < a.size {
			return nil, fmt.Errorf("area %s has %d mutants, fewer than its sample of %d; update tools/mutants/scope.go", a.name, len(candidates[a.name]), a.size)
		}
		fmt.Printf("%s: %d of %d mutants\n", a.name, a.size, len(candidates[a.name]))
		all = append(all, sample(candidates[a.name], a.size, seed)...)
	}
	return all, nil
}

// named returns the mutants with these comma-separated IDs; all for an empty list.
func named(all []*mutant, ids string) (chosen []*mutant, err error) {
	if ids == "" {
		return all, nil
	}
	for id := range strings.SplitSeq(ids, ",") {
		i := slices.IndexFunc(all, func(m *mutant) bool { return m.id == id })
		if i < 0 {
			return nil, fmt.Errorf("the sample has no mutant %q; list the mutants with: go run ./tools/mutants -list", id)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}
