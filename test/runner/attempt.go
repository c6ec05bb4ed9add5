package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// attempt collects what the tests of a job report in one execution, and judges it.
type attempt struct {
	job       job
	earlier   []testID   // passed in earlier attempts
	remaining []function // must pass in this attempt
	outcomes  map[testID]outcome
	events    []event
}

func newAttempt(j job, reused []entry) *attempt {
	var earlier []testID
	for _, e := range reused {
		earlier = append(earlier, e.Test)
	}
	remaining := slices.DeleteFunc(slices.Clone(j.functions), func(f function) bool { return slices.Contains(earlier, f.id()) })
	if len(remaining) == 0 {
		// The case has not passed although its tests have, so what follows them must be checked again.
		earlier, remaining = nil, j.functions
	}
	return &attempt{job: j, earlier: earlier, remaining: remaining, outcomes: map[testID]outcome{}}
}

// observe returns the tests whose outcome the event changes. A failed or skipped subtest decides the
// outcome of its parents, which go test -v reports before it and go test -json after it.
func (a *attempt) observe(e event) (changed []testID) {
	if a.job.script == "" {
		a.events = append(a.events, e)
	}
	if e.outcome == "" || !slices.ContainsFunc(a.remaining, func(f function) bool { return f.id() == e.test.root() }) {
		return nil
	}
	if e.outcome == skipped && slices.Contains(a.earlier, e.test) {
		return nil
	}
	severity := []outcome{"", passed, skipped, failed}
	for id := e.test; ; id = id.parent() {
		if slices.Index(severity, e.outcome) > slices.Index(severity, a.outcomes[id]) {
			a.outcomes[id] = e.outcome
			changed = append(changed, id)
		}
		if e.outcome == passed || id.depth() == 0 {
			return changed
		}
	}
}

// judge returns the outcome of the case with its reason, given the error of its command.
func (a *attempt) judge(exit error, wasInterrupted bool) (outcome, string) {
	switch {
	case len(a.named(failed)) > 0:
		return failed, abbreviate(a.named(failed))
	case wasInterrupted:
		return interrupted, ""
	case exit != nil:
		return failed, exit.Error()
	case len(a.named("")) > 0:
		return failed, "no result of " + abbreviate(a.named(""))
	case !a.reachedSubtests():
		return failed, "no subtest matches " + a.job.tests.subtests
	case len(a.named(skipped)) > 0:
		return skipped, abbreviate(a.named(skipped))
	}
	return passed, ""
}

// named returns the remaining functions with an outcome.
func (a *attempt) named(o outcome) []string {
	var names []string
	for _, f := range a.remaining {
		if a.outcomes[f.id()] == o {
			names = append(names, f.name)
		}
	}
	return names
}

// reachedSubtests is false if a pattern for subtests selected none, which go test counts as a pass.
func (a *attempt) reachedSubtests() bool {
	pattern := a.job.tests.subtests
	reached := func(id testID) bool { return id.depth() > strings.Count(pattern, "/") }
	return pattern == "" || slices.ContainsFunc(slices.AppendSeq(slices.Clone(a.earlier), maps.Keys(a.outcomes)), reached)
}

// failureOutput returns the output of go test without the tests and packages that passed.
func (a *attempt) failureOutput() string {
	quiet := map[testID]bool{}
	for _, e := range a.events {
		quiet[e.test] = quiet[e.test] || e.outcome == passed || e.outcome == skipped
	}
	var text strings.Builder
	for _, e := range a.events {
		if !quiet[e.test] && !strings.HasPrefix(e.text, "=== ") {
			text.WriteString(e.text)
		}
	}
	return text.String()
}

func abbreviate(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
