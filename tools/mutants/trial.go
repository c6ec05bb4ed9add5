package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/tools/mutants/probe"
)

// batchSize bounds the tests of one process. Batches grow to it, because the first test often suffices.
const batchSize = 8

// result is what the tests have shown of a mutant.
type result struct {
	noticedBy string // empty for a survivor
	// reaching is the number of tests in which it differs, and tried how many of them have passed.
	reaching, tried int
}

// trial runs mutants against one suite after the other.
type trial struct {
	mutants []*mutant
	results map[*mutant]*result
	limit   int // of a sampled mutant's simulator tests; 0 for none
}

func newTrial(mutants []*mutant, limit int) *trial {
	t := &trial{mutants: mutants, results: map[*mutant]*result{}, limit: limit}
	for _, m := range mutants {
		t.results[m] = &result{}
	}
	return t
}

func (t *trial) survivors() []*mutant {
	return slices.DeleteFunc(slices.Clone(t.mutants), func(m *mutant) bool { return t.results[m].noticedBy != "" })
}

// targets returns the survivors that run against a suite: those of its package, or all for the simulator.
func (t *trial) targets(s *suite) []*mutant {
	return slices.DeleteFunc(t.survivors(), func(m *mutant) bool { return s.dir != simulatorDir && s.dir != filepath.Dir(m.file) })
}

// attack runs the targets against the tests of a suite that match a pattern.
func (t *trial) attack(ctx context.Context, s *suite, pattern string) error {
	unmutated, err := s.run(ctx, probe.Record, pattern, recordingLimits)
	if err != nil {
		return err
	}
	if unmutated.failed {
		return fmt.Errorf("%s of %s fails without a mutant:\n%s", unmutated.culprit(), s.dir, unmutated.tail())
	}
	r := readRecording(unmutated.output)
	fmt.Printf("--- %s: %d tests reach mutants, in %s of CPU time\n", s.dir, len(r.byTest), unmutated.cpu.Round(time.Second/10))
	passing := map[string]bool{}
	for _, m := range t.targets(s) {
		tests := r.reaching(m.id)
		t.results[m].reaching += len(tests)
		if s.dir == simulatorDir {
			tests = t.prioritize(m, tests)
		}
		if err := t.replay(ctx, s, m, tests, passing); err != nil {
			return err
		}
	}
	return nil
}

// prioritize returns the simulator tests that a mutant runs: in turn a test that asserts an outcome,
// and a history that checks only the invariants.
func (t *trial) prioritize(m *mutant, tests []string) (ordered []string) {
	var outcomes, histories []string
	for _, name := range tests {
		if strings.HasPrefix(name, "TestHistory/") {
			histories = append(histories, name)
		} else {
			outcomes = append(outcomes, name)
		}
	}
	for i := range max(len(outcomes), len(histories)) {
		ordered = append(ordered, outcomes[min(i, len(outcomes)):min(i+1, len(outcomes))]...)
		ordered = append(ordered, histories[min(i, len(histories)):min(i+1, len(histories))]...)
	}
	if m.area == fixedArea || t.limit == 0 {
		return ordered
	}
	return ordered[:min(t.limit, len(ordered))]
}

// replay runs tests with a mutant until one fails. passing has the patterns that have passed without a mutant.
func (t *trial) replay(ctx context.Context, s *suite, m *mutant, tests []string, passing map[string]bool) error {
	r := t.results[m]
	for size := 1; len(tests) > 0; size = min(2*size, batchSize) {
		batch := tests[:min(size, len(tests))]
		tests = tests[len(batch):]
		e, err := s.run(ctx, m.id, patternOf(batch...), mutantLimits)
		if err != nil {
			return err
		}
		if !e.failed {
			r.tried += len(batch)
			continue
		}
		// A test that depends on other tests fails alone, and a long batch reaches the limit, whatever the mutant.
		control := patternOf(e.culprit())
		if e.culprit() == "" || e.symptom() == hangs {
			control = patternOf(batch...)
		}
		if !passing[control] {
			unmutated, err := s.run(ctx, "", control, mutantLimits)
			if err != nil {
				return err
			}
			if unmutated.failed || e.symptom() == hangs && unmutated.cpu > mutantLimits.cpu/2 {
				fmt.Printf("warning: %s does not count for %s, because it fails or is slow without the mutant\n", control, m.id)
				continue
			}
			passing[control] = true
		}
		r.noticedBy = fmt.Sprintf("%s %s %s", s.dir, e.culprit(), e.symptom())
		fmt.Printf("noticed %s\n        %s\n", m, r.noticedBy)
		return nil
	}
	return nil
}
