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

// maxSize is the longest message, in bytes. The kubelet truncates longer ones, which breaks the
// JSON. Its limit is 4 KiB, but the containers of a pod share 12 KiB in equal parts, and a
// workflow's pod has up to 9 steps, the container main and Argo's 2 containers.
const maxSize = 1024

// ellipsis ends a text that is cut. The templates then append Next to a workflow's result.
const ellipsis = " ..."

// Message is how a step ended.
type Message struct {
	ExitCode fault.Code `json:"exitCode"`
	// Text is the result or the whole error, in one line.
	Text string `json:"message"`
	// Next repeats the hints in Text, one on each line.
	Next string `json:"next,omitempty"`
	// NextLength replaces Next in a long message: the hint is that many bytes at the end of Text.
	NextLength int               `json:"nextLength,omitempty"`
	Outputs    map[string]string `json:"outputs,omitempty"`
	Reason     string            `json:"reason,omitempty"`
	// Commands are the commands in Text and Next, so that the plugin can add its user's flags.
	Commands []remedy.Command `json:"remedies,omitempty"`
	Step     string           `json:"step"`
	// Summary repeats the beginning of Text, up to the cause.
	Summary string `json:"summary,omitempty"`
}

// Failure returns the message of a step that failed.
func Failure(step string, err error) Message {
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

// Encode returns the message as JSON, and whether all of its text is included. To fit the limit, it drops in this
// order: the manual tasks among Commands, Outputs, the fields that repeat Text, the end of the cause, and the end of
// the hints. An ellipsis marks each cut. Commands take at most half of a full message.
func (m Message) Encode() (encoded []byte, complete bool, err error) {
	fits := func() bool {
		encoded, err = json.Marshal(m)
		return err != nil || len(encoded) <= maxSize
	}
	text, next := m.Text, m.Next
	for _, shorten := range []func(){
		func() {},
		func() { m.Commands = commandsThatFit(m.Commands, maxSize/2) },
		func() { m.Outputs = nil },
		func() { m.Summary = "" },
		func() {
			m.Next = ""
			if strings.HasSuffix(text, next) {
				m.NextLength = len(next)
			}
		},
		func() { m.NextLength = 0 },
	} {
		shorten()
		if fits() {
			return encoded, true, err
		}
	}
	if short, ok := m.withWholeHint(next); ok {
		encoded, err = json.Marshal(short)
		return encoded, false, err
	}
	// JSON makes some characters up to six times as long.
	for keep := maxSize; keep >= 0 && !fits(); keep -= maxSize / 32 {
		m.Text, m.Next = clip(text, keep), clip(next, keep/2)
	}
	return encoded, false, err
}

// withWholeHint moves the hint from the end of the text to Next without cutting it, because half a command is
// of no use. To fit, it shortens the cause, and then drops the Commands, which only add the user's flags.
func (m Message) withWholeHint(next string) (_ Message, ok bool) {
	cause, found := strings.CutSuffix(m.Text, "; "+next)
	if !found {
		return m, false
	}
	for _, room := range []int{maxSize / 2, maxSize / 8, 0} {
		m.Commands = commandsThatFit(m.Commands, room)
		for keep := maxSize; keep >= maxSize/4; keep -= maxSize / 32 {
			m.Text, m.Next = clip(cause+ellipsis, keep), next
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

// Report splits the text into what failed, the cause and the next step. A message of an earlier
// release has only the first part.
func (m Message) Report() fault.Report {
	r := fault.Report{Summary: m.withoutHints(), Next: m.Next, Commands: m.Commands}
	if cause, ok := strings.CutPrefix(r.Summary, m.Summary+": "); ok && m.Summary != "" {
		r.Summary, r.Cause = m.Summary, cause
	}
	return r
}

func (m Message) withoutHints() string {
	text := m.Text
	for hint := range strings.Lines(m.Next) {
		text = strings.ReplaceAll(text, "; "+strings.TrimSpace(hint), "")
	}
	return text
}
