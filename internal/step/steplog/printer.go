// Package steplog turns the JSON logs of steps into readable text, for the plugin and for argo logs.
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
	Level    string           `json:"level"`
	Message  string           `json:"msg"`
	Step     string           `json:"step"`
	For      string           `json:"for"` // the state of a wait
	Elapsed  string           `json:"elapsed"`
	ExitCode int              `json:"exitCode"` // set in the last entry of a step that failed
	Argo     bool             `json:"argo"`     // set by Argo's executor
	Commands []remedy.Command `json:"remedies"` // in Message or For

	Error         string           `json:"error"`
	ErrorCommands []remedy.Command `json:"errorRemedies"`
	Returned      bool             `json:"returned"`     // see step.Returned
	PlanCommands  []remedy.Command `json:"planRemedies"` // in the plan that follows the entry
	Results
}

// text returns the message, with the cause of a warning.
func (e logEntry) text() remedy.Advice {
	message, cause := remedy.Attach(e.Message, e.Commands), remedy.Attach(e.Error, e.ErrorCommands)
	switch {
	case e.Level != "WARN" || e.Returned:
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

// runStep is the step that runs all steps of an operation in one container.
const runStep = "run"

// lastStep ends every operation.
const lastStep = "release-lock"

// executorLine matches the text that Argo's executor adds to a step's log.
var executorLine = regexp.MustCompile(`^time=|^Error: exit status \d+$`)

// removedLog begins the text that the kubelet sends, with status 200, in place of the log of a
// container that it has removed, such as after an eviction.
const removedLog = "unable to retrieve container logs for "

// Printer turns the logs of a run's steps into progress lines.
type Printer struct {
	*Progress
	caller  remedy.Caller
	results Results // guarded by mu
	// failure is the line of the step that failed in the current attempt. It is held back, because
	// the command returns the same error unless the run is retried.
	failure string
	// logsRemoved is true once the removal of the current attempt's logs was reported.
	logsRemoved bool
	// afterRelease is true while the last step that has logged is release-lock. released receives a
	// value when that becomes true.
	afterRelease atomic.Bool
	released     chan struct{}
}

// NewPrinter returns a Printer that adds the caller's flags to the commands in a log.
func NewPrinter(p *Progress, to remedy.Caller) *Printer {
	return &Printer{Progress: p, caller: to, released: make(chan struct{}, 1)}
}

// Results returns the results that were found in the logs so far.
func (l *Printer) Results() Results {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.results
}

// AfterRelease reports whether the last step that has logged is release-lock.
func (l *Printer) AfterRelease() bool { return l.afterRelease.Load() }

// Released receives a value when AfterRelease becomes true.
func (l *Printer) Released() <-chan struct{} { return l.released }

// Print prints a container's log, and reports whether its step failed. Lines that are not log
// entries, such as tables, are printed unchanged but for the user's flags.
func (l *Printer) Print(log io.Reader, container string) (failed bool) {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, 1<<20)
	var planned []remedy.Command
	for lines.Scan() {
		if text := lines.Text(); !strings.HasPrefix(text, "{") {
			l.printText(text, planned)
			continue
		}
		var e logEntry
		// Libraries log attributes of the same names with other types; the rest is still decoded.
		err := json.Unmarshal(lines.Bytes(), &e)
		malformed := err != nil && !errors.As(err, new(*json.UnmarshalTypeError))
		if malformed || e.Argo {
			continue
		}
		if e.PlanCommands != nil {
			planned = e.PlanCommands
			continue
		}
		e.For = l.caller.Render(remedy.Attach(e.For, e.Commands))
		e.Step, e.Message = cmp.Or(e.Step, container), l.caller.Render(e.text())
		if e.Level == "ERROR" && e.ExitCode != 0 {
			l.deferFailure(e)
			failed = true
			continue
		}
		l.printEntry(e)
		l.noteStep(e.Step)
	}
	return failed
}

func (l *Printer) printText(text string, planned []remedy.Command) {
	switch {
	case strings.HasPrefix(text, removedLog):
		if !l.logsRemoved {
			l.Notice("warning: cannot show the progress of this attempt: the kubelet has removed its logs")
		}
		l.logsRemoved = true
	case !executorLine.MatchString(text):
		l.Println(l.caller.Render(remedy.Attach(text, planned)))
	}
}

func (l *Printer) noteStep(step string) {
	if step == runStep { // it logs on behalf of the other steps
		return
	}
	last := step == lastStep
	l.afterRelease.Store(last)
	if last {
		select {
		case l.released <- struct{}{}:
		default:
		}
	}
}

func (l *Printer) printEntry(e logEntry) {
	l.mu.Lock()
	l.results = Results{cmp.Or(e.Plan, l.results.Plan), cmp.Or(e.Verification, l.results.Verification)}
	l.mu.Unlock()
	switch {
	case e.Message == "", e.Verification != nil: // the step prints its verification as a table too
	case e.Step == runStep && e.Level == "INFO" && l.afterRelease.Load(): // it repeats the result of save-state
	case e.For != "":
		elapsed, _ := time.ParseDuration(e.Elapsed) // 0 if the entry has none
		l.Wait(e.Step+e.Message, WaitState{e.For, elapsed}, Line(e.Step, e.Message+" ("+e.For+")"))
	case e.Level == "ERROR":
		l.Println(Line(e.Step, l.terminal.Highlight(slog.LevelError, e.Message)))
	case e.Level == "WARN":
		l.Warn(e.Step, e.Message)
	default:
		l.Println(Line(e.Step, e.Message))
	}
}

// deferFailure postpones the first failure of an attempt until a retry begins. It prints a second failure immediately:
// that is the exit handler's, which the command's error does not include.
func (l *Printer) deferFailure(e logEntry) {
	if l.failure != "" {
		l.Println(Line(e.Step, l.terminal.Highlight(slog.LevelError, e.Message)))
		return
	}
	l.failure = Line(e.Step, l.terminal.Highlight(slog.LevelWarn, "attempt failed, retrying: "+e.Message))
}

// BeginAttempt prints why the previous attempt failed, if there was one.
func (l *Printer) BeginAttempt() {
	l.logsRemoved = false
	if l.failure != "" {
		l.Println(l.failure)
		l.failure = ""
	}
}
