package runs

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// maxNameLength limits the name of a Workflow or Job. Argo copies the name into a pod label of at most 63 characters.
// The other three characters are for a suffix such as "-2", which Workflows.Submit appends if the name is taken.
const maxNameLength = 60

// hashLength is how many hex digits distinguish names with the same prefix.
const hashLength = 8

// ShortenName returns a name of at most limit characters. A longer name is truncated, and ends with a hash of the full name.
func ShortenName(name string, limit int) string {
	if len(name) <= limit {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return strings.TrimRight(name[:limit-hashLength-1], "-.") + "-" + hex.EncodeToString(sum[:])[:hashLength]
}

// RepairWorkflowName returns the name of the Workflow that Rollcall submits when a network has drifted from its desired
// state. token is the latest fencing token of the network's lock, a number that rises with each acquisition. Concurrent
// reconciliations see the same token and choose the same name, so only one Workflow is created.
func RepairWorkflowName(network string, token int64) string {
	return ShortenName(fmt.Sprintf("repair-%s-%d", network, token+1), maxNameLength)
}
