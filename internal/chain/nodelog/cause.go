package nodelog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

var (
	colorCodes = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	stackField = regexp.MustCompile(`[ ,]"?stack"?[=:].*`)
	// noise matches what is never a cause: usage text, stack frames and informational logs.
	noise = regexp.MustCompile(`^\s|^$|^(Usage|Flags|Global Flags|Aliases):$|^goroutine \d|^created by |^[\w./@*()\[\]-]+\(.*\)$|\b(INF|DBG)\b|^[ID]\[|(?i:"level":"(info|debug)")`)
)

// fatalKinds name the cause of a crash wherever they are in the log, the most specific first.
var fatalKinds = [][]Kind{{BinaryTooNew, UpgradeNeeded}, {Panic}, {ConsensusFailure}}

// Tidy removes colors, the stack trace and the logger's quoting from a line.
func Tidy(line string) string {
	line = stackField.ReplaceAllString(colorCodes.ReplaceAllString(line, ""), "")
	return strings.TrimSpace(strings.ReplaceAll(line, `\"`, `"`))
}

// maxCause is the longest cause of a crash, in bytes: it must fit into a step's termination message.
const maxCause = 400

// CrashCause returns the line of a container's termination message that names why it exited. With
// the policy FallbackToLogsOnError that message is the end of the log, and mostly noise.
func CrashCause(message string) string {
	message = strings.TrimSpace(colorCodes.ReplaceAllString(message, ""))
	lines := strings.Split(message, "\n")
	if len(lines) == 1 && len(message) <= maxCause {
		return message
	}
	for _, kinds := range fatalKinds {
		for _, line := range lines {
			for _, kind := range kinds {
				if m := match(kind, line); m.Kind != None {
					return fault.Clip(unquoteRest(line[m.Offset:]), maxCause)
				}
			}
		}
	}
	for _, line := range slices.Backward(lines) {
		if !noise.MatchString(line) {
			return fault.Clip(strings.TrimSpace(line), maxCause)
		}
	}
	return fault.Clip(strings.TrimSpace(lines[len(lines)-1]), maxCause)
}

// unquoteRest decodes text that begins inside a quoted log attribute, and drops what follows the
// attribute. Any other text is returned unchanged.
func unquoteRest(text string) string {
	quoted, err := strconv.QuotedPrefix(`"` + text)
	if err != nil || !strings.Contains(quoted, `\"`) {
		return text
	}
	value, _ := strconv.Unquote(quoted) // QuotedPrefix has validated it
	line, _, _ := strings.Cut(value, "\n")
	return line
}
