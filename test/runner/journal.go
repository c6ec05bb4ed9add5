package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// resultsDir is outside out/, which make down deletes, and inside the checkout, so that a new clone
// runs everything.
const resultsDir = ".test-results"

type outcome string

const (
	passed      outcome = "passed"
	failed      outcome = "FAILED"
	skipped     outcome = "skipped"
	interrupted outcome = "interrupted"
	notRun      outcome = "not run"
)

// testID names a test or a subtest by the directory of its package.
type testID struct {
	Dir  string `json:"dir"`
	Name string `json:"name"`
}

func (id testID) root() testID {
	name, _, _ := strings.Cut(id.Name, "/")
	return testID{Dir: id.Dir, Name: name}
}

// parent returns the test that contains a subtest.
func (id testID) parent() testID {
	return testID{Dir: id.Dir, Name: id.Name[:strings.LastIndex(id.Name, "/")]}
}

// depth is 0 for a test function, and 1 for its direct subtests.
func (id testID) depth() int { return strings.Count(id.Name, "/") }

// entry is the outcome of one test, or of the whole case if Test is empty.
type entry struct {
	Test     testID        `json:"test,omitzero"`
	Outcome  outcome       `json:"outcome"`
	Duration time.Duration `json:"nanoseconds"`
	Commit   string        `json:"commit"`
	Settings string        `json:"settings,omitempty"`
	Log      string        `json:"log"`
}

// journal is the history of one case on one tree, oldest first. Entries are only appended.
type journal []entry

func journalFile(dir string) string { return filepath.Join(dir, "results.jsonl") }

func readJournal(dir string) (journal, error) {
	text, err := os.ReadFile(journalFile(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var j journal
	for line := range strings.Lines(string(text)) {
		var e entry
		if json.Unmarshal([]byte(line), &e) == nil { // a crash can leave a partial line
			j = append(j, e)
		}
	}
	return j, nil
}

func appendEntry(dir string, e entry) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(journalFile(dir), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(append(line, '\n'))
	return errors.Join(err, file.Close())
}

// pass returns the last entry if it is a pass of the whole case.
func (j journal) pass() (entry, bool) {
	if len(j) == 0 {
		return entry{}, false
	}
	last := j[len(j)-1]
	return last, last.Test == testID{} && last.Outcome == passed
}

// passedTests returns the tests whose last outcome is a pass.
func (j journal) passedTests() []testID {
	last := map[testID]outcome{}
	for _, e := range j {
		last[e.Test] = e.Outcome
	}
	var ids []testID
	for id, o := range last {
		if o == passed && id != (testID{}) {
			ids = append(ids, id)
		}
	}
	return ids
}

// failures returns the logs of the attempts in which anything failed.
func (j journal) failures() []string {
	var logs []string
	for _, e := range j {
		if e.Outcome == failed {
			logs = append(logs, e.Log)
		}
	}
	return slices.Compact(logs)
}
