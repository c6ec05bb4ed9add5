package fault

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Report is an error split into the three parts that the kubectl plugin prints. Each part may have several lines.
type Report struct {
	Summary string // what failed
	Cause   string // why, if that is known separately
	Next    string // advice on what the user can do, one instruction on each line
	// Commands are the suggested commands that occur in the text: first those in Next, then those in Summary and Cause.
	// They are kept as data, so that the user's kubectl flags can be added when the report is printed.
	Commands []remedy.Command
}

// Describe splits an error into a Report. The report contains all text of err.Error(), but repeated advice appears only
// once, and generic advice is dropped if other advice follows it. The advice of the innermost error comes first.
func Describe(err error) Report {
	var statements []segment
	var adviceLines []remedy.Advice
	for _, part := range withoutRedundantAdvice(segmentsOf(err)) {
		if part.isAdvice() {
			adviceLines = append(adviceLines, part.text)
		} else {
			statements = append(statements, part)
		}
	}
	advice := remedy.Join("\n", adviceLines...)
	report := Report{Next: advice.String(), Commands: slices.Concat(advice.Commands(), joinSegments(statements).Commands())}
	// Split the text into summary and cause at the first separator from Because or, if there is none, from Wrap.
	for _, separator := range []segmentRole{roleCauseSeparator, roleWrapSeparator} {
		if i := slices.IndexFunc(statements, func(part segment) bool { return part.role == separator }); i >= 0 {
			statements, report.Cause = statements[:i], strings.TrimSpace(joinSegments(statements[i+1:]).String())
			break
		}
	}
	report.Summary = strings.TrimSpace(joinSegments(statements).String())
	return report
}

// Message returns an error's text as a remedy.Advice, which keeps the suggested commands in the text as data. The text
// is normally complete. But if it ends with advice that contains a command line, Message drops two kinds of earlier
// advice:
//   - advice that is repeated later in the text
//   - the generic advice of Error.WithDefaultAdvice
func Message(err error) remedy.Advice {
	if err == nil {
		return remedy.None
	}
	parts := segmentsOf(err)
	// Examine only the last part that is not empty.
	for _, part := range slices.Backward(parts) {
		if part.isAdvice() && part.text.HasCommandLine() {
			return joinSegments(withoutRedundantAdvice(parts))
		}
		if !part.text.IsEmpty() {
			break
		}
	}
	return joinSegments(parts)
}

// Advice returns Next as a remedy.Advice, in which the suggested commands are data again.
func (r Report) Advice() remedy.Advice { return remedy.RestoreAdvice(r.Next, r.Commands) }

// ToError turns a report back into an error, for example after the report was read from the log of a workflow step.
func (r Report) ToError(code Code) *Error {
	return New(code, "%s", remedy.RestoreAdvice(r.Summary, r.Commands)).
		Because("%s", remedy.RestoreAdvice(r.Cause, r.Commands)).WithAdvice("%s", r.Advice())
}

// RenderParts returns the three parts as text, with the user's kubectl flags, such as --context, added to each
// suggested command. caller holds those flags.
func (r Report) RenderParts(caller remedy.Caller) (summary, cause, next string) {
	return caller.Render(remedy.RestoreAdvice(r.Summary, r.Commands)),
		caller.Render(remedy.RestoreAdvice(r.Cause, r.Commands)), caller.Render(r.Advice())
}

// Text formats the report as the lines "error:", "cause:" and "next:". It omits empty parts.
func (r Report) Text(caller remedy.Caller) string {
	var b strings.Builder
	summary, cause, next := r.RenderParts(caller)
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

// String is like Text, but adds no kubectl flags, such as --context, to the suggested commands.
func (r Report) String() string { return r.Text(remedy.Caller{}) }
