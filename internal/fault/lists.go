package fault

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Names joins names for a sentence: "a, b and c". With more than four, it lists three and counts the rest.
func Names(names []string) string { return list(names, "and") }

// Alternatives is Names with "or".
func Alternatives(names []string) string { return list(names, "or") }

func list(names []string, conjunction string) string {
	const few = 4
	switch last := len(names) - 1; {
	case last < 1:
		return strings.Join(names, "")
	case last >= few:
		return fmt.Sprintf("%s %s %d more", strings.Join(names[:few-1], ", "), conjunction, len(names)-few+1)
	default:
		return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
	}
}

// Several joins the first three clauses with semicolons, and counts the rest. It first merges clauses that
// differ only in the node: "node a to sign" and "node b to sign" become "nodes a and b to sign".
func Several(clauses []string) string {
	clauses = shareInfinitives(clauses)
	if more := len(clauses) - 3; more > 0 {
		clauses = append(slices.Clone(clauses[:3]), fmt.Sprintf("and %d more", more))
	}
	return strings.Join(clauses, "; ")
}

// awaited matches a clause such as "node a to sign", and captures the subject and the infinitive.
var awaited = regexp.MustCompile(`^((?:validator|follower|node|pod)[- ][\w.-]+)( to .+)$`)

func shareInfinitives(clauses []string) (shared []string) {
	position, subjects := map[string]int{}, map[string][]string{}
	for _, clause := range clauses {
		m := awaited.FindStringSubmatch(clause)
		if m == nil {
			shared = append(shared, clause)
			continue
		}
		subject, infinitive := m[1], m[2]
		if subjects[infinitive] == nil {
			position[infinitive] = len(shared)
			shared = append(shared, "")
		}
		subjects[infinitive] = append(subjects[infinitive], subject)
	}
	for infinitive, i := range position {
		shared[i] = titles(subjects[infinitive]) + infinitive
	}
	return shared
}

// titles is like Names, but merges a common first word: "follower a" and "follower b" become "followers a and
// b".
func titles(all []string) string {
	noun, _, _ := strings.Cut(all[0], " ")
	var names []string
	for _, title := range all {
		name, found := strings.CutPrefix(title, noun+" ")
		if !found || len(all) == 1 {
			return Names(all)
		}
		names = append(names, name)
	}
	return noun + "s " + Names(names)
}
