package runs

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// maxName limits the name of a Workflow. Argo copies the name into a pod label of at most 63 characters, and a
// resubmission appends a number.
const maxName = 60

// hashLength is how many hex digits distinguish names with the same prefix.
const hashLength = 8

// Short returns a name of at most limit characters. A longer name is truncated, and ends with a hash of the
// full name.
func Short(name string, limit int) string {
	if len(name) <= limit {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return strings.TrimRight(name[:limit-hashLength-1], "-.") + "-" + hex.EncodeToString(sum[:])[:hashLength]
}

// RepairName returns the name of the Workflow that reconcile submits to repair drift. token is the lock's last
// fencing token, so concurrent reconciliations choose the same name.
func RepairName(network string, token int64) string {
	return Short(fmt.Sprintf("repair-%s-%d", network, token+1), maxName)
}
