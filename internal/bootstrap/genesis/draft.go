package genesis

// The Kubernetes Job that creates a genesis passes it between its containers in these files. Rollcall's container
// writes DraftFile. A container with the chain's image validates that file, and copies it to ValidatedFile. Rollcall's
// container then stores the validated genesis in a ConfigMapName.
const (
	DraftFile     = "draft.json"
	ValidatedFile = "validated.json"
)
