package network

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Upgrade changes an object that an older version of Rollcall stored into the
// form that this version reads. It must change nothing in an object that has the
// new form already: it is applied at every read, and the object is stored in
// the new form with the next write. It reports whether it changed anything.
type Upgrade func(object map[string]any) bool

// Upgrades of all versions so far, oldest first. There is one schema yet; the roster of a
// network with names follows its list of names.
var Upgrades = []Upgrade{followNames}

// followNames gives each validator of the roster the ordinal that is its name's place in
// spec.workload.names. Who isn't listed any more comes after those who are, in the order of
// the roster, and is left out once it has neither a stake nor a pending transition.
func followNames(object map[string]any) (changed bool) {
	names, _, _ := unstructured.NestedStringSlice(object, "spec", "workload", "names")
	field, _, _ := unstructured.NestedFieldNoCopy(object, "status", "roster")
	roster, ok := field.([]any)
	if len(names) == 0 || !ok {
		return false
	}
	var kept []map[string]any
	next := int64(len(names))
	for _, e := range roster {
		e, _ := e.(map[string]any)
		name, _ := e["name"].(string)
		place := int64(slices.Index(names, name))
		if place < 0 {
			if state := e["state"]; e["transition"] == nil && (state == string(unknown) || state == string(chain.Unstaked)) {
				changed = true
				continue
			}
			place = next
			next++
		}
		if e["ordinal"] != place {
			e["ordinal"], changed = place, true
		}
		kept = append(kept, e)
	}
	if !changed {
		return false
	}
	ordinal := func(e map[string]any) int64 {
		n, _ := e["ordinal"].(int64)
		return n
	}
	slices.SortStableFunc(kept, func(a, b map[string]any) int { return cmp.Compare(ordinal(a), ordinal(b)) })
	all := make([]any, len(kept))
	for i, e := range kept {
		all[i] = e
	}
	return unstructured.SetNestedSlice(object, all, "status", "roster") == nil
}

// upgraded returns the object in this version's form; the one given stays.
func upgraded(object document, upgrades []Upgrade) document {
	if len(upgrades) == 0 {
		return object
	}
	current, changed := runtime.DeepCopyJSON(object), false
	for _, u := range upgrades {
		changed = u(current) || changed
	}
	if !changed {
		return object // a large roster is then kept once
	}
	return current
}
