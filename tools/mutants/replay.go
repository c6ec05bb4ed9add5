package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// largestBatch limits the tests in one process. Batches grow, because the first test often suffices.
const largestBatch = 32

// replayer runs the tests of a recorded suite with mutants.
type replayer struct {
	suite     *suite
	recording *recording
	// controls has, by test, the run that has passed without a mutant.
	controls map[string]execution
}

// order puts first the tests that have failed for an earlier mutant, because neighbors tend to fail the
// same test, and then the quickest. Times vary between runs, so they never decide the choice of tests.
func (r replayer) order(tests []string) []string {
	rank := func(test string) int {
		if _, hasNoticed := r.controls[test]; hasNoticed {
			return 0
		}
		return 1
	}
	return slices.SortedStableFunc(slices.Values(tests), func(a, b string) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(r.recording.Took[a], r.recording.Took[b]))
	})
}

// replay runs tests with a mutant until one notices it. noticedBy is empty if none does.
func (r replayer) replay(ctx context.Context, m *mutant, tests []string) (noticedBy string, passed int, err error) {
	for size := 1; len(tests) > 0; size = min(2*size, largestBatch) {
		batch := tests[:min(size, len(tests))]
		e, err := r.run(ctx, m.id, batch...)
		if err != nil {
			return "", 0, err
		}
		if !e.failed {
			tests, passed = tests[len(batch):], passed+len(batch)
			continue
		}
		culprit := e.culprit()
		suspect := max(0, slices.IndexFunc(batch, func(test string) bool { return within(culprit, test) || within(test, culprit) }))
		if noticedBy, err := r.confirm(ctx, m, batch[suspect]); noticedBy != "" || err != nil {
			return noticedBy, passed, err
		}
		// A subtest may be a stage that needs the earlier ones.
		if function, _, nested := strings.Cut(batch[suspect], "/"); nested {
			tests = append(slices.DeleteFunc(slices.Clone(tests), func(test string) bool { return within(test, function) }), function)
			continue
		}
		progressf("  warning: %s does not count for %s, because its failure does not depend on the mutant", batch[suspect], m.id)
		tests = slices.Concat(tests[:suspect], tests[suspect+1:])
	}
	return "", passed, nil
}

// confirm describes a test's failure if the test passes without the mutant, and then fails with it
// again. A test can also fail because the host is busy, or because it depends on another test.
func (r replayer) confirm(ctx context.Context, m *mutant, test string) (string, error) {
	control, err := r.control(ctx, test)
	if err != nil || control.failed {
		return "", err
	}
	e, err := r.run(ctx, m.id, test)
	if err != nil || !e.failed || e.symptom() == hangs && control.cpu > r.recording.limits(test).cpu/2 {
		return "", err
	}
	return fmt.Sprintf("%s %s %s", r.suite, test, e.symptom()), nil
}

// control runs a test alone and without a mutant, unless it has passed that way before.
func (r replayer) control(ctx context.Context, test string) (execution, error) {
	if e, passed := r.controls[test]; passed {
		return e, nil
	}
	e, err := r.run(ctx, "", test)
	if err == nil && !e.failed {
		r.controls[test] = execution{cpu: e.cpu}
	}
	return e, err
}

func (r replayer) run(ctx context.Context, selected string, tests ...string) (execution, error) {
	return r.suite.run(ctx, selected, patternOf(tests...), r.recording.limits(tests...))
}
