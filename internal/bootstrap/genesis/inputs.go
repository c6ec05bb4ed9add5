package genesis

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// A chain's genesis cannot change once it is stored. This file records the settings and environment variables that a
// genesis was made from, so that Rollcall can warn a user who edits them later and expects an effect.

const (
	// InputsEntry is the key under which the genesis ConfigMap stores the Inputs that the genesis was made from.
	InputsEntry = "inputs.json"
	// EditAdvice tells the user what to do about the warning from DescribeEdits.
	EditAdvice = "revert the edit, or reset the chain with a new genesis: see docs/guides/reset-a-chain.md"

	// variablePrefix starts the names of the environment variables that configure the genesis Job.
	variablePrefix = "ROLLCALL_GENESIS_"
	// maxValueLength limits the length of a recorded value, because the ConfigMap has a size limit.
	maxValueLength = 80
)

// nonInputVariables start with variablePrefix, but do not affect the content of the genesis.
var nonInputVariables = []string{variablePrefix + "STAGE", variablePrefix + "FOLDER"}

// generatedLists are the lists that Build changes after it has applied the user's settings.
var generatedLists = []string{"auth.accounts", "bank.balances", "bank.supply", "genutil.gen_txs"}

// Inputs are what a user can edit about a genesis. A stored genesis is immutable, so a later edit has no effect.
type Inputs struct {
	// Settings are the values of genesis.yaml, by their dotted paths; nil if the file is not valid.
	Settings map[string]string `json:"settings"`
	// Variables are the genesis Job's environment variables; nil if they are unknown.
	Variables map[string]string `json:"variables"`
}

// IsInput reports whether a variable of the genesis Job affects the content of the genesis.
func IsInput(variable string) bool {
	return strings.HasPrefix(variable, variablePrefix) && !slices.Contains(nonInputVariables, variable)
}

// InputsOf collects the inputs from the content of genesis.yaml and from the genesis Job's environment. environment
// has the format of os.Environ, and is nil if it is unknown.
func InputsOf(settings []byte, environment []string) (in Inputs) {
	if parsed, err := ParseSettings(settings); err == nil {
		in.Settings = flatten(parsed)
	}
	if environment != nil {
		in.Variables = map[string]string{}
	}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		if IsInput(name) && value != "" {
			in.Variables[name] = shorten(value)
		}
	}
	return in
}

// Encode returns the content of InputsEntry.
func (in Inputs) Encode() string {
	text, _ := json.MarshalIndent(in, "", "  ") // maps of strings always encode
	return string(text) + "\n"
}

// EditsSince describes each input that has changed since the genesis was stored. stored is the data of the genesis ConfigMap.
func (in Inputs) EditsSince(stored map[string]string) []string {
	var before Inputs
	if json.Unmarshal([]byte(stored[InputsEntry]), &before) != nil {
		before = in.inferFromGenesis(stored["genesis.json"])
	}
	var edits []string
	switch {
	case before.Settings == nil: // nothing to compare with
	case in.Settings == nil:
		edits = []string{nodeapi.GenesisEntry + " is not valid any more"}
	default:
		edits = differences(before.Settings, in.Settings, " in "+nodeapi.GenesisEntry)
	}
	if before.Variables != nil && in.Variables != nil {
		edits = append(edits, differences(before.Variables, in.Variables, "")...)
	}
	return edits
}

// DescribeEdits formats the result of EditsSince as a warning.
func DescribeEdits(edits []string) string {
	return "edits after the genesis was stored have no effect, not even after a reset: " + fault.JoinClauses(edits)
}

// differences describes each name whose value differs between two maps. suffix follows the name in each description.
func differences(before, now map[string]string, suffix string) (all []string) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(now))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if before[name] != now[name] {
			current, previous := cmp.Or(now[name], "unset"), cmp.Or(before[name], "unset")
			all = append(all, fmt.Sprintf("%s%s is %s, but was %s", name, suffix, current, previous))
		}
	}
	return all
}

// flatten returns the values of nested objects by their dotted paths. The number 5 and the string "5" give the same
// result.
func flatten(object map[string]any) map[string]string {
	all := map[string]string{}
	for name, value := range object {
		switch value := value.(type) {
		case map[string]any:
			for path, text := range flatten(value) {
				all[name+"."+path] = text
			}
		case string:
			all[name] = shorten(cmp.Or(value, `""`))
		default:
			text, _ := json.Marshal(value) // it was decoded from JSON
			all[name] = shorten(string(text))
		}
	}
	return all
}

// shorten truncates a value that exceeds maxValueLength, and appends a digest of the whole value. A result is longer than
// maxValueLength only if it was truncated.
func shorten(value string) string {
	if len(value) <= maxValueLength {
		return value
	}
	return fmt.Sprintf("%s... (sha256 %.6x)", strings.ToValidUTF8(value[:maxValueLength], ""), sha256.Sum256([]byte(value)))
}
