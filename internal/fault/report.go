package fault

import (
	"slices"
	"strings"
)

// Report is an error split into the three parts that the plugin prints. Each part may have
// several lines.
type Report struct {
	Summary string `json:"summary"`         // what failed
	Cause   string `json:"cause,omitempty"` // why, if that is known separately
	Next    string `json:"next,omitempty"`  // what the user can do, one hint on each line
}

// Describe splits an error into a Report. No text of err.Error() is lost, except for hints that
// are repeated, and a DefaultHint that a later hint replaces. The most specific hint comes first.
func Describe(err error) Report {
	summary, cause := split(err)
	var next []string
	for _, hint := range hints(err) {
		suffix := "; " + hint
		if !strings.Contains(summary, suffix) && !strings.Contains(cause, suffix) {
			continue // a wrapper has left it out
		}
		summary, cause = withoutLast(summary, cause, suffix)
		if !redundant(hint, next) {
			next = append(next, hint)
		}
	}
	slices.Reverse(next)
	return Report{Summary: strings.TrimSpace(summary), Cause: strings.TrimSpace(cause), Next: strings.Join(next, "\n")}
}

// DefaultHint is for code that knows no remedy. A caller's hint replaces it.
const DefaultHint = "fix the cause, then run again to resume"

// redundant reports whether a hint adds nothing to those that follow it.
func redundant(hint string, later []string) bool {
	return slices.Contains(later, hint) || hint == DefaultHint && len(later) > 0
}

// Message returns the text of an error without the clauses that its final command makes redundant. It works
// on the text, which may quote the stored message of an earlier run.
func Message(err error) string {
	clauses := strings.Split(err.Error(), "; ")
	last := clauses[len(clauses)-1]
	if !strings.Contains(last, "kubectl ") {
		return err.Error()
	}
	kept := slices.DeleteFunc(clauses[:len(clauses)-1], func(clause string) bool { return redundant(clause, []string{last}) })
	return strings.Join(append(kept, last), "; ")
}

// Err turns a report back into an error, for example one that was read from a step's log.
func (r Report) Err(c Code) *Error {
	return New(c, "%s", r.Summary).Because("%s", r.Cause).Hint("%s", r.Next)
}

// String formats the report as the lines "error:", "cause:" and "next:". It omits empty parts.
func (r Report) String() string {
	var b strings.Builder
	for _, part := range []struct{ label, text string }{{"error: ", r.Summary}, {"cause: ", r.Cause}, {"next:  ", r.Next}} {
		label := part.label
		for line := range strings.Lines(part.text) {
			if line = strings.TrimSpace(line); line != "" {
				b.WriteString(label + line + "\n")
				label = strings.Repeat(" ", len(label))
			}
		}
	}
	return b.String()
}

// split cuts the text of err before its cause. Because marks that place. Without it, the place is
// the first wrapped error that follows a complete statement, as opposed to a label such as "--rpc".
func split(err error) (summary, cause string) {
	text := err.Error()
	summary = text
	shown := error.Error // returns an inner error as it appears in text
	for e := err; e != nil; e = only(e) {
		if r, ok := e.(*rewrittenError); ok { //nolint:errorlint // the loop unwraps
			shown = func(e error) string { return r.hints.Replace(e.Error()) }
			continue
		}
		at := strings.LastIndex(text, shown(e))
		if at < 0 {
			break
		}
		if c, ok := e.(*causedError); ok { //nolint:errorlint // the loop unwraps
			if c.cause.Error() == "" {
				return text, ""
			}
			at += len(shown(c.what))
			return text[:at], text[at+len(": "):]
		}
		if head, ok := strings.CutSuffix(text[:at], ": "); ok && cause == "" && isStatement(head) {
			summary, cause = head, text[at:]
		}
	}
	return summary, cause
}

func isStatement(text string) bool {
	return strings.HasPrefix(text, "cannot ") || len(strings.Fields(text)) >= 4
}

// wrapped returns the errors that err wraps directly.
func wrapped(err error) []error {
	switch e := err.(type) { //nolint:errorlint // one level only
	case interface{ Unwrap() []error }:
		return e.Unwrap()
	case interface{ Unwrap() error }:
		if inner := e.Unwrap(); inner != nil {
			return []error{inner}
		}
	}
	return nil
}

// only returns the error that err wraps, or nil if it wraps none or several.
func only(err error) error {
	if inner := wrapped(err); len(inner) == 1 {
		return inner[0]
	}
	return nil
}

// hints returns the hints in the tree of err, from the end of its text to the beginning.
func hints(err error) (all []string) {
	if e, ok := err.(*Error); ok && e.Advice != "" { //nolint:errorlint // the whole tree is walked
		all = append(all, e.Advice)
	}
	for _, inner := range slices.Backward(wrapped(err)) {
		all = append(all, hints(inner)...)
	}
	if r, ok := err.(*rewrittenError); ok { //nolint:errorlint // the whole tree is walked
		for i, hint := range all {
			all[i] = r.hints.Replace(hint)
		}
	}
	return all
}

// withoutLast removes the last occurrence of text from the two parts of a message.
func withoutLast(summary, cause, text string) (_, _ string) {
	if i := strings.LastIndex(cause, text); i >= 0 {
		return summary, cause[:i] + cause[i+len(text):]
	}
	i := strings.LastIndex(summary, text)
	return summary[:i] + summary[i+len(text):], cause
}
