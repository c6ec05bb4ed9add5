package single

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Result is the outcome of a case.
type Result struct {
	// Violation is empty if the case has passed.
	Violation  string        `json:"violation,omitempty"`
	Exemptions []string      `json:"exemptions,omitempty"`
	CPU        time.Duration `json:"cpu"`
}

// Plan is the enumeration of a part.
type Plan struct {
	Cases []string `json:"cases"`
	// Failure is the error of the command without a fault, unless the command must fail.
	Failure string `json:"failure,omitempty"`
}

// entry is a line of a journal. A case without a result has started.
type entry struct {
	Plan   *Plan   `json:"plan,omitempty"`
	Case   string  `json:"case,omitempty"`
	Result *Result `json:"result,omitempty"`
}

// Journal is the file with the results of a part. One process writes it.
type Journal struct {
	Part Part
	// Plan is nil until the part is enumerated.
	Plan *Plan
	// Results has the last result of each case.
	Results map[string]Result

	path   string
	starts map[string]int // since the last result
}

// Open reads the journal of a part, which need not exist.
func Open(dir string, p Part) (*Journal, error) {
	j := &Journal{Part: p, Results: map[string]Result{}, starts: map[string]int{}, path: filepath.Join(dir, strings.ReplaceAll(p.String(), "/", ".")+".jsonl")}
	raw, err := os.ReadFile(j.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for line := range bytes.Lines(raw) {
		var e entry
		if json.Unmarshal(line, &e) == nil { // the work of a line that was cut off is repeated
			j.apply(e)
		}
	}
	return j, nil
}

func (j *Journal) apply(e entry) {
	switch {
	case e.Plan != nil:
		j.Plan = e.Plan
	case e.Result != nil:
		j.Results[e.Case], j.starts[e.Case] = *e.Result, 0
	default:
		j.starts[e.Case]++
	}
}

func (j *Journal) add(e entry) error {
	j.apply(e)
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(j.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString("\n" + string(line))
	return errors.Join(err, file.Close())
}

// SetPlan stores the enumeration.
func (j *Journal) SetPlan(p Plan) error { return j.add(entry{Plan: &p}) }

// Play stores the result of play. A case in which the process has ended twice fails without another
// attempt, so that a panic does not block the other cases.
func (j *Journal) Play(c Case, play func() Result) error {
	if j.starts[c.String()] >= 2 {
		return j.add(entry{Case: c.String(), Result: &Result{Violation: "the process has ended twice during this case"}})
	}
	if err := j.add(entry{Case: c.String()}); err != nil {
		return err
	}
	return j.add(entry{Case: c.String(), Result: new(play())})
}
