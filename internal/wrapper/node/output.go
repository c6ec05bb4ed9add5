package node

import (
	"bytes"
	"io"
	"strings"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file forwards the output of the chain binary, and scans it for signs of failure. Those signs explain why the node has
// exited or makes no progress.

const (
	// maxLineBytes bounds the part of a log line that is searched.
	maxLineBytes = 4096
	// maxCauseBytes keeps the cause well within the 2048 bytes of a termination message.
	maxCauseBytes = 800
)

// symptoms are the signs of failure or slow progress that the chain binary has logged since it last committed a
// block.
type symptoms struct {
	// kind is the most significant kind of failure in the log. A higher value of nodelog.Kind is more significant.
	kind     nodelog.Kind
	cause    string // the log line that showed kind
	height   int64  // the height in that line; 0 if it has none
	lastLine string // the latest line that is not at info or debug level; if there is none, the latest line
	// consensusFailed is true after CometBFT has stopped its consensus routine.
	consensusFailed bool
	// migrating is true while x/upgrade runs an upgrade handler.
	migrating bool
	// stateSync is the progress of a state sync.
	stateSync nodelog.StateSync
	// signerWait is the progress of the wait for a remote signer.
	signerWait nodelog.SignerWait
}

// likelyCause returns the line that best explains why the chain binary has failed.
func (s symptoms) likelyCause() string {
	if s.kind == nodelog.Unrecognized {
		return tidyLogLine(s.lastLine)
	}
	return s.cause
}

// logScanner finds symptoms in the chain binary's log. It is safe for concurrent use.
type logScanner struct {
	mu    sync.Mutex
	found symptoms
}

func (o *logScanner) symptoms() symptoms {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.found
}

// reset clears the symptoms. The monitor calls it when the node has committed blocks despite them.
func (o *logScanner) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.found = symptoms{}
}

func (o *logScanner) scan(line string) {
	if strings.TrimSpace(line) == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	// An info or debug line must not replace an error as lastLine. Stdout and stderr are read concurrently, so the routine lines of a
	// shutdown can arrive after the error that caused it.
	if o.found.lastLine == "" || !nodelog.IsInfoOrDebug(line) || nodelog.IsInfoOrDebug(o.found.lastLine) {
		o.found.lastLine = line
	}
	o.found.stateSync.Scan(line)
	o.found.signerWait.Scan(line)
	o.found.consensusFailed = o.found.consensusFailed || nodelog.ConsensusFailed(line)
	o.found.migrating = o.found.migrating || nodelog.MigrationStarted(line)
	if match := nodelog.Parse(line); match.Kind > o.found.kind {
		if match.Offset > maxCauseBytes/2 { // drop the start of a long line, so that the message survives the truncation
			line = line[match.Offset:]
		}
		o.found.kind, o.found.cause, o.found.height = match.Kind, tidyLogLine(line), match.Height
	}
}

func tidyLogLine(line string) string { return fault.Truncate(nodelog.CleanLine(line), maxCauseBytes) }

// outputStream forwards the chain binary's stdout or stderr unchanged, and scans its lines.
type outputStream struct {
	destination io.Writer
	scanner     *logScanner
	partialLine []byte
	report      keyReport
}

func (s *outputStream) Write(p []byte) (int, error) {
	s.report.beforeWrite(len(p), len(s.partialLine) == 0)
	for part := range bytes.Lines(p) {
		s.partialLine = append(s.partialLine, part[:min(len(part), maxLineBytes-len(s.partialLine))]...)
		if part[len(part)-1] == '\n' {
			s.flush()
		}
	}
	_, _ = s.destination.Write(p) // returning an error would close the pipe, and SIGPIPE would kill the chain binary
	return len(p), nil
}

// flush scans the line that has been collected so far, and starts a new line.
func (s *outputStream) flush() {
	s.scanner.scan(string(s.partialLine))
	s.partialLine = s.partialLine[:0]
}
