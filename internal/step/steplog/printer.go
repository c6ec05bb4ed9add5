// Package steplog turns the JSON logs of steps into readable text, for the kubectl plugin and for argo logs.
package steplog

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// logEntry is a line of a step's JSON log.
type logEntry struct {
	Level      string           `json:"level"`
	Message    string           `json:"msg"`
	Step       string           `json:"step"`
	WaitingFor string           `json:"for"` // what a waiting step is still missing
	Elapsed    string           `json:"elapsed"`
	ExitCode   int              `json:"exitCode"` // set in the last entry of a step that failed
	FromArgo   bool             `json:"argo"`     // set by Argo's executor
	Commands   []remedy.Command `json:"remedies"` // the commands suggested in Message or WaitingFor

	Error         string           `json:"error"`
	ErrorCommands []remedy.Command `json:"errorRemedies"`
	AlsoReturned  bool             `json:"returned"`     // the step also returns this error, so it is printed later
	PlanCommands  []remedy.Command `json:"planRemedies"` // the commands in the plan that is printed after this entry
	Results
}

// text returns the entry's message. For a warning, it includes the error that caused the warning.
func (e logEntry) text() remedy.Advice {
	message, cause := remedy.RestoreAdvice(e.Message, e.Commands), remedy.RestoreAdvice(e.Error, e.ErrorCommands)
	switch {
	case e.Level != "WARN" || e.AlsoReturned:
		return message
	case message.HasCommandLine(): // the command stays at the end of the line
		return remedy.Join("; ", cause, message)
	}
	return remedy.Join(": ", message, cause)
}

// Results are the structured results that steps write to their log.
type Results struct {
	Plan         string           `json:"plan"`         // a plan.Plan as JSON
	Verification *json.RawMessage `json:"verification"` // the report of verify-consensus
}

// runStep is the name of the step that runs all steps of an operation in one container.
const runStep = "run"

// lastStep is the name of the step that ends every operation.
const lastStep = "release-lock"

// executorLine matches the text that Argo's executor adds to a step's log.
var executorLine = regexp.MustCompile(`^time=|^Error: exit status \d+$`)

// removedLogPrefix begins the text that the kubelet sends, with status 200, in place of the log of a
// container that it has removed, such as after an eviction.
const removedLogPrefix = "unable to retrieve container logs for "

// Printer turns the logs of a run's steps into progress lines.
type Printer struct {
	*Progress
	// Brief leaves out what is the same in every successful run; see brief.go.
	Brief   bool
	caller  remedy.Caller
	results Results // guarded by mu
	// deferredFailure is the error line of the step that failed in the current attempt. It is printed only if the run
	// is retried. If the run is not retried, the kubectl plugin prints the same error when it exits, and the user
	// should not see it twice.
	deferredFailure string
	// logsRemoved is true once the user has been told that the kubelet removed the logs of the current attempt.
	logsRemoved bool
	// inReleaseStep is true while the last step that has logged is release-lock. released receives a
	// value when that becomes true.
	inReleaseStep atomic.Bool
	released      chan struct{}
}

// NewPrinter returns a Printer that adds the caller's flags to the commands in a log.
func NewPrinter(progress *Progress, caller remedy.Caller) *Printer {
	return &Printer{Progress: progress, caller: caller, released: make(chan struct{}, 1)}
}

// Results returns the results that were found in the logs so far.
func (p *Printer) Results() Results {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.results
}

// IsInReleaseStep reports whether the last step that has logged is release-lock, which ends every operation.
func (p *Printer) IsInReleaseStep() bool { return p.inReleaseStep.Load() }

// ReleaseStepReached receives a value when IsInReleaseStep becomes true.
func (p *Printer) ReleaseStepReached() <-chan struct{} { return p.released }

