package main

import (
	"regexp"
	"slices"
	"strings"
)

// With -test.v=test2json, the testing package's own lines begin with ^V.
var (
	runningTest = regexp.MustCompile(`\x16=== (?:RUN|CONT|NAME) +(\S+)`)
	passedTest  = regexp.MustCompile(`\x16\s*--- PASS: (\S+) \((\d+\.\d+s)\)`)
	failedTest  = regexp.MustCompile(`\x16\s*--- FAIL: (\S+)`)
)

// finished reports whether a process with a failure has run all its tests.
func (e execution) finished() bool { return strings.Contains(e.output, "\x16FAIL\n") }

// failedFunctions returns the top-level tests that have failed.
func (e execution) failedFunctions() (tests []string) {
	for _, match := range failedTest.FindAllStringSubmatch(e.output, -1) {
		if !strings.Contains(match[1], "/") {
			tests = append(tests, match[1])
		}
	}
	return tests
}

// culprit returns the test that has failed, or that ran when the process crashed; empty if none had begun.
func (e execution) culprit() string {
	if match := failedTest.FindStringSubmatch(e.output); match != nil {
		return match[1]
	}
	return lastTest(e.output)
}

// lastTest returns the test that runs at the end of some output; empty if the output names none.
func lastTest(output string) string {
	if all := runningTest.FindAllStringSubmatch(output, -1); all != nil {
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
