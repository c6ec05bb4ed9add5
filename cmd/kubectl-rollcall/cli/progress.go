package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// progress prints the progress of a run. On a terminal a wait occupies one line, which is redrawn
// and finally erased. In a pipe a wait is printed when its state changes. It is safe for
// concurrent use, and prints nothing after close.
type progress struct {
	out, errOut io.Writer
	width       func() int // of the terminal on out; 0 for a pipe

	mu     sync.Mutex
	rows   int                  // that the current wait occupies on the terminal
	waits  map[string]waitState // in a pipe, the last printed state of each wait
	closed bool
}

func newProgress(out, errOut io.Writer) *progress {
	return &progress{out: out, errOut: errOut, width: func() int { return terminalWidth(out) }, waits: map[string]waitState{}}
}

// stepLine formats a message of a step.
func stepLine(step, text string) string { return fmt.Sprintf("  %-16s %s", step, text) }

// println prints a line that stays.
func (p *progress) println(line string) { p.write(p.out, line) }

// notice prints a line about the run's own pods to standard error.
func (p *progress) notice(line string) { p.write(p.errOut, line) }

func (p *progress) write(w io.Writer, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.erase()
		fmt.Fprintln(w, line)
	}
}

// counters matches the parts of a wait's state that change with every block.
var counters = regexp.MustCompile(`^at height \d+|(at height \d+ of|after height) \d+|\d+ (so far|blocks? remain)|(; )?\d+ blocks?, about [\d.]+ \w+`)

// countersEvery is how often a pipe gets a wait of which only the counters change.
const countersEvery = 30 * time.Second

// waitState is the state of a wait at a time since its start.
type waitState struct {
	text    string
	elapsed time.Duration
}

// repeats reports whether the state adds too little to the last printed state.
func (s waitState) repeats(last waitState) bool {
	return s.text == last.text ||
		s.elapsed-last.elapsed < countersEvery && counters.ReplaceAllString(s.text, "") == counters.ReplaceAllString(last.text, "")
}

// wait shows the state of the wait with the given subject. line is the text to print, and a terminal
// also gets the elapsed time.
func (p *progress) wait(subject string, state waitState, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	width := p.width()
	if width == 0 {
		if last, printed := p.waits[subject]; !printed || !state.repeats(last) {
			p.waits[subject] = state
			fmt.Fprintln(p.out, line)
		}
		return
	}
	if state.elapsed >= time.Second {
		line += " " + state.elapsed.Round(time.Second).String()
	}
	// A long line wraps and is not cut, because its end may be an instruction for the user.
	line = strings.ReplaceAll(line, "\n", " ")
	p.erase()
	fmt.Fprint(p.out, line)
	p.rows = (utf8.RuneCountInString(line) + width - 1) / width
}

// erase removes the current wait from the terminal.
func (p *progress) erase() {
	if p.rows > 0 {
		fmt.Fprint(p.out, "\r"+strings.Repeat("\x1b[A", p.rows-1)+"\x1b[J")
		p.rows = 0
	}
}

func (p *progress) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	p.closed = true
}
