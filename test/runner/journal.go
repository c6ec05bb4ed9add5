package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// resultsDir has the results and logs of this checkout. It is outside out/, which make down deletes.
	resultsDir  = ".test-results"
	journalFile = resultsDir + "/results.jsonl"
	// savedFile has the last result of each case. It is committed, so it reaches every clone.
	savedFile = "test/results.jsonl"
)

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

// origin identifies a run, and the files that it tested.
type origin struct {
	Commit  string    `json:"commit"`
	Began   time.Time `json:"began"`
	Product string    `json:"product"` // tree.product
	Files   string    `json:"files"`   // tree.of the case
}

// entry is the outcome of one test, or of the whole case if Test is empty.
type entry struct {
	Case     string  `json:"case"`
	Settings string  `json:"settings,omitempty"`
	Test     testID  `json:"test,omitzero"`
	Outcome  outcome `json:"outcome"`
	// The origin of a resumed case is that of its oldest test.
	origin
	Ended   time.Time `json:"ended"`
	Seconds int       `json:"seconds"`
	Log     string    `json:"log,omitempty"`
}

func (e entry) duration() time.Duration { return time.Duration(e.Seconds) * time.Second }

// journal is a list of entries, oldest first.
type journal []entry

// readJournal merges files, which need not exist.
func readJournal(files ...string) (journal, error) {
	var j journal
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			var e entry
			if json.Unmarshal([]byte(line), &e) == nil { // a crash can leave a partial line
				j = append(j, e)
			}
		}
	}
	slices.SortStableFunc(j, func(a, b entry) int { return a.Ended.Compare(b.Ended) })
	return j, nil
}

// write opens a file with os.O_APPEND or os.O_TRUNC, and writes a line for each entry.
func (j journal) write(name string, mode int) error {
	var lines bytes.Buffer
	for _, e := range j {
		if err := json.NewEncoder(&lines).Encode(e); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|mode, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(lines.Bytes())
	return errors.Join(err, file.Close())
}

// of returns the entries of one case with these settings.
func (j journal) of(name, settings string) journal {
	return slices.DeleteFunc(slices.Clone(j), func(e entry) bool { return e.Case != name || e.Settings != settings })
}

// failures returns the logs of the attempts in which anything failed on these files.
func (j journal) failures(files string) []string {
	var logs []string
	for _, e := range j {
		if e.Outcome == failed && e.Files == files && e.Log != "" {
			logs = append(logs, e.Log)
		}
	}
	return slices.Compact(logs)
}
