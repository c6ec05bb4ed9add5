package diag

import "slices"

var (
	// causes are the checks whose failures explain others, the deepest first.
	causes = []Check{HaltCause, DiskSpace, ContainerRestarts}
	// symptoms are the checks that fail because of those.
	symptoms = []Check{ValidatorPods, NodeRPC, Consensus}
)

// Rank moves the failures that explain others to the front, and sets CausedBy in those others.
func Rank(list []Finding) []Finding {
	depth := func(f Finding) int {
		if i := slices.Index(causes, f.Check); i >= 0 && f.Severity == Failed {
			return i
		}
		return len(causes)
	}
	slices.SortStableFunc(list, func(a, b Finding) int { return depth(a) - depth(b) })
	for i, f := range list {
		if depth(list[0]) < len(causes) && f.Severity == Failed && slices.Contains(symptoms, f.Check) {
			list[i].CausedBy = list[0].Check
		}
	}
	return list
}
