package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/tools/mutants/probe"
)

// recording is what a suite's run without a mutant has shown.
type recording struct {
	// ByMutant counts how often each mutant has another value in each test, and ByTest sums that for
	// each test. The test "" is the initialization of the process.
	ByMutant map[string]map[string]int
	ByTest   map[string]int
	Took     map[string]time.Duration
}

// record runs a suite without a mutant. Tests that fail run once more, because a busy host can make a test miss a deadline.
func (s *suite) record(ctx context.Context, pattern string) (*recording, error) {
	e, err := s.run(ctx, probe.Record, pattern, recordingLimits)
	if err != nil {
		return nil, err
	}
	output := e.output
	if failed := e.failedFunctions(); e.failed && e.finished() && len(failed) > 0 {
		progressf("  warning: repeating the tests that failed without a mutant: %s", strings.Join(failed, ", "))
		if e, err = s.run(ctx, probe.Record, patternOf(failed...), recordingLimits); err != nil {
			return nil, err
		}
		output += e.output
	}
	if e.failed {
		return nil, fmt.Errorf("%s of %s fails without a mutant:\n%s", e.culprit(), s, e.tail())
	}
	return readRecording(output), nil
}

func readRecording(output string) *recording {
	r, test := &recording{map[string]map[string]int{}, map[string]int{}, map[string]time.Duration{}}, ""
	prefix, _, _ := strings.Cut(probe.Report, "%")
	for line := range strings.Lines(output) {
		test = cmp.Or(lastTest(line), test)
		if match := passedTest.FindStringSubmatch(line); match != nil {
			r.Took[match[1]], _ = time.ParseDuration(match[2]) // the pattern matches only durations
		}
		var id string
		var count int
		if at := strings.Index(line, prefix); at < 0 {
			continue
		} else if _, err := fmt.Sscanf(line[at:], probe.Report, &id, &count); err != nil {
			continue
		}
		if r.ByMutant[id] == nil {
			r.ByMutant[id] = map[string]int{}
		}
		r.ByMutant[id][test] += count
		r.ByTest[test] += count
	}
	return r
}

// reaching returns the tests in which a mutant differs. Those in which it has the largest share of
// all differences come first: they are short, or concentrate on its code.
func (r *recording) reaching(id string) []string {
	tests := slices.Collect(maps.Keys(r.ByMutant[id]))
	if r.ByMutant[id][""] > 0 { // any test may depend on a package's variables
		tests = r.innermost()
	}
	share := func(test string) float64 { return float64(r.ByMutant[id][test]) / float64(max(1, r.ByTest[test])) }
	slices.SortFunc(tests, func(a, b string) int { return cmp.Or(cmp.Compare(share(b), share(a)), cmp.Compare(a, b)) })
	return tests
}

// innermost returns the tests that have no subtests.
func (r *recording) innermost() []string {
	all := slices.Collect(maps.Keys(r.Took))
	return slices.DeleteFunc(slices.Clone(all), func(test string) bool {
		return slices.ContainsFunc(all, func(other string) bool { return other != test && within(other, test) })
	})
}

// within reports whether a test is outer or one of its subtests.
func within(test, outer string) bool {
	rest, ok := strings.CutPrefix(test, outer)
	return ok && (rest == "" || rest[0] == '/')
}

// limits returns the limits of a process that runs these tests with a mutant.
func (r *recording) limits(tests ...string) limits {
	var took time.Duration
	for name, d := range r.Took { // the time of a test omits its parallel subtests
		if slices.ContainsFunc(tests, func(test string) bool { return within(name, test) }) {
			took += d
		}
	}
	return limits{cpu: 3*time.Second + 3*took, real: time.Minute + 5*took}
}
