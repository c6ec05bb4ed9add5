package nodelog

import (
	"encoding/json"
	"strings"
)

// KeyReport returns whether rollcall-node has started the node for a remote signer, and so without a private key. found is
// false if the log of the container has no such report.
func KeyReport(log string) (usesRemoteSigner, found bool) {
	for line := range strings.Lines(log) {
		var report struct {
			RemoteSigner *bool `json:"remoteSigner"`
		}
		if json.Unmarshal([]byte(line), &report) == nil && report.RemoteSigner != nil {
			return *report.RemoteSigner, true
		}
	}
	return false, false
}
