// Package inputs finds the workflow parameters and environment variables that a run would ignore. Argo and Kubernetes
// accept any name, so without this check a user who misspells the parameter dryRun would get a real run.
package inputs

import (
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// separators removes the characters in which the spellings of a name differ, as in dryRun, dry-run and DRY_RUN.
var separators = strings.NewReplacer("-", "", "_", "", ".", "")

// normalize converts a name to lowercase, and removes its separators.
func normalize(name string) string { return separators.Replace(strings.ToLower(name)) }

// distance returns the edit distance between two names, after normalizing both.
func distance(a, b string) int { return levenshtein.ComputeDistance(normalize(a), normalize(b)) }

// maxDryRunTypos is the number of wrong letters with which a name still resembles dryRun. Two swapped letters count twice.
const maxDryRunTypos = 2

// resemblesDryRun reports whether a name is dryRun in another style or with a typing error.
func resemblesDryRun(name string) bool {
	return distance(name, operation.ParamDryRun) <= maxDryRunTypos
}

// meansDryRun reports whether a name resembles dryRun, or is another word for it.
func meansDryRun(name string) bool {
	return resemblesDryRun(name) || slices.Contains([]string{"dry", "preview"}, normalize(name))
}

// closestKnownName returns the known name that the user has most likely meant. known must not be empty.
func closestKnownName(name string, known []string) string {
	if meansDryRun(name) && slices.Contains(known, operation.ParamDryRun) {
		return operation.ParamDryRun
	}
	return slices.MinFunc(known, func(a, b string) int { return distance(name, a) - distance(name, b) })
}
