package genesis

// The genesis Job passes a new genesis between its containers in these files, because only the
// chain's image can validate it, and only Rollcall's image may store it.
const (
	DraftFile     = "draft.json"
	ValidatedFile = "validated.json"
)