// Print prints a container's log, and reports whether its step failed. Lines that are not log entries, such as tables,
// are printed as they are, except that the user's flags are added to the commands in them.
func (p *Printer) Print(log io.Reader, container string) (failed bool) {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, 1<<20)
	var planCommands []remedy.Command
	var inTable bool
	for lines.Scan() {
		if text := lines.Text(); !strings.HasPrefix(text, "{") {
			inTable = inTable || tableHeading.MatchString(text)
			if !p.Brief || !inTable && !strings.HasPrefix(text, trivialPlacement) {
				p.printText(text, planCommands)
			}
			continue
		}
		inTable = false
		var entry logEntry
		// A library can log an attribute with the name of a logEntry field, but with another type. Such a type error is
		// tolerated, because Unmarshal still decodes the other fields.
		err := json.Unmarshal(lines.Bytes(), &entry)
		malformed := err != nil && !errors.As(err, new(*json.UnmarshalTypeError))
		if malformed || entry.FromArgo {
			continue
		}
		if entry.PlanCommands != nil {
			planCommands = entry.PlanCommands
			continue
		}
		entry.WaitingFor = p.caller.Render(remedy.RestoreAdvice(entry.WaitingFor, entry.Commands))
		entry.Step, entry.Message = cmp.Or(entry.Step, container), p.caller.Render(entry.text())
		if entry.Level == "ERROR" && entry.ExitCode != 0 {
			p.deferFailure(entry)
			failed = true
			continue
		}
		p.printEntry(entry)
		p.recordStep(entry.Step)
	}
	return failed
}

func (p *Printer) printText(text string, planCommands []remedy.Command) {
	switch {
	case strings.HasPrefix(text, removedLogPrefix):
		if !p.logsRemoved {
			p.Notice("warning: cannot show the progress of this attempt: the kubelet has removed its logs")
		}
		p.logsRemoved = true
	case !executorLine.MatchString(text):
		p.Println(p.caller.Render(remedy.RestoreAdvice(text, planCommands)))
	}
}

func (p *Printer) recordStep(step string) {
	if step == runStep { // that step logs on behalf of the other steps
		return
	}
	isLast := step == lastStep
	p.inReleaseStep.Store(isLast)
	if isLast {
		select {
		case p.released <- struct{}{}:
		default:
		}
	}
}

func (p *Printer) printEntry(entry logEntry) {
	p.mu.Lock()
	p.results = Results{cmp.Or(entry.Plan, p.results.Plan), cmp.Or(entry.Verification, p.results.Verification)}
	p.mu.Unlock()
	switch {
	case entry.Message == "", entry.Verification != nil: // the step prints its verification as a table too
	case entry.Step == runStep && entry.Level == "INFO" && p.inReleaseStep.Load(): // this entry repeats the result of the step save-state
	case p.Brief && p.isRoutine(entry):
	case entry.WaitingFor != "":
		elapsed, _ := time.ParseDuration(entry.Elapsed) // 0 if the entry has none
		p.ShowWait(entry.Step+entry.Message, WaitState{entry.WaitingFor, elapsed}, FormatLine(entry.Step, entry.Message+" ("+entry.WaitingFor+")"))
	case entry.Level == "ERROR":
		p.Println(FormatLine(entry.Step, p.terminal.Highlight(slog.LevelError, entry.Message)))
	case entry.Level == "WARN":
		p.Warn(entry.Step, entry.Message)
	default:
		p.Println(FormatLine(entry.Step, entry.Message))
	}
}

// deferFailure holds back the first failure of an attempt; see the field deferredFailure. A second failure in the same
// attempt comes from the workflow's exit handler. The error with which the kubectl plugin exits does not include that
// failure, so it is printed immediately.
func (p *Printer) deferFailure(entry logEntry) {
	if p.deferredFailure != "" {
		p.Println(FormatLine(entry.Step, p.terminal.Highlight(slog.LevelError, entry.Message)))
		return
	}
	p.deferredFailure = FormatLine(entry.Step, p.terminal.Highlight(slog.LevelWarn, "attempt failed, retrying: "+entry.Message))
}

// BeginAttempt prints why the previous attempt failed, if there was one.
func (p *Printer) BeginAttempt() {
	p.logsRemoved = false
	if p.deferredFailure != "" {
		p.Println(p.deferredFailure)
		p.deferredFailure = ""
	}
}
