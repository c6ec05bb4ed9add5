package fault

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Report is an error split into the three parts that the plugin prints. Each part may have
// several lines.
type Report struct {
	Summary string // what failed
	Cause   string // why, if that is known separately
	Next    string // what the user can do, one hint on each line
	// Commands are the commands in Next, followed by those that the other parts quote.
	Commands []remedy.Command
}

// Describe splits an error into a Report. No text of err.Error() is lost, except for hints that
// are repeated, and a default hint that a later hint replaces. The most specific hint comes first.
func Describe(err error) Report {
	var text []piece
	var next []remedy.Advice
	for _, p := range withoutRedundant(piecesOf(err)) {
		if p.isHint() {
			next = append(next, p.text)
		} else {
			text = append(text, p)
		}
	}
	hints := remedy.Join("\n", next...)
	r := Report{Next: hints.String(), Commands: slices.Concat(hints.Commands(), join(text).Commands())}
	for _, separator := range []role{beforeCause, beforeWrapped} {
		if i := slices.IndexFunc(text, func(p piece) bool { return p.role == separator }); i >= 0 {
			text, r.Cause = text[:i], strings.TrimSpace(join(text[i+1:]).String())
			break
		}
	}
	r.Summary = strings.TrimSpace(join(text).String())
	return r
}

// Message returns an error's text with its commands. If the text ends with a hint that has a command line,
// Message drops duplicate and default hints.
func Message(err error) remedy.Advice {
	if err == nil {
		return remedy.None
	}
	pieces := piecesOf(err)
	for _, p := range slices.Backward(pieces) {
		if p.isHint() && p.text.HasCommandLine() {
			return join(withoutRedundant(pieces))
		}
		if !p.text.Empty() {
			break
		}
	}
	return join(pieces)
}

// Advice returns Next with its commands.
func (r Report) Advice() remedy.Advice { return remedy.Attach(r.Next, r.Commands) }

// Err turns a report back into an error, for example one that was read from a step's log.
func (r Report) Err(c Code) *Error {
	return New(c, "%s", remedy.Attach(r.Summary, r.Commands)).Because("%s", remedy.Attach(r.Cause, r.Commands)).Hint("%s", r.Advice())
}

// For renders the three parts for a caller.
func (r Report) For(to remedy.Caller) (summary, cause, next string) {
	return to.Render(remedy.Attach(r.Summary, r.Commands)), to.Render(remedy.Attach(r.Cause, r.Commands)), to.Render(r.Advice())
}

// Text formats the report as the lines "error:", "cause:" and "next:". It omits empty parts.
func (r Report) Text(to remedy.Caller) string {
	var b strings.Builder
	summary, cause, next := r.For(to)
	for _, part := range []struct{ label, text string }{{"error: ", summary}, {"cause: ", cause}, {"next:  ", next}} {
		label := part.label
		for line := range strings.Lines(part.text) {
			line = strings.TrimSpace(line)
			if line != "" {
				b.WriteString(label + line + "\n")
				label = strings.Repeat(" ", len(label))
			}
		}
	}
	return b.String()
}

// String is Text without a user's connection flags.
func (r Report) String() string { return r.Text(remedy.Caller{}) }
