package nodelog

import "strings"

// SignerWait is the state of CometBFT's wait for a remote signer, such as tmkms or Horcrux. CometBFT waits only once,
// at startup.
type SignerWait int

// The states of the wait. The zero value means that the log does not mention the signer yet, or that the log level
// hides such lines.
const (
	SignerAwaited SignerWait = iota + 1
	SignerConnected
	SignerTimedOut
)

// SignerTimeoutMessage is a substitute log line, which Parse classifies as SignerMissing. Use it if the wait has timed
// out, but the node has not logged that as an error.
const SignerTimeoutMessage = "can't get pubkey: the remote signer did not connect in time"

// Scan updates the state from the next line of the log.
func (w *SignerWait) Scan(line string) {
	switch {
	case *w > SignerAwaited || !strings.Contains(line, "SignerListener: "): // the wait is over, or the line is unrelated
	case strings.Contains(line, "Connected"):
		*w = SignerConnected
	case strings.Contains(line, "Blocking for connection"):
		*w = SignerAwaited
	case *w == SignerAwaited && strings.Contains(line, "timeout"):
		*w = SignerTimedOut
	}
}
