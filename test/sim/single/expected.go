package single

import (
	"fmt"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"
)

// Expected describes failures that no tool could prevent.
type Expected struct {
	// Cases matches their names.
	Cases *regexp.Regexp `json:"cases"`
	// Cause is the beginning of their cause.
	Cause  string `json:"cause"`
	Reason string `json:"reason"`
}

// ParseExpected reads a YAML list of expected failures.
func ParseExpected(text []byte) (all []Expected, err error) {
	if err := yaml.UnmarshalStrict(text, &all); err != nil {
		return nil, err
	}
	for i, e := range all {
		if e.Cases == nil || e.Cause == "" || e.Reason == "" {
			return nil, fmt.Errorf("expected failure %d needs cases, a cause and a reason", i+1)
		}
	}
	return all, nil
}

// Matches reports whether it describes the violation of a case.
func (e Expected) Matches(name, violation string) bool {
	return e.Cases.MatchString(name) && strings.HasPrefix(Cause(violation), e.Cause)
}

var (
	nodeNames = regexp.MustCompile(`\b(validator|sentry|rpc)-(\d+|[ab])\b(-node)?(-\w+)*`)
	nodeLists = regexp.MustCompile(`NODE([,;]? (and )?NODE)+`)
	numbers   = regexp.MustCompile(`\b([0-9A-F]{12,}|valoper\w+|\d[\w.]*)`)
)

// Cause returns a violation without what varies between the cases of one fault: nodes, heights, times and addresses.
func Cause(violation string) string {
	return numbers.ReplaceAllString(nodeLists.ReplaceAllString(nodeNames.ReplaceAllString(violation, "NODE"), "NODE"), "N")
}
