// Command mutants measures whether the tests notice small changes to the product. Run it from the
// repository root. docs/development/mutants.md describes its use.
//
// It compiles all mutants of a run into one binary for each test package, through go's -overlay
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
	"strings"
	"syscall"
)

type options struct {
	only, seed, since, tests, packages, stages string
	size, limit                                int
	irreversible, list                         bool
}

func main() {
	var o options
	flag.BoolVar(&o.irreversible, "irreversible", false, "mutate the functions of irreversible.go, against the unit tests of their own packages")
	flag.StringVar(&o.since, "since", "", "mutate the lines that have changed since the checkout left this branch or commit")
	flag.StringVar(&o.seed, "seed", "", "the seed of the sample; by default a new one")
	flag.IntVar(&o.size, "size", defaultSize, "the number of mutants in the sample")
	flag.StringVar(&o.only, "only", os.Getenv("ONLY"), "run only the mutants with these IDs, comma-separated; all must be noticed")
	flag.StringVar(&o.packages, "packages", strings.Join(product, ","), "the packages to mutate and to test, comma-separated")
	flag.StringVar(&o.tests, "tests", "", "run only the tests that match this pattern of go test -run")
	flag.IntVar(&o.limit, "limit", 24, "the number of simulator tests that a sampled mutant may run; 0 for all that reach it")
	flag.StringVar(&o.stages, "stages", "unit,simulator,integration", "the kinds of tests to run, comma-separated")
	flag.BoolVar(&o.list, "list", false, "print the mutants, and run nothing")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	if o.irreversible && o.since != "" {
		return errors.New("-irreversible and -since select different mutants; use one of them")
	}
	p, err := load(ctx, strings.Split(o.packages, ","))
	if err != nil {
		return err
	}
	chosen, err := choose(ctx, p, o)
	if err != nil {
		return err
	}
	if o.list {
		for _, m := range chosen.mutants {
			fmt.Println(m)
		}
		return nil
	}
	suites, err := chooseSuites(ctx, o)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	t := &trial{mutants: chosen.mutants, limit: o.limit, pattern: o.tests}
	// -stages selects a part of the same run.
	t.state, err = openState(fmt.Sprintln(chosen.mutants, o.irreversible, o.packages, o.limit, o.tests))
	if err != nil {
		return err
	}
	progressf("results are kept in %s", t.state)
	err = t.run(ctx, suites, func(s *suite) error { return s.build(ctx, work, t.mutants) })
	t.summarize(os.Stdout, reasons)
	if err != nil {
		return fmt.Errorf("these results are incomplete: %w\nnext: repeat the command%s to resume the run", err, chosen.resumeWith)
	}
	return chosen.verdict(t.survivors(), reasons)
}

// chooseSuites returns the suites that the mutants meet.
func chooseSuites(ctx context.Context, o options) ([]*suite, error) {
	packages := strings.Split(o.packages, ",")
	if !o.irreversible {
		return listSuites(ctx, strings.Split(o.stages, ","), packages)
	}
	suites, err := unit.suites(ctx, packages)
	for _, s := range suites {
		s.links = map[string]bool{s.dir: true}
	}
	return suites, err
}
