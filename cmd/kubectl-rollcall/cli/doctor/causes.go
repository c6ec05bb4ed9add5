package doctor

import "slices"

// The checks whose failures explain each other.
const (
	diskCheck      = "disk space"
	restartsCheck  = "container restarts"
	haltCheck      = "cause of the halt"
	podsCheck      = "validators' pods"
	nodesCheck     = "nodes' RPC"
	consensusCheck = "consensus"
)

// rankByCause moves the failures that explain others to the front, and sets the Cause of those others.
func rankByCause(checks []Check) []Check {
	causes, consequences := []string{haltCheck, diskCheck, restartsCheck}, []string{podsCheck, nodesCheck, consensusCheck}
	rank := func(c Check) int {
		if i := slices.Index(causes, c.Name); i >= 0 && c.Result == Failed {
			return i
		}
		return len(causes)
	}
	slices.SortStableFunc(checks, func(a, b Check) int { return rank(a) - rank(b) })
	for i, c := range checks {
		if rank(checks[0]) < len(causes) && c.Result == Failed && slices.Contains(consequences, c.Name) {
			checks[i].Cause = checks[0].Name
		}
	}
	return checks
}
