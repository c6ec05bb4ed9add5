package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"time"
)

// importPrefix precedes the directory in the import path of every package with tests.
const importPrefix = "github.com/rollcall-dev/rollcall/"

// event is one line of a case's output.
type event struct {
	text     string
	test     testID  // Name is empty for output outside a test
	outcome  outcome // empty unless the test has ended
	duration time.Duration
}

var (
	verboseResult = regexp.MustCompile(`--- (PASS|FAIL|SKIP): (\S+) \(([0-9.]+s)\)`)
	outcomes      = map[string]outcome{"pass": passed, "fail": failed, "skip": skipped}
)

// parseEvent reads a line of go test -json, or of go test -v for the package in dir.
func parseEvent(line, dir string) event {
	var j struct {
		Action, Package, Test, Output string
		Elapsed                       float64
	}
	if json.Unmarshal([]byte(line), &j) == nil && j.Action != "" {
		return event{
			text:     j.Output,
			test:     testID{Dir: strings.TrimPrefix(j.Package, importPrefix), Name: j.Test},
			outcome:  outcomes[j.Action],
			duration: time.Duration(j.Elapsed * float64(time.Second)),
		}
	}
	match := verboseResult.FindStringSubmatch(line)
	if match == nil {
		return event{text: line}
	}
	duration, _ := time.ParseDuration(match[3]) // only informative
	return event{text: line, test: testID{Dir: dir, Name: match[2]}, outcome: outcomes[strings.ToLower(match[1])], duration: duration}
}
