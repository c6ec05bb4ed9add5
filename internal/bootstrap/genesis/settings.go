package genesis

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/yamltext"
)

// This file applies genesis.yaml. A stored genesis is immutable, so each entry either reaches the chain with its exact
// value, or is refused by name.

const (
	// maxSettingsBytes is the limit of a ConfigMap.
	maxSettingsBytes = 1 << 20
	// consensusSettings is the entry with CometBFT's parameters. The SDK's module of that name has no genesis state.
	consensusSettings = "consensus"
)

// ParseSettings decodes genesis.yaml, and returns its entries as NormalizeSettings does.
func ParseSettings(text []byte) (map[string]any, error) {
	settings, err := yamltext.Decode(text, maxSettingsBytes)
	if err != nil {
		return nil, err
	}
	return NormalizeSettings(settings)
}

// NormalizeSettings returns settings by module name, with CometBFT's parameters below consensus.params. It also accepts
// the shape of a genesis file, with app_state and consensus_params.
func NormalizeSettings(settings map[string]any) (map[string]any, error) {
	normalized, moved := maps.Clone(settings), map[string]any{}
	if modules, isMapping := settings["app_state"].(map[string]any); isMapping {
		delete(normalized, "app_state")
		maps.Copy(moved, modules)
		if modules[consensusSettings] == nil { // a genesis file has this module as null
			delete(moved, consensusSettings)
		}
	}
	if params, found := settings["consensus_params"]; found && moved[consensusSettings] == nil {
		delete(normalized, "consensus_params")
		moved[consensusSettings] = map[string]any{"params": params}
	}
	for _, name := range slices.Sorted(maps.Keys(moved)) {
		if _, isRepeated := normalized[name]; isRepeated {
			return nil, fault.New(fault.Config, "%s is set in two places", name)
		}
		normalized[name] = moved[name]
	}
	return normalized, nil
}

// Merge applies normalized settings.
func (g *Genesis) Merge(settings map[string]any) error {
	targets := g.configurableParts()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if targets[name] == nil {
			return fault.New(fault.Config, "the chain's genesis has no module %s with settings", name).
				WithAdvice("correct or remove that entry of genesis.yaml, and nest fields instead of joining them with dots; available modules: %s",
					sortedNames(targets))
		}
	}
	if err := g.rejectIneffective(settings); err != nil {
		return err
	}
	return merge(targets, settings, "")
}

// configurableParts returns the objects of the genesis by their names in the settings. A module without genesis state
// is omitted, because the chain never reads its entry.
func (g *Genesis) configurableParts() map[string]any {
	parts := map[string]any{}
	for name, state := range g.appState {
		if object, _ := state.(map[string]any); len(object) > 0 {
			parts[name] = object
		}
	}
	params := valueAt(g.doc, "consensus.params")
	if params == nil { // before SDK 0.50
		params = g.doc["consensus_params"]
	}
	if params != nil {
		parts[consensusSettings] = map[string]any{"params": params}
	}
	return parts
}

// rejectIneffective refuses the fields that a genesis has, but whose values would not take effect.
func (g *Genesis) rejectIneffective(settings map[string]any) error {
	if supply, _ := valueAt(settings, "bank.supply").([]any); len(supply) > 0 {
		return fault.New(fault.Config, "bank.supply cannot be set, because the chain computes it from the balances").
			WithAdvice("remove that entry of genesis.yaml")
	}
	const bondDenom = "staking.params.bond_denom"
	if denom, staked := valueAt(settings, bondDenom), valueAt(g.appState, bondDenom); denom != nil && denom != staked {
		return fault.New(fault.Config, "%s is %v, but the validators stake in %v", bondDenom, denom, staked).
			WithAdvice("remove that entry of genesis.yaml, and set options.denom in the chain's profile")
	}
	for _, legacy := range []string{"gov.deposit_params", "gov.voting_params", "gov.tally_params"} {
		if valueAt(settings, legacy) != nil && valueAt(g.appState, "gov.params") != nil {
			return fault.New(fault.Config, "this version of the chain ignores %s", legacy).
				WithAdvice("move its fields to gov.params in genesis.yaml")
		}
	}
	return nil
}

// valueAt returns the value at a dotted path of nested objects; nil if there is none.
func valueAt(value any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	return value
}

func sortedNames(object map[string]any) string {
	return strings.Join(slices.Sorted(maps.Keys(object)), ", ")
}

// merge copies values recursively into a decoded JSON object. It rejects a field that the object does not have, unless
// the object is empty. path is the object's dotted path, for errors.
func merge(into, from map[string]any, path string) error {
	acceptsAnyField := len(into) == 0
	for _, key := range slices.Sorted(maps.Keys(from)) {
		fieldPath := strings.TrimPrefix(path+"."+key, ".")
		current, known := into[key]
		if !known && !acceptsAnyField {
			return fault.New(fault.Config, "the chain's genesis has no %s", fieldPath).WithAdvice("available fields: %s", sortedNames(into))
		}
		object, isObject := current.(map[string]any)
		override, overrideIsObject := from[key].(map[string]any)
		switch {
		case isObject && overrideIsObject:
			if err := merge(object, override, fieldPath); err != nil {
				return err
			}
		case isObject:
			return fault.New(fault.Config, "%s in the chain's genesis is an object, not a single value", fieldPath).
				WithAdvice("available fields: %s", sortedNames(object))
		default:
			into[key] = matchType(key, current, from[key])
		}
	}
	return nil
}

// yaml11Booleans are the further spellings of booleans that Kubernetes manifests accept.
var yaml11Booleans = map[string]bool{"yes": true, "on": true, "no": false, "off": false}

// matchType gives the value of a field the JSON type of an example, which is the value that it replaces. A genesis has
// most numbers in quotes, which users tend to omit. Without an example, a number is quoted if it is a coin's amount, or
// fits no integer type of Protocol Buffers.
func matchType(field string, example, value any) any {
	switch value := value.(type) {
	case json.Number:
		_, err := value.Int64()
		if _, isString := example.(string); isString || example == nil && (field == "amount" || err != nil) {
			return value.String()
		}
	case string:
		boolean, isSpelling := yaml11Booleans[strings.ToLower(value)]
		if _, isBool := example.(bool); isBool && isSpelling {
			return boolean
		}
	case []any:
		var first any
		if examples, _ := example.([]any); len(examples) > 0 {
			first = examples[0]
		}
		for i := range value {
			value[i] = matchType(field, first, value[i])
		}
	case map[string]any:
		examples, _ := example.(map[string]any)
		for name := range value {
			value[name] = matchType(name, examples[name], value[name])
		}
	}
	return value
}
