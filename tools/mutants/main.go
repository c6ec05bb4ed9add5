// Command mutants measures whether the tests notice small changes to the product. Run it from the
// repository root. docs/development/mutants.md describes its use.
//
// It compiles all mutants of a run into one binary for each test package, through go's -overlay
// flag, and selects a mutant by an environment variable. An unmutated run records the tests in which
// each mutant has another value. Each mutant then runs only those, until one fails.
//
// Gremlins, the maintained tool for Go, runs go test for each mutant, and so links thousands of binaries.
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
	only, since, tests, packages string
	list                         bool
}

func main() {
	var o options
	flag.StringVar(&o.since, "since", "", "instead of the functions of irreversible.go, mutate the lines that have changed since the checkout left this branch or commit")
	flag.StringVar(&o.only, "only", os.Getenv("ONLY"), "run only the mutants with these IDs, comma-separated; all must be noticed")
	flag.StringVar(&o.packages, "packages", strings.Join(product, ","), "the packages to mutate and to test, comma-separated")
	flag.StringVar(&o.tests, "tests", "", "run only the tests that match this pattern of go test -run")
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
	suites, err := listSuites(ctx, strings.Split(o.packages, ","), o.since != "")
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	t := &trial{mutants: chosen.mutants, pattern: o.tests}
	t.state, err = openState(fmt.Sprintln(chosen.mutants, o.since, o.packages, o.tests))
	if err != nil {
		return err
	}
	progressf("results are kept in %s", t.state)
	err = t.run(ctx, suites, func(s *suite) error { return s.build(ctx, work, t.mutants) })
	t.summarize(os.Stdout, reasons)
	if err != nil {
		return fmt.Errorf("these results are incomplete: %w\nnext: repeat the command to resume the run", err)
	}
	return chosen.verdict(t.survivors(), reasons)
}
