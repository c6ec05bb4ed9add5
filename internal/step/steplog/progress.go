package steplog

import (
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// Progress prints the progress of a run. A step that waits for something reports its state repeatedly. On a terminal,
// such a wait occupies one line, which is redrawn and finally erased. In a pipe, a wait is printed when its state
// changes. A Progress is safe for concurrent use, and prints nothing after Close.
type Progress struct {
	out, errOut io.Writer
	terminal    Terminal // the device behind out

	mu       sync.Mutex
	waitRows int                    // the terminal rows that the current wait occupies
	waits    map[string][]WaitState // in a pipe, the last printed states of each wait
	closed   bool
}

// Terminal describes the device that shows the output.
type Terminal interface {
	// Width returns the number of columns, or 0 if lines cannot be redrawn.
	Width() int
	// Highlight marks the text of a warning or an error.
	Highlight(level slog.Level, text string) string
}

// PlainTerminal is a Terminal without colors, whose value is its width. A width of 0 stands for a pipe.
type PlainTerminal int

// Width implements Terminal.
func (p PlainTerminal) Width() int { return int(p) }

// Highlight implements Terminal.
func (PlainTerminal) Highlight(_ slog.Level, text string) string { return text }

// NewProgress returns a Progress that prints to out, and its notices to errOut.
func NewProgress(out, errOut io.Writer, terminal Terminal) *Progress {
	return &Progress{out: out, errOut: errOut, terminal: terminal, waits: map[string][]WaitState{}}
}

// FormatLine formats a message of a step.
func FormatLine(step, text string) string { return fmt.Sprintf("  %-16s %s", step, text) }

// Println prints a line that is not erased later.
func (p *Progress) Println(line string) { p.write(p.out, line) }

// Warn prints a warning of a step.
func (p *Progress) Warn(step, text string) {
	p.Println(FormatLine(step, p.terminal.Highlight(slog.LevelWarn, text)))
}

// Notice prints a line to the error stream. It is for messages about the pods that execute the run.
func (p *Progress) Notice(line string) { p.write(p.errOut, line) }

func (p *Progress) write(w io.Writer, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.erase()
		fmt.Fprintln(w, line)
	}
}

// changingCounters matches the parts of a wait's state that change with every block.
var changingCounters = regexp.MustCompile(strings.Join([]string{
	`^at height \d+`,
	`(at height \d+ of|after height|syncing blocks, at height) \d+`,
	`\d+ (so far|blocks? remain|blocks? behind)`,
	`(; )?\d+ blocks?, about [\d.]+ \w+`,
	`\d+ (of \d+ )?chunks applied`,
}, "|"))

// countersInterval returns how often a wait is printed to a pipe while only its counters change. The interval grows
// with the wait, so that two hours take about 25 lines.
func countersInterval(elapsed time.Duration) time.Duration { return max(30*time.Second, elapsed/5) }

// WaitState is what a waiting step reports: what it is still waiting for, and how long it has waited.
type WaitState struct {
	Text    string
	Elapsed time.Duration
}

// rememberedStates is how many printed states of a wait are kept, to recognize a new state as a repetition.
const rememberedStates = 32

// repeats reports whether a recently printed state differs from s at most in its counters. It compares several states,
// because a wait for slow chain nodes can alternate between a few states.
func (s WaitState) repeats(printed []WaitState) bool {
	for i, earlier := range slices.Backward(printed) {
		if i == len(printed)-1 && s.Text == earlier.Text {
			return true
		}
		ofEarlierWait := earlier.Elapsed > s.Elapsed && i < len(printed)-1
		if ofEarlierWait || s.Elapsed-earlier.Elapsed >= countersInterval(s.Elapsed) {
			break
		}
		if changingCounters.ReplaceAllString(s.Text, "") == changingCounters.ReplaceAllString(earlier.Text, "") {
			return true
		}
	}
	return false
}

// ShowWait shows the state of a wait. subject identifies the wait across calls, and line is the text to print. On a
// terminal, the elapsed time is appended to line.
func (p *Progress) ShowWait(subject string, state WaitState, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	width := p.terminal.Width()
	if width == 0 {
		if printed := p.waits[subject]; !state.repeats(printed) {
			p.waits[subject] = append(printed[max(0, len(printed)-rememberedStates):], state)
			fmt.Fprintln(p.out, line)
		}
		return
	}
	if state.Elapsed >= time.Second {
		line += " " + state.Elapsed.Round(time.Second).String()
	}
	// A long line wraps and is not cut, because its end may be an instruction for the user.
	line = strings.ReplaceAll(line, "\n", " ")
	p.erase()
	fmt.Fprint(p.out, line)
	p.waitRows = (utf8.RuneCountInString(line) + width - 1) / width
}

// erase removes the current wait from the terminal.
func (p *Progress) erase() {
	if p.waitRows > 0 {
		fmt.Fprint(p.out, "\r"+strings.Repeat("\x1b[A", p.waitRows-1)+"\x1b[J")
		p.waitRows = 0
	}
}

// Close erases the current wait, and ends the output.
func (p *Progress) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	p.closed = true
}
