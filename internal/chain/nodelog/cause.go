package nodelog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/redact"
)

// This file finds the line that explains a crash, among the stack traces and the usage text in a container's log.

var (
	colorCodes = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	stackField = regexp.MustCompile(`[ ,]"?stack"?[=:].*`)
	// stackLine matches the lines of Go's stack traces and register dumps.
	stackLine = regexp.MustCompile(`^\s|^$|^goroutine \d|^created by |^[\w./@%*()\[\]-]+\(.*\)$|^runtime stack:|^\[signal |^\.\.\..* elided|^\w+ +0x[0-9a-f]+$|^PC=0x|^signal arrived `)
	// noise matches other lines that never explain a crash: usage text, a wrapper's report of the exit, and info or debug logs.
	noise = regexp.MustCompile(`^(Usage|Flags|Global Flags|Aliases):$|^(Use|Run) ["'].*--help["']|^(Error: )?exit status \d+$|\b(INF|DBG)\b|^[ID]\[|(?i:"level":"(info|debug)")`)
	// usageHead matches cobra's usage text from "Usage:" to "Flags:". That part is removed as a whole, because it can have
	// unindented lines that look like errors. The rest of the usage text is indented, so stackLine matches it.
	usageHead = regexp.MustCompile(`(?ms)^Usage:$.*?\nFlags:$`)
)

// fatalKinds are the kinds of messages that explain a crash, wherever they appear in the log. They are grouped by
// priority: causeLine searches the whole log for one group before it tries the next group.
var fatalKinds = [][]Kind{{BinaryTooNew, UpgradeNeeded}, {Panic}, {ConsensusFailure}}

// CleanLine removes colors, the stack trace and the logger's quoting from a line.
func CleanLine(line string) string {
	line = stackField.ReplaceAllString(colorCodes.ReplaceAllString(line, ""), "")
	return strings.TrimSpace(strings.ReplaceAll(line, `\"`, `"`))
}

// CrashCause returns the line of a container's log or termination message that explains why the container exited. The
// line is truncated to a maximum length, and secrets in it are redacted.
func CrashCause(output string) string { return redact.Line(causeLine(output)) }

// HasOnlyStackTraces reports whether the tail of a log holds only a goroutine dump. The cause of the crash
// is then earlier in the log.
func HasOnlyStackTraces(log string) bool {
	hasMessage := slices.ContainsFunc(splitLines(log), func(line string) bool { return !isIgnorable(line) })
	return !hasMessage && strings.Contains(log, "goroutine ")
}

// LinesAfterMigration returns the lines that follow the start of the last x/upgrade handler, or the whole log if no
// handler has started. Cosmovisor starts the new binary in the same container, so the earlier lines only show the old
// binary's expected halt.
func LinesAfterMigration(log string) string {
	rest, found := SinceMigration(log)
	if _, after, _ := strings.Cut(rest, "\n"); found && after != "" {
		return after
	}
	return rest
}

func isIgnorable(line string) bool { return stackLine.MatchString(line) || noise.MatchString(line) }

func splitLines(output string) []string {
	output = strings.ReplaceAll(colorCodes.ReplaceAllString(output, ""), "\r\n", "\n")
	return strings.Split(strings.Trim(usageHead.ReplaceAllString(output, ""), "\n"), "\n")
}

// causeLine returns the first line with the most specific fatal message. Without such a message, it returns the last
// line that is not ignorable.
func causeLine(output string) string {
	lines := splitLines(output)
	if len(lines) == 1 && len(lines[0]) <= redact.MaxLineLength {
		return lines[0]
	}
	for _, kinds := range fatalKinds {
		for _, line := range lines {
			for _, kind := range kinds {
				if m := matchKind(kind, line); m.Kind != Unrecognized {
					return unquoteRest(line[m.Offset:])
				}
			}
		}
	}
	for _, line := range slices.Backward(lines) {
		if !isIgnorable(line) {
			return line
		}
	}
	return lines[len(lines)-1]
}

// unquoteRest unescapes text that was cut from the middle of a quoted log attribute, and drops everything after the
// closing quote or the first line break. For example, `UPGRADE \"v2\" NEEDED" module=x` becomes `UPGRADE "v2" NEEDED`.
// Text without a closing quote, or without escaped quotes, is returned unchanged.
func unquoteRest(text string) string {
	quoted, err := strconv.QuotedPrefix(`"` + text)
	if err != nil || !strings.Contains(quoted, `\"`) {
		return text
	}
	value, _ := strconv.Unquote(quoted) // QuotedPrefix has validated it
	line, _, _ := strings.Cut(value, "\n")
	return line
}

// PanicValue returns the panic message in a crashed process's output; empty if the crash was not caused by a panic.
func PanicValue(output string) string {
	_, value, _ := strings.Cut(CrashCause(output), "panic: ")
	value, _, _ = strings.Cut(value, " [recovered")
	return value
}
