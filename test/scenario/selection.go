package scenario

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Selection chooses scenarios. A scenario must meet every field that is set.
type Selection struct {
	// Levels default to Landing. With Labels or Run, they default to all but Search and Bench.
	Levels []string
	// Labels select the scenarios that have any of them. A label that starts with "-" excludes scenarios.
	Labels []string
	// Run is the value of go test's flag -run.
	Run string
	// Skip matches the tests that have already passed, in the syntax of the flag -skip.
	Skip string
	// Networks is the number of networks that run at the same time.
	Networks int
}

// FromEnvironment reads the variables LEVEL, LABELS, SKIP and NETWORKS, and the flag -run.
func FromEnvironment() (Selection, error) {
	list := func(name string) []string { return strings.Fields(strings.ReplaceAll(os.Getenv(name), ",", " ")) }
	networks, err := strconv.Atoi(cmp.Or(os.Getenv("NETWORKS"), "2"))
	if err != nil {
		return Selection{}, fmt.Errorf("NETWORKS must be a number: %w", err)
	}
	return Selection{
		Levels: list("LEVEL"), Labels: list("LABELS"), Skip: os.Getenv("SKIP"), Networks: networks,
		Run: flag.Lookup("test.run").Value.String(),
	}, nil
}

// choose returns the names of the scenarios to run. It fails if the selection matches nothing, unless
// that is because everything has passed.
func (s Selection) choose(test string, table []Group) (map[string]bool, error) {
	if err := s.check(table); err != nil {
		return nil, err
	}
	run, err := parsePattern(s.Run)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	skip, err := parsePattern(cmp.Or(s.Skip, "^$"))
	if err != nil {
		return nil, fmt.Errorf("SKIP: %w", err)
	}

	levels := s.levels(run)
	selected, busy, first := map[string]bool{}, map[*Cluster]bool{}, map[*Cluster]string{}
	for _, g := range table {
		for _, r := range g.rows {
			if !slices.Contains(levels, string(r.level)) || !s.hasLabel(r) || !run.reaches(test, g.cluster.Name, r.name) {
				continue
			}
			first[g.cluster] = cmp.Or(first[g.cluster], r.name)
			if !skip.covers(test, g.cluster.Name, r.name) {
				selected[r.name], busy[g.cluster] = true, true
			}
		}
	}
	if len(first) == 0 {
		return nil, errors.New("no scenario matches LEVEL, LABELS and -run; the table lists all scenarios")
	}

	// A check of the host that has not passed must run again, and it needs a cluster that was used.
	for c, name := range first {
		if c.Start != nil && !busy[c] && !skip.covers(test, c.Name, hostCheck) {
			selected[name] = true
		}
	}
	return selected, nil
}

func (s Selection) levels(run namePattern) []string {
	switch {
	case len(s.Levels) > 0:
		return s.Levels
	case len(s.Labels) > 0 || run.namesSubtests():
		return []string{string(Landing), string(Gate), string(Extended)}
	}
	return []string{string(Landing)}
}

func (s Selection) hasLabel(r row) bool {
	required, found := false, false
	for _, label := range s.Labels {
		name, excluded := strings.CutPrefix(label, "-")
		has := slices.Contains(r.labels, name)
		if excluded && has {
			return false
		}
		required = required || !excluded
		found = found || has
	}
	return found || !required
}

// check refuses a misspelled level or label, which would silently select less.
func (s Selection) check(table []Group) error {
	levels := []Level{Landing, Gate, Extended, Search, Bench}
	for _, level := range s.Levels {
		if !slices.Contains(levels, Level(level)) {
			return fmt.Errorf("LEVEL has the unknown level %q; choose from %v", level, levels)
		}
	}

	var labels []string
	for _, g := range table {
		for _, r := range g.rows {
			labels = append(labels, r.labels...)
		}
	}
	slices.Sort(labels)
	for _, label := range s.Labels {
		if !slices.Contains(labels, strings.TrimPrefix(label, "-")) {
			return fmt.Errorf("LABELS has the unknown label %q; choose from %v", label, slices.Compact(labels))
		}
	}
	return nil
}

// namePattern has the alternatives of the flag -run or -skip, each with an expression for each part of a name.
// The package testing applies the flag only when a subtest starts, which is too late to choose the builds.
type namePattern [][]*regexp.Regexp

// parsePattern splits a pattern at each | and / that is outside parentheses and brackets.
func parsePattern(text string) (namePattern, error) {
	pattern := namePattern{nil}
	depth, start, escaped := 0, 0, false
	for i, r := range text + "/" {
		switch {
		case escaped:
			escaped = false
		case r == '\\':
			escaped = true
		case r == '(' || r == '[':
			depth++
		case r == ')' || r == ']':
			depth--
		case depth == 0 && (r == '/' || r == '|'):
			part, err := regexp.Compile(text[start:i])
			if err != nil {
				return nil, err
			}
			last := len(pattern) - 1
			pattern[last] = append(pattern[last], part)
			start = i + 1
			if r == '|' {
				pattern = append(pattern, nil)
			}
		}
	}
	return pattern, nil
}

// reaches reports whether the pattern matches a test, or may match one of its subtests.
func (p namePattern) reaches(name ...string) bool {
	return slices.ContainsFunc(p, func(parts []*regexp.Regexp) bool { return matchParts(parts, name) })
}

// covers reports whether the pattern matches a test with all its subtests.
func (p namePattern) covers(name ...string) bool {
	return slices.ContainsFunc(p, func(parts []*regexp.Regexp) bool { return len(parts) <= len(name) && matchParts(parts, name) })
}

func matchParts(parts []*regexp.Regexp, name []string) bool {
	for i := range min(len(parts), len(name)) {
		if !parts[i].MatchString(name[i]) {
			return false
		}
	}
	return true
}

func (p namePattern) namesSubtests() bool {
	return slices.ContainsFunc(p, func(parts []*regexp.Regexp) bool { return len(parts) > 1 })
}
