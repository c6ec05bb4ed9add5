package node

import (
	"bytes"
	"io"
	"strings"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// maxLine bounds the part of a log line that is searched.
	maxLine = 4096
	// maxCause keeps the cause well within the 2048 bytes of a termination message.
	maxCause = 800
)

// symptoms are the signs of failure or slow progress that the chain binary has logged since it last committed a
// block.
type symptoms struct {
	kind   nodelog.Kind // the highest-ranking kind of failure in the log
	cause  string       // the log line that showed kind
	height int64        // the height in that line; 0 if it has none
	last   string       // the last line that is not routine output, or else the last line
	// consensusFailed is true after CometBFT has stopped its consensus routine.
	consensusFailed bool
	// migrating is true while x/upgrade runs an upgrade handler.
	migrating bool
	sync      nodelog.StateSync
	signer    nodelog.SignerWait
}

// explain returns the line that best explains why the chain binary has failed.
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
	if m := nodelog.Parse(line); m.Kind > o.seen.kind {
		if m.Offset > maxCause/2 { // clipping would cut the message off
			line = line[m.Offset:]
		}
		o.seen.kind, o.seen.cause, o.seen.height = m.Kind, tidy(line), m.Height
	}
}

func tidy(line string) string { return fault.Clip(nodelog.Tidy(line), maxCause) }

// stream forwards the chain binary's stdout or stderr unchanged, and scans its lines.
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
	_, _ = s.to.Write(p) // an error would close the pipe, and SIGPIPE would kill the validator
	return len(p), nil
}

func (s *stream) flush() {
	s.out.scan(string(s.line))
	s.line = s.line[:0]
}
