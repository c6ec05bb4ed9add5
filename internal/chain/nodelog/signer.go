package nodelog

import "strings"

// SignerWait is the state of CometBFT's wait for a remote signer at its start. It waits only once.
type SignerWait int

// The states. The zero value also stands for a log level that hides connections.
const (
	SignerAwaited SignerWait = iota + 1
	SignerConnected
	SignerMissed
)

// SignerMissedMessage is a line of the kind SignerMissing, for a daemon that has logged none.
const SignerMissedMessage = "can't get pubkey: the remote signer did not connect in time"

// Scan takes in the next line of the log.
func (w *SignerWait) Scan(line string) {
	switch {
	case *w > SignerAwaited || !strings.Contains(line, "SignerListener: "):
	case strings.Contains(line, "Connected"):
		*w = SignerConnected
	case strings.Contains(line, "Blocking for connection"):
		*w = SignerAwaited
	case *w == SignerAwaited && strings.Contains(line, "timeout"):
		*w = SignerMissed
	}
}
