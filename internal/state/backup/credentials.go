package backup

import "github.com/rollcall-dev/rollcall/internal/chain"

// omitCredentials removes the credentials from the snapshot URLs in a ValidatorNetwork's status, because a
// backup is stored outside the cluster. After a restore, an unfinished resync that still needs its snapshot
// fails, and must be run again.
func omitCredentials(status fields) {
	delete(status, "followers") // a restore drops their status in any case
	roster, _ := status["roster"].([]any)
	for _, e := range roster {
		entry, _ := e.(map[string]any)
		delete(entry, "furtherNodes") // a restore drops their transitions in any case
		transition, _ := entry["transition"].(map[string]any)
		resync, _ := transition["resync"].(map[string]any)
		if address, ok := resync["snapshot"].(string); ok && resync["from"] == nil { // the URL of another validator's snapshot has no credentials
			resync["snapshot"] = chain.WithoutCredentials(address)
		}
	}
}
