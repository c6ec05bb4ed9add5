package fault

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// JoinNames joins names for a sentence: "a, b and c". With more than four names, it lists three and counts the rest.
func JoinNames(names []string) string { return joinWithConjunction(names, "and") }

// JoinAlternatives is like JoinNames, but joins with "or".
func JoinAlternatives(names []string) string { return joinWithConjunction(names, "or") }

func joinWithConjunction(names []string, conjunction string) string {
	const maxListed = 4
	switch last := len(names) - 1; {
	case last < 1:
		return strings.Join(names, "")
	case last >= maxListed:
		return fmt.Sprintf("%s %s %d more", strings.Join(names[:maxListed-1], ", "), conjunction, len(names)-maxListed+1)
	default:
		return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
	}
}

// JoinClauses joins the first three clauses with semicolons, and counts the rest. It first merges clauses that differ
// only in the node's name. The clauses usually follow the words "waiting for" in a message. For example, "node a to
// sign" and "node b to sign" become "nodes a and b to sign".
func JoinClauses(clauses []string) string {
	clauses = mergeNodeClauses(clauses)
	if more := len(clauses) - 3; more > 0 {
		clauses = append(slices.Clone(clauses[:3]), fmt.Sprintf("and %d more", more))
	}
	return strings.Join(clauses, "; ")
}

// nodeClausePattern matches a clause such as "node a to sign". It captures the subject, "node a", and the action, "to
// sign", with its leading space.
var nodeClausePattern = regexp.MustCompile(`^((?:validator|follower|node|pod)[- ][\w.-]+)( to .+)$`)

// mergeNodeClauses merges the clauses that have the same action. A merged clause takes the position of its first
// occurrence.
func mergeNodeClauses(clauses []string) (merged []string) {
	indexByAction, subjectsByAction := map[string]int{}, map[string][]string{}
	for _, clause := range clauses {
		match := nodeClausePattern.FindStringSubmatch(clause)
		if match == nil {
			merged = append(merged, clause)
			continue
		}
		subject, action := match[1], match[2]
		if subjectsByAction[action] == nil {
			indexByAction[action] = len(merged)
			merged = append(merged, "")
		}
		subjectsByAction[action] = append(subjectsByAction[action], subject)
	}
	for action, i := range indexByAction {
		merged[i] = joinNamesWithCommonNoun(subjectsByAction[action]) + action
	}
	return merged
}

// joinNamesWithCommonNoun is like JoinNames, but merges a common first word: "node a" and "node b" become "nodes a and b".
func joinNamesWithCommonNoun(fullNames []string) string {
	noun, _, _ := strings.Cut(fullNames[0], " ")
	var names []string
	for _, fullName := range fullNames {
		name, found := strings.CutPrefix(fullName, noun+" ")
		if !found || len(fullNames) == 1 {
			return JoinNames(fullNames)
		}
		names = append(names, name)
	}
	return noun + "s " + JoinNames(names)
}
