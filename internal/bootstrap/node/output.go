package node

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// maxLine bounds the part of a log line that is searched.
	maxLine = 4096
	// maxCause keeps the cause well within the 2048 bytes of a termination message.
	maxCause = 800
)

// causeKind classifies a line of the daemon's log. A higher kind explains a failure better.
type causeKind int

const (
	causeNone causeKind = iota
	causeError
	causePanic
	causeConsensus   // consensus has stopped, but the process continues
	causeStateSync   // state sync has failed, but the process continues
	causeSigner      // the remote signer did not connect
	causeHalt        // halt-height or halt-time
	causeWrongBinary // the binary is too old or too new for the chain's height
	causeUpgrade     // the node has halted at an upgrade's height
)

// causeForms are messages of the Go runtime, CometBFT and the Cosmos SDK, the highest kind first.
var causeForms = []struct {
	kind causeKind
	form *regexp.Regexp
}{
	{causeUpgrade, regexp.MustCompile(`UPGRADE \\*".*" NEEDED at`)},
	{causeWrongBinary, regexp.MustCompile(`BINARY UPDATED BEFORE TRIGGER|(wrong app version \d+, )?upgrade handler is missing`)},
	{causeHalt, regexp.MustCompile(`halt(ing node)? per configuration`)},
	{causeSigner, regexp.MustCompile(`can't get pubkey|error with private validator socket client`)},
	{causeStateSync, regexp.MustCompile(`State sync failed|Failed to (bootstrap node with new state|store last seen commit|switch to block sync)`)},
	{causeConsensus, regexp.MustCompile(`CONSENSUS FAILURE`)},
	{causePanic, regexp.MustCompile(`^(panic|fatal error): `)},
	{causeError, regexp.MustCompile(`^Error: `)},
}

var (
	colorCodes = regexp.MustCompile("\x1b\\[[0-9;]*m")
	stackField = regexp.MustCompile(`[ ,]"?stack"?[=:].*`)
	// causeWords spares the regular expressions for nearly all lines of a busy node.
	causeWords = []string{"UPGRADE", "BINARY", "upgrade", "per configuration", "pubkey", "socket client", "FAILURE", "sync failed", "Failed to ", "panic: ", "fatal error: ", "Error: "}
)

// symptoms are what the daemon has logged since it last committed a block.
type symptoms struct {
	kind  causeKind
	cause string // the line of that kind
	last  string // the last line that is not routine; without one, the last line
	// consensusFailed is true after CometBFT has stopped its consensus routine.
	consensusFailed bool
	// migrating is true while x/upgrade runs an upgrade handler.
	migrating bool
	sync      syncEvents
}

// explain returns the line that best explains why the daemon has failed.
func (s symptoms) explain() string {
	if s.kind == causeNone {
		return tidy(s.last)
	}
	return s.cause
}

// output finds symptoms in the daemon's log. It is safe for concurrent use.
type output struct {
	mu   sync.Mutex
	seen symptoms
}

func (o *output) symptoms() symptoms {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen
}

// reset forgets the symptoms of a daemon that has continued despite them.
func (o *output) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen = symptoms{}
}

func (o *output) scan(line string) {
	if strings.TrimSpace(line) == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	// The two streams are read concurrently, so the routine lines of a shutdown may arrive after the error.
	if o.seen.last == "" || !routine(line) || routine(o.seen.last) {
		o.seen.last = line
	}
	o.seen.sync.scan(line)
	if !containsAny(line, causeWords) {
		return
	}
	o.seen.consensusFailed = o.seen.consensusFailed || strings.Contains(line, "CONSENSUS FAILURE")
	o.seen.migrating = o.seen.migrating || strings.Contains(line, "applying upgrade")
	for _, c := range causeForms {
		at := c.form.FindStringIndex(line)
		if at == nil {
			continue
		}
		if c.kind > o.seen.kind {
			if at[0] > maxCause/2 { // clipping would cut the message off
				line = line[at[0]:]
			}
			o.seen.kind, o.seen.cause = c.kind, tidy(line)
		}
		return
	}
}

// routine reports whether a line is a debug or info message, in the JSON or the plain format.
func routine(line string) bool {
	return containsAny(line[:min(len(line), 40)], []string{`"level":"info"`, `"level":"debug"`, "INF ", "DBG ", "INF\x1b", "DBG\x1b"})
}

func containsAny(line string, words []string) bool {
	for _, word := range words {
		if strings.Contains(line, word) {
			return true
		}
	}
	return false
}

// tidy removes colors, the stack trace and the logger's quoting from a line.
func tidy(line string) string {
	line = stackField.ReplaceAllString(colorCodes.ReplaceAllString(line, ""), "")
	return fault.Clip(strings.TrimSpace(strings.ReplaceAll(line, `\"`, `"`)), maxCause)
}

// stream passes one of the daemon's output streams on unchanged, and scans its lines.
type stream struct {
	to   io.Writer
	out  *output
	line []byte
}

func (s *stream) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		s.line = append(s.line, part[:min(len(part), maxLine-len(s.line))]...)
		if part[len(part)-1] == '\n' {
			s.flush()
		}
	}
	_, _ = s.to.Write(p) // an error would close the pipe, and SIGPIPE would kill the validator
	return len(p), nil
}

func (s *stream) flush() {
	s.out.scan(string(s.line))
	s.line = s.line[:0]
}
