// Package termination encodes and decodes the termination message of a step's container.
//
// The message is one JSON object that fits the kubelet's limit. A text that is too long is cut.
package termination

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// maxSize is the longest message, in bytes. The kubelet truncates longer ones, which breaks the JSON. Its limit for one
// container is 4 KiB, but the containers of a pod also share 12 KiB in equal parts. A workflow's pod has up to 12
// containers: 9 steps, the container "main" and 2 containers of Argo.
const maxSize = 1024

// ellipsis ends a text that is cut.
const ellipsis = " ..."

// Message is how a step ended.
type Message struct {
	ExitCode fault.Code `json:"exitCode"`
	// Text is the result or the whole error, in one line.
	Text string `json:"message"`
	// Next repeats the advice in Text, which tells the user what to do, with one piece of advice on each line.
	Next string `json:"next,omitempty"`
	// NextLength replaces Next in a long message: the advice is that many bytes at the end of Text.
	NextLength int               `json:"nextLength,omitempty"`
	Outputs    map[string]string `json:"outputs,omitempty"`
	Reason     string            `json:"reason,omitempty"`
	// Commands are the commands that Text and Next suggest, as structured data, so that the kubectl plugin can add its
	// user's flags.
	Commands []remedy.Command `json:"remedies,omitempty"`
	Step     string           `json:"step"`
	// Summary repeats the first part of Text. The Text of an error has the form "summary: cause; advice".
	Summary string `json:"summary,omitempty"`
}

// FailureMessage returns the message of a step that failed.
func FailureMessage(step string, err error) Message {
	code, report := fault.CodeOf(err), fault.Describe(err)
	m := Message{ExitCode: code, Reason: code.String(), Step: step, Text: OneLine(err.Error()), Next: report.Next}
	for _, c := range report.Commands {
		if !slices.ContainsFunc(m.Commands, c.Equal) {
			m.Commands = append(m.Commands, c)
		}
	}
	if report.Cause != "" {
		m.Summary = OneLine(report.Summary)
	}
	return m
}

// OneLine joins the lines of a text with semicolons.
func OneLine(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "; ")
}

// Encode returns the message as JSON, and whether all of its text is included. If the message is too long, Encode
// removes parts in this order until it fits, and marks each cut text with an ellipsis:
//   - the Commands that have no command line, or do not fit into half of the limit;
//   - Outputs;
//   - the fields that repeat parts of Text;
//   - the end of the cause;
//   - the end of the advice.
func (m Message) Encode() (encoded []byte, complete bool, err error) {
	fits := func() bool {
		encoded, err = json.Marshal(m)
		return err != nil || len(encoded) <= maxSize
	}
	text, advice := m.Text, m.Next
	for _, shorten := range []func(){
		func() {}, // first try the complete message
		func() { m.Commands = commandsThatFit(m.Commands, maxSize/2) },
		func() { m.Outputs = nil },
		func() { m.Summary = "" },
		func() {
			m.Next = ""
			if strings.HasSuffix(text, advice) {
				m.NextLength = len(advice)
			}
		},
		func() { m.NextLength = 0 },
	} {
		shorten()
		if fits() {
			return encoded, true, err
		}
	}
	if shortened, ok := m.withUncutAdvice(advice); ok {
		encoded, err = json.Marshal(shortened)
		return encoded, false, err
	}
	// The encoded size cannot be predicted, because JSON escapes make some characters up to six times as long. Shorten
	// the texts gradually until the message fits.
	for maxBytes := maxSize; maxBytes >= 0 && !fits(); maxBytes -= maxSize / 32 {
		m.Text, m.Next = clip(text, maxBytes), clip(advice, maxBytes/2)
	}
	return encoded, false, err
}

// withUncutAdvice moves the advice from the end of Text to Next without cutting it, because half a command is of no
// use. To fit, it shortens the cause, and then drops the Commands, which only serve to add the user's flags.
func (m Message) withUncutAdvice(advice string) (_ Message, ok bool) {
	cause, found := strings.CutSuffix(m.Text, "; "+advice)
	if !found {
		return m, false
	}
	for _, commandBytes := range []int{maxSize / 2, maxSize / 8, 0} {
		m.Commands = commandsThatFit(m.Commands, commandBytes)
		for maxBytes := maxSize; maxBytes >= maxSize/4; maxBytes -= maxSize / 32 {
			m.Text, m.Next = clip(cause+ellipsis, maxBytes), advice
			if encoded, err := json.Marshal(m); err == nil && len(encoded) <= maxSize {
				return m, true
			}
		}
	}
	return m, false
}

// commandsThatFit returns the commands that fit into size bytes. It omits tasks (manual actions without a command
// line), because the plugin adds no flags to them.
func commandsThatFit(commands []remedy.Command, size int) (kept []remedy.Command) {
	for _, c := range commands {
		if encoded, err := json.Marshal(c); err == nil && len(encoded) < size && c.Task() == "" {
			kept, size = append(kept, c), size-len(encoded)-1
		}
	}
	return kept
}

func clip(text string, size int) string {
	if len(text) <= size {
		return text
	}
	return strings.ToValidUTF8(text[:size], "") + ellipsis
}

// Decode parses a container's termination message. It returns false for any other text.
func Decode(text string) (m Message, ok bool) {
	err := json.Unmarshal([]byte(text), &m)
	if m.NextLength > 0 && m.NextLength <= len(m.Text) {
		m.Next = m.Text[len(m.Text)-m.NextLength:]
	}
	return m, err == nil
}

// Report splits the text into what failed, the cause and the advice. Without a summary, the whole
// text counts as what failed.
func (m Message) Report() fault.Report {
	report := fault.Report{Summary: m.withoutAdvice(), Next: m.Next, Commands: m.Commands}
	if cause, ok := strings.CutPrefix(report.Summary, m.Summary+": "); ok && m.Summary != "" {
		report.Summary, report.Cause = m.Summary, cause
	}
	return report
}

func (m Message) withoutAdvice() string {
	text := m.Text
	for advice := range strings.Lines(m.Next) {
		text = strings.ReplaceAll(text, "; "+strings.TrimSpace(advice), "")
	}
	return text
}
