package node

import (
	"log/slog"
	"time"
)

// The kubelet serves only the newest file of a rotated log, and the steps read its first 256 KiB. So the
// report on the key is repeated after this much output of each of the two streams, or this much time.
const (
	keyReportBytes = 96 << 10
	keyReportEvery = 30 * time.Second
)

// keyReport repeats whether the node has a private key, between the lines of one stream.
type keyReport struct {
	log    *slog.Logger
	remote bool
	at     time.Time
	bytes  int
}

// precede is called before the daemon's output is passed on, so that the last line of a log is the daemon's.
func (k *keyReport) precede(size int, startsLine bool) {
	if k.bytes += size; k.log != nil && startsLine && (k.bytes >= keyReportBytes || time.Since(k.at) >= keyReportEvery) {
		k.log.Info("consensus key", "remoteSigner", k.remote)
		k.at, k.bytes = time.Now(), 0
	}
}
