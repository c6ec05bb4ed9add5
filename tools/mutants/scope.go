package main

// product are the patterns of the packages that are mutated, except for the exclusions.
var product = []string{"./api/...", "./cmd/...", "./internal/...", "./steps/..."}

// exclusions are the packages that neither decide nor record an effect, each with its reason.
// An exclusion does not extend to subpackages.
var exclusions = map[string]string{
	"cmd/kubectl-rollcall/cli/doctor": "prints findings; its writes are dry runs and access reviews",
	"cmd/kubectl-rollcall/cli/report": "collects diagnostics into a local archive",
	"internal/board":                  "serves a read-only dashboard",
	"internal/census/capability":      "predicts for the reports of adopt and doctor; no operation uses it",
	"internal/guardswitch":            "is constant in a release",
	"internal/redact":                 "edits the text of logs and reports",
	"internal/remedy":                 "renders advice",
	"internal/remedy/edit":            "renders advice",
	"internal/version":                "identifies the build",
	"steps/internal/steptest":         "is a test helper",
}
