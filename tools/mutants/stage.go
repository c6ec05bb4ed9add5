package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// stage is a kind of test suite.
type stage struct {
	name, module, tags, ldflags, skip string
	// firstBatch and largestBatch are numbers of tests in one process. Batches grow, because the first
	// test often suffices.
	firstBatch, largestBatch int
	// patience is the real time after which even a process with quick tests counts as blocked.
	patience time.Duration
	// busy is the CPU time after which such a process counts as an endless loop.
	busy time.Duration
}

var (
	unit      = &stage{name: "unit", module: ".", firstBatch: 1, largestBatch: 32, patience: time.Minute, busy: 3 * time.Second}
	simulator = &stage{
		name: "simulator", module: "test/sim", tags: "sim,mutants", ldflags: "-checklinkname=0", // as in its run.sh
		firstBatch: 1, largestBatch: 8, patience: 10 * time.Minute, busy: 20 * time.Second,
		// These are the suites that TestHistory divides into subtests, the enumerations, and the tests of
		// the simulator itself. A changed trace must not count as noticed.
		skip: `^Test(Scenarios|RandomHistories|Families|Pairs|SingleFaults|Replay|Statistics|SameSeedGivesSameTrace.*|Shrink)$`,
	}
	// Each process of this stage starts an API server.
	integration = &stage{name: "integration", module: ".", tags: "integration", firstBatch: 16, largestBatch: 64, patience: 5 * time.Minute, busy: 20 * time.Second}

	// stages are in the order of their cost for one mutant.
	stages = []*stage{unit, simulator, integration}
)

// listSuites returns the suites of the named stages.
func listSuites(ctx context.Context, names, patterns []string) (all []*suite, err error) {
	for _, name := range names {
		i := slices.IndexFunc(stages, func(s *stage) bool { return s.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no stage %q; use unit, simulator or integration", name)
		}
		suites, err := stages[i].suites(ctx, patterns)
		if err != nil {
			return nil, err
		}
		all = append(all, suites...)
	}
	return all, nil
}

// suites returns a package's suite before those of its importers, so that a mutant first meets its own package's tests.
func (st *stage) suites(ctx context.Context, patterns []string) (all []*suite, err error) {
	if st == simulator {
		patterns = []string{"."}
	}
	packages, err := goList(ctx, st.module, patterns, "-test", "-tags="+st.tags)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(packages, func(a, b listedPackage) int { return cmp.Compare(len(a.Deps), len(b.Deps)) })
	for _, p := range packages {
		binary := slices.IndexFunc(packages, func(other listedPackage) bool { return other.ImportPath == p.ImportPath+".test" })
		if binary < 0 {
			continue
		}
		s := &suite{stage: st, dir: dirOf(p.ImportPath), links: map[string]bool{}}
		for _, path := range packages[binary].Deps {
			s.links[dirOf(path)] = true
		}
		if st == integration {
			if s.tests, err = taggedTests(p); err != nil {
				return nil, err
			}
		}
		if st != integration || len(s.tests) > 0 {
			all = append(all, s)
		}
	}
	return all, nil
}

var testFunction = regexp.MustCompile(`(?m)^func (Test\w*)\(\w+ \*testing\.T\)`)

// taggedTests returns a package's integration tests. Their binary also has the unit tests, which need not run again.
func taggedTests(p listedPackage) (tests []string, err error) {
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		source, err := os.ReadFile(filepath.Join(dirOf(p.ImportPath), name))
		if err != nil {
			return nil, err
		}
		if text := string(source); strings.HasPrefix(text, "//go:build "+integration.tags) {
			for _, match := range testFunction.FindAllStringSubmatch(text, -1) {
				tests = append(tests, match[1])
			}
		}
	}
	return tests, nil
}
