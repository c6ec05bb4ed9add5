package backup

import "github.com/rollcall-dev/rollcall/internal/chain"

// omitCredentials removes the credentials from the snapshot URLs of a status: a backup leaves the
// cluster, and is kept. A restored resync that still needs the archive fails, and must be run again.
func omitCredentials(status fields) {
	delete(status, "followers") // a restore drops their status in any case
	roster, _ := status["roster"].([]any)
	for _, e := range roster {
		entry, _ := e.(map[string]any)
		delete(entry, "furtherNodes") // a restore drops their transitions in any case
		transition, _ := entry["transition"].(map[string]any)
		resync, _ := transition["resync"].(map[string]any)
		if address, ok := resync["snapshot"].(string); ok && resync["from"] == nil { // a validator's address has none
			resync["snapshot"] = chain.WithoutCredentials(address)
		}
	}
}
