package node

import (
	"bytes"
	"io"
	"strings"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file forwards the output of the chain binary, and scans it for signs of failure. They explain why the node has
// exited or makes no progress.

const (
	// maxLineBytes bounds the part of a log line that is searched.
	maxLine = 4096
	// maxCauseBytes keeps the cause well within the 2048 bytes of a termination message.
	maxCause = 800
)

// symptoms are the signs of failure or slow progress that the chain binary has logged since it last committed a
// block.
type symptoms struct {
	// kind is the most significant kind of failure in the log. A higher value of nodelog.Kind is more significant.
	kind   nodelog.Kind
	cause  string // the log line that showed kind
	height int64  // the height in that line; 0 if it has none
	last   string // the latest unusual line, or the latest line if all are routine
	// consensusFailed is true after CometBFT has stopped its consensus routine.
	consensusFailed bool
	// migrating is true while x/upgrade runs an upgrade handler.
	migrating bool
	// stateSync is the progress of a state sync.
	sync nodelog.StateSync
	// signerWait is the progress of the wait for a remote signer.
	signer nodelog.SignerWait
}

// likelyCause returns the line that best explains why the chain binary has failed.
func (s symptoms) explain() string {
	if s.kind == nodelog.None {
		return tidy(s.last)
	}
	return s.cause
}

// logScanner finds symptoms in the chain binary's log. It is safe for concurrent use.
type logScanner struct {
	mu   sync.Mutex
	seen symptoms
}

func (o *logScanner) symptoms() symptoms {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen
}

// reset clears the symptoms. The monitor calls it when the node has committed blocks despite them.
func (o *logScanner) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen = symptoms{}
}

func (o *logScanner) scan(line string) {
	if strings.TrimSpace(line) == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	// The two streams are read concurrently, so the routine lines of a shutdown may arrive after the error.
	if o.seen.last == "" || !nodelog.Routine(line) || nodelog.Routine(o.seen.last) {
		o.seen.last = line
	}
	o.seen.sync.Scan(line)
	o.seen.signer.Scan(line)
	o.seen.consensusFailed = o.seen.consensusFailed || nodelog.ConsensusFailed(line)
	o.seen.migrating = o.seen.migrating || nodelog.Migrating(line)
	if match := nodelog.Parse(line); match.Kind > o.seen.kind {
		if match.Offset > maxCause/2 { // drop the start of a long line, so that clipping keeps the message
			line = line[match.Offset:]
		}
		o.seen.kind, o.seen.cause, o.seen.height = match.Kind, tidy(line), match.Height
	}
}

func tidy(line string) string { return fault.Clip(nodelog.Tidy(line), maxCause) }

// outputStream forwards the chain binary's stdout or stderr unchanged, and scans its lines.
type stream struct {
	to     io.Writer
	out    *logScanner
	line   []byte
	report keyReport
}

func (s *stream) Write(p []byte) (int, error) {
	s.report.beforeWrite(len(p), len(s.line) == 0)
	for part := range bytes.Lines(p) {
		s.line = append(s.line, part[:min(len(part), maxLine-len(s.line))]...)
		if part[len(part)-1] == '\n' {
			s.flush()
		}
	}
	_, _ = s.to.Write(p) // returning an error would close the pipe, and SIGPIPE would kill the chain binary
	return len(p), nil
}

// flush scans the line that has been collected so far, and starts a new line.
func (s *stream) flush() {
	s.out.scan(string(s.line))
	s.line = s.line[:0]
}
