package genesis

import (
	"encoding/json"
	"slices"
	"strings"
)

// inferFromGenesis reconstructs the inputs of a genesis that an earlier version of Rollcall stored without
// InputsEntry. It looks up each current setting in the genesis. It cannot detect a removed setting or a changed
// variable.
func (in Inputs) inferFromGenesis(text string) Inputs {
	var doc struct {
		State map[string]any `json:"app_state"`
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if d.Decode(&doc) != nil {
		return Inputs{}
	}
	state, settings := flatten(doc.State), map[string]string{}
	for path, value := range in.Settings {
		module, _, _ := strings.Cut(path, ".")
		_, moduleExists := doc.State[module]
		// Only a value that Build copies unchanged can be compared with the genesis. Any other value is assumed not to
		// have been edited.
		rewritten := slices.Contains(generatedLists, path) || strings.Contains(value, "{account}")
		verbatim := moduleExists && !rewritten && len(value) <= maxValueLength
		settings[path] = value
		if verbatim {
			settings[path] = state[path]
		}
	}
	return Inputs{Settings: settings}
}
