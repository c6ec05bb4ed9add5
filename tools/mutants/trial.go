package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// result is what the tests have shown of a mutant.
type result struct {
	NoticedBy string // empty for a survivor
	// Reaching is the number of tests in which it differs, and Passed how many of them have passed.
	Reaching, Passed int
	Suites           []string // that it has met
}

// trial runs mutants against one suite after the other.
type trial struct {
	mutants []*mutant
	results map[string]result // by ID
	state   state
	pattern string // of the tests; empty for all
}

const resultsName = "results"

func (t *trial) noticed(m *mutant) bool { return t.results[m.id].NoticedBy != "" }

func (t *trial) survivors() []*mutant { return slices.DeleteFunc(slices.Clone(t.mutants), t.noticed) }

// targets returns the survivors that are in a suite's binary, and have not met the suite yet.
func (t *trial) targets(s *suite) []*mutant {
	return slices.DeleteFunc(t.survivors(), func(m *mutant) bool { return !s.links[m.dir()] || slices.Contains(t.results[m.id].Suites, s.String()) })
}

// run continues from the stored results. A broken suite does not stop the others, and is left for the next run.
func (t *trial) run(ctx context.Context, suites []*suite, build func(*suite) error) error {
	t.results = map[string]result{}
	if err := t.state.read(resultsName, &t.results); err != nil {
		return err
	}
	var broken []error
	for i, s := range suites {
		if len(t.targets(s)) == 0 {
			continue
		}
		progressf("suite %d of %d: %s; %d of %d mutants are left", i+1, len(suites), s, len(t.survivors()), len(t.mutants))
		err := build(s)
		if err == nil {
			err = t.attack(ctx, s)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			progressf("  error: %v", err)
			broken = append(broken, fmt.Errorf("suite %s did not finish", s))
		}
	}
	return errors.Join(broken...)
}

// attack runs the targets against the tests of a suite that reach them.
func (t *trial) attack(ctx context.Context, s *suite) error {
	recorded, err := t.recordingOf(ctx, s)
	if err != nil {
		return err
	}
	targets, player := t.targets(s), replayer{s, recorded, map[string]execution{}}
	for i, m := range targets {
		r, tests := t.results[m.id], recorded.reaching(m.id)
		r.Reaching += len(tests)
		noticedBy, passed, err := player.replay(ctx, m, player.order(tests))
		if err != nil {
			return err
		}
		r.NoticedBy, r.Passed, r.Suites = noticedBy, r.Passed+passed, append(r.Suites, s.String())
		t.results[m.id] = r
		if len(tests) == 0 {
			continue
		}
		progressf("  %d of %d: %s %s:%d: %s", i+1, len(targets), m.id, m.file, m.line, cmp.Or(noticedBy, fmt.Sprintf("%d tests pass", passed)))
		if err := t.state.write(resultsName, t.results); err != nil {
			return err
		}
	}
	return t.state.write(resultsName, t.results)
}

func (t *trial) recordingOf(ctx context.Context, s *suite) (r *recording, err error) {
	name := strings.ReplaceAll(s.dir, "/", "_")
	if err := t.state.read(name, &r); r != nil || err != nil {
		return r, err
	}
	if r, err = s.record(ctx, t.pattern); err != nil {
		return nil, err
	}
	return r, t.state.write(name, r)
}
