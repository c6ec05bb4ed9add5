// Command mutants measures whether the tests notice small changes to the product. Run it from the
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
	only, seed, tests, packages, stages string
	size, limit                         int
	list                                bool
}

func main() {
	var o options
	flag.StringVar(&o.only, "only", os.Getenv("ONLY"), "run only these mutants of the sample, comma-separated; all must be noticed")
	flag.StringVar(&o.seed, "seed", defaultSeed, "the seed of the sample")
	flag.IntVar(&o.size, "size", defaultSize, "the number of mutants in the sample")
	flag.StringVar(&o.packages, "packages", strings.Join(product, ","), "the packages to mutate and to test, comma-separated")
	flag.StringVar(&o.tests, "tests", "", "run only the tests that match this pattern of go test -run")
	flag.IntVar(&o.limit, "limit", 24, "the number of simulator tests that a sampled mutant may run; 0 for all that reach it")
	flag.StringVar(&o.stages, "stages", "unit,simulator,integration", "the kinds of tests to run, comma-separated")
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
	compiled, err := chooseMutants(ctx, o)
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
	suites, err := listSuites(ctx, strings.Split(o.stages, ","), strings.Split(o.packages, ","))
	if err != nil {
		return err
	}
	t := &trial{mutants: mutants, limit: o.limit, pattern: o.tests}
	// -only and -stages select parts of the same run.
	if t.state, err = openState(fmt.Sprintln(o.seed, o.size, o.packages, o.limit, o.tests)); err != nil {
		return err
	}
	progressf("results are kept in %s", t.state)
	if err := t.run(ctx, suites, func(s *suite) error { return s.build(ctx, work, overlay) }); err != nil {
		t.summarize(os.Stdout)
		return fmt.Errorf("these results are incomplete, and the same command resumes the run: %w", err)
	}
	t.summarize(os.Stdout)
	return t.verdict(o.only != "")
}

// chooseMutants returns the fixed mutants of the packages, and a sample of their other mutants.
func chooseMutants(ctx context.Context, o options) ([]*mutant, error) {
	all, err := findFixed(fixedMutants, "internal", "steps")
	if err != nil {
		return nil, err
	}
	p, err := load(ctx, strings.Split(o.packages, ","))
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(m *mutant) bool {
		return !slices.ContainsFunc(p.files, func(f sourceFile) bool { return f.name == m.file })
	})
	candidates := p.mutants()
	if o.size < 0 || o.size > len(candidates) {
		return nil, fmt.Errorf("-size must be between 0 and %d, the number of mutants in these packages", len(candidates))
	}
	progressf("seed %s: %d of %d mutants in %d packages, and %d fixed mutants", o.seed, o.size, len(candidates), len(p.scope), len(all))
	return append(all, sample(candidates, o.size, o.seed)...), nil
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
