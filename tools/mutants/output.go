package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/tools/mutants/probe"
)

// With -test.v=test2json, the testing package's own lines begin with ^V.
var (
	runningTest = regexp.MustCompile(`\x16=== (?:RUN|CONT|NAME) +(\S+)`)
	failedTest  = regexp.MustCompile(`\x16\s*--- FAIL: (\S+)`)
)

// recording counts how often each mutant has another value in each test.
type recording struct {
	byMutant map[string]map[string]int
	byTest   map[string]int
}

func readRecording(output string) recording {
	r, test := recording{map[string]map[string]int{}, map[string]int{}}, ""
	prefix, _, _ := strings.Cut(probe.Report, "%")
	for line := range strings.Lines(output) {
		if match := runningTest.FindStringSubmatch(line); match != nil {
			test = match[1]
		}
		var id string
		var count int
		if at := strings.Index(line, prefix); at < 0 || test == "" {
			continue
		} else if _, err := fmt.Sscanf(line[at:], probe.Report, &id, &count); err != nil {
			continue
		}
		if r.byMutant[id] == nil {
			r.byMutant[id] = map[string]int{}
		}
		r.byMutant[id][test] += count
		r.byTest[test] += count
	}
	return r
}

// reaching returns the tests in which a mutant differs. Those in which it has the largest share of
// all differences come first: they are short, or concentrate on its code.
func (r recording) reaching(id string) []string {
	share := func(test string) float64 { return float64(r.byMutant[id][test]) / float64(r.byTest[test]) }
	return slices.SortedFunc(maps.Keys(r.byMutant[id]), func(a, b string) int { return cmp.Or(cmp.Compare(share(b), share(a)), cmp.Compare(a, b)) })
}

// culprit returns the test that has failed, or that ran when the process crashed; empty if none had begun.
func (e execution) culprit() string {
	if match := failedTest.FindStringSubmatch(e.output); match != nil {
		return match[1]
	}
	if all := runningTest.FindAllStringSubmatch(e.output, -1); all != nil {
		return all[len(all)-1][1]
	}
	return ""
}

// symptom classifies a failure.
func (e execution) symptom() string {
	switch {
	case strings.Contains(e.output, "panic: test timed out"):
		return "blocks"
	case strings.Contains(e.output, "\npanic: ") || strings.Contains(e.output, "\nfatal error: "):
		return "panics"
	case failedTest.MatchString(e.output):
		return "fails"
	}
	return hangs
}

// hangs is the symptom of a process that has reached its limit of CPU time.
const hangs = "hangs"

// tail returns the end of the output without the lines of the probes and of tests that have passed.
func (e execution) tail() string {
	lines := slices.DeleteFunc(strings.Split(e.output, "\n"), func(line string) bool { return strings.Contains(line, "=== ") || strings.Contains(line, "--- PASS") })
	return strings.Join(lines[max(0, len(lines)-40):], "\n")
}
