package network

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// SchemaUpgrade converts an object that an older Rollcall version stored to this version's schema, and reports
// whether it changed anything. It must be idempotent, because it is applied at every read. The next write
// stores the result.
type SchemaUpgrade func(object map[string]any) bool

// SchemaUpgrades are applied, in this order, to every object that is read. Add new upgrades at the end.
// The first is no conversion: it keeps status.roster, the list of validators, in the order of spec.workload.names.
var SchemaUpgrades = []SchemaUpgrade{renumberRoster, convertOperations, convertExternalNote, restoreUpgradeRecords}

// renumberRoster sets the ordinal of each entry in status.roster to the index of its name in spec.workload.names. A
// validator whose name was removed from that list is numbered after the listed validators, and such validators keep
// their relative order. Its entry is dropped once it has neither a stake nor a pod restart in progress.
func renumberRoster(object map[string]any) (changed bool) {
	names, _, _ := unstructured.NestedStringSlice(object, "spec", "workload", "names")
	field, _, _ := unstructured.NestedFieldNoCopy(object, "status", "roster")
	roster, ok := field.([]any)
	if len(names) == 0 || !ok {
		return false
	}
	var kept []map[string]any
	nextUnlisted := int64(len(names))
	for _, entry := range roster {
		entry, _ := entry.(map[string]any)
		name, _ := entry["name"].(string)
		position := int64(slices.Index(names, name))
		if position < 0 {
			if state := entry["state"]; entry["transition"] == nil && (state == string(bondUnknown) || state == string(chain.Unstaked)) {
				changed = true
				continue
			}
			position = nextUnlisted
			nextUnlisted++
		}
		if entry["ordinal"] != position {
			entry["ordinal"], changed = position, true
		}
		kept = append(kept, entry)
	}
	if !changed {
		return false
	}
	ordinal := func(entry map[string]any) int64 {
		n, _ := entry["ordinal"].(int64)
		return n
	}
	slices.SortStableFunc(kept, func(a, b map[string]any) int { return cmp.Compare(ordinal(a), ordinal(b)) })
	all := make([]any, len(kept))
	for i, entry := range kept {
		all[i] = entry
	}
	return unstructured.SetNestedSlice(object, all, "status", "roster") == nil
}

// applySchemaUpgrades returns the object in this version's schema. It does not modify its argument.
func applySchemaUpgrades(object document, upgrades []SchemaUpgrade) document {
	if len(upgrades) == 0 {
		return object
	}
	current, changed := runtime.DeepCopyJSON(object), false
	for _, upgrade := range upgrades {
		changed = upgrade(current) || changed
	}
	if !changed {
		return object // avoid keeping two copies of a large status
	}
	return current
}
