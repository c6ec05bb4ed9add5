package node

import (
	"log/slog"
	"time"
)

// Rollcall reads a pod's log to find out whether the node has a private key. The kubelet serves only the newest file of
// a rotated log, and Rollcall reads only the first 256 KiB of that file. A line that was logged only at startup would soon be out of
// reach. The line is therefore repeated after every keyReportBytes of output on stdout or on stderr, or after keyReportInterval.
const (
	keyReportBytes    = 96 << 10
	keyReportInterval = 30 * time.Second
)

// keyReport periodically logs whether the node uses a remote signer or a local key. It inserts that report between
// the lines of one output stream of the chain binary.
type keyReport struct {
	log              *slog.Logger
	usesRemoteSigner bool
	loggedAt         time.Time
	bytesSinceReport int
}

// beforeWrite logs the report if it is due. It runs before the chain binary's output is forwarded, so that the last line of the log
// always comes from the chain binary. size is the length of that output, and startsLine is true if the output begins a new line.
func (k *keyReport) beforeWrite(size int, startsLine bool) {
	k.bytesSinceReport += size
	due := k.bytesSinceReport >= keyReportBytes || time.Since(k.loggedAt) >= keyReportInterval
	if k.log != nil && startsLine && due {
		k.log.Info("consensus key", "remoteSigner", k.usesRemoteSigner)
		k.loggedAt, k.bytesSinceReport = time.Now(), 0
	}
}
