// Package diag defines the finding, which is the result of every check of a network or of an installation. The
// commands status, doctor and adopt, the board, the conditions and the plans all present findings.
package diag

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Finding is what a check has found, and what the user can do about it. The zero value reports no problem.
type Finding struct {
	Check    Check
	Severity Severity
	// Reason classifies the finding within its check, for code that must tell its cases apart.
	Reason Reason
	// Subjects name the nodes or objects that Message is about. They are empty if Message names them itself.
	Subjects []string
	Message  string
	// Advice tells the user what to do, and may lead up to Command. Both may be empty.
	Advice  remedy.Advice
	Command remedy.Command
	// Repair is what reconcile does about the finding. It is set only for drift.
	Repair remedy.Advice
	// CausedBy is the failed check that probably explains this finding. Rank sets it.
	CausedBy Check

	commandsInMessage []remedy.Command
}

// Reason is a code in CamelCase, like the reason of a Kubernetes condition.
type Reason string

// New returns a finding without advice. Commands among the arguments get the user's flags when they are printed.
func New(check Check, severity Severity, format string, args ...any) Finding {
	message := remedy.New(format, args...)
	return Finding{Check: check, Severity: severity, Message: message.String(), commandsInMessage: message.Commands()}
}

// WithAdvice returns the finding with other advice.
func (f Finding) WithAdvice(advice remedy.Advice) Finding {
	f.Advice, f.Command = advice, remedy.Command{}
	return f
}

// FullAdvice returns Advice followed by Command.
func (f Finding) FullAdvice() remedy.Advice { return remedy.Join(": ", f.Advice, f.Command.Advice()) }

// Subject lists the first few subjects.
func (f Finding) Subject() string {
	const maxListed = 4
	if len(f.Subjects) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(f.Subjects[:maxListed], ", "), len(f.Subjects)-maxListed)
	}
	return strings.Join(f.Subjects, ", ")
}

// Text returns the message after its subjects.
func (f Finding) Text() remedy.Advice {
	return remedy.Join(": ", remedy.Text(f.Subject()), remedy.RestoreAdvice(f.Message, f.commandsInMessage))
}

// AppendUnique appends a finding, unless the list has one with the same check, text and advice.
func AppendUnique(list []Finding, f Finding) []Finding {
	if slices.ContainsFunc(list, func(other Finding) bool {
		return other.Check == f.Check && other.Text() == f.Text() && other.FullAdvice() == f.FullAdvice()
	}) {
		return list
	}
	return append(list, f)
}

// AtLeast returns the findings with the given severity or a higher one.
func AtLeast(severity Severity, list []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(list), func(f Finding) bool { return f.Severity < severity })
}
