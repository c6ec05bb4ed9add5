package backup

import "github.com/rollcall-dev/rollcall/internal/chain"

// omitCredentials removes the credentials from the snapshot URLs in a ValidatorNetwork's status, because a backup is
// stored outside the cluster. Such a URL is recorded while a resync replaces a chain node's data with a downloaded
// snapshot. After a restore, an unfinished resync that still needs its snapshot fails, and must be run again.
func omitCredentials(status jsonObject) {
	// status.followers, the status of the non-validator nodes, can contain such URLs too. A restore does not need that
	// field, so it is dropped entirely.
	delete(status, "followers")
	roster, _ := status["roster"].([]any)
	for _, item := range roster {
		entry, _ := item.(map[string]any)
		// furtherNodes, the status of a validator's redundant chain nodes, is dropped for the same reason.
		delete(entry, "furtherNodes")
		transition, _ := entry["transition"].(map[string]any) // the record of an unfinished pod restart
		resync, _ := transition["resync"].(map[string]any)
		// If "from" is set, another validator serves the snapshot, and its URL has no credentials.
		if address, ok := resync["snapshot"].(string); ok && resync["from"] == nil {
			resync["snapshot"] = chain.WithoutCredentials(address)
		}
	}
}
