package runs

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// maxName of a workflow leaves room for a successor's number: Argo makes a label of the
// name for the run's pods, which may have 63 characters.
const maxName = 60

// hashLength is how many hex digits distinguish names with the same prefix.
const hashLength = 8

// Short is a name of at most limit characters: a longer one is cut and ends with a hash
// of all of it.
func Short(name string, limit int) string {
	if len(name) <= limit {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return strings.TrimRight(name[:limit-hashLength-1], "-.") + "-" + hex.EncodeToString(sum[:])[:hashLength]
}

// RepairName returns the name of the Workflow of a repair that reconcile has planned after the lock had a token.
func RepairName(network string, token int64) string {
	return Short(fmt.Sprintf("repair-%s-%d", network, token+1), maxName)
}
