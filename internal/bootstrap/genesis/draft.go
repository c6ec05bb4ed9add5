package genesis

// The Kubernetes Job that creates a genesis uses these files to pass the genesis from one container to the next. Rollcall's container
// writes DraftFile. A container with the chain's image validates that file, and copies it to ValidatedFile. Rollcall's
// container then stores the validated genesis in a ConfigMap.
const (
	DraftFile     = "draft.json"
	ValidatedFile = "validated.json"
)
