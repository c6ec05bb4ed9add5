package network

import (
	"fmt"
	"maps"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// specAndStatusPatch returns a merge patch from the spec and status of old to those of changed. raw is the object that
// old was decoded from, including fields that a newer Rollcall version has written and this version does not know. A
// merge patch replaces a list as a whole, so the unknown fields of the list's entries are copied into the patch.
func specAndStatusPatch(raw document, old, changed *v1alpha1.ValidatorNetwork) (document, error) {
	before, after := document{}, document{}
	for name, oldAndNew := range map[string][2]any{"spec": {&old.Spec, &changed.Spec}, "status": {&old.Status, &changed.Status}} {
		if reflect.DeepEqual(oldAndNew[0], oldAndNew[1]) {
			continue
		}
		for i, into := range []document{before, after} {
			encoded, err := runtime.DefaultUnstructuredConverter.ToUnstructured(oldAndNew[i])
			if err != nil {
				return nil, fmt.Errorf("encode network: %w", err)
			}
			into[name] = encoded
		}
	}
	patch := mergePatch(before, after)
	keepUnknownInLists(patch, raw, before)
	return patch, nil
}

// mergePatch returns the RFC 7386 patch between two objects. The patch is not a deep copy: it shares maps and slices
// with the argument after.
func mergePatch(before, after document) document {
	patch := document{}
	for key, value := range after {
		oldObject, wasObject := before[key].(document)
		newObject, isObject := value.(document)
		if wasObject && isObject {
			if inner := mergePatch(oldObject, newObject); len(inner) > 0 {
				patch[key] = inner
			}
		} else if !reflect.DeepEqual(before[key], value) {
			patch[key] = value
		}
	}
	for key := range before {
		if _, kept := after[key]; !kept {
			patch[key] = nil
		}
	}
	return patch
}

// applyMergePatch returns an object with an RFC 7386 patch applied. It changes neither argument, but the result shares
// nested maps and slices with both.
func applyMergePatch(object, patch document) document {
	result := document{}
	maps.Copy(result, object)
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(result, key)
		case document:
			inner, _ := result[key].(document)
			result[key] = applyMergePatch(inner, value)
		default:
			result[key] = value
		}
	}
	return result
}

// keepUnknownInLists copies unknown fields into the entries of every list in a patch. raw is the stored object, and
// known is the same object with only the fields that this version can decode.
func keepUnknownInLists(patch, raw, known map[string]any) {
	for key, value := range patch {
		switch value := value.(type) {
		case map[string]any:
			rawValue, _ := raw[key].(map[string]any)
			knownValue, _ := known[key].(map[string]any)
			keepUnknownInLists(value, rawValue, knownValue)
		case []any:
			rawValue, _ := raw[key].([]any)
			knownValue, _ := known[key].([]any)
			for _, entry := range value {
				keepUnknownInEntry(entry, rawValue, knownValue)
			}
		}
	}
}

// keepUnknownInEntry looks up the previous version of entry in the old list, and copies that version's unknown fields
// into entry. raw and known are the old list with and without unknown fields.
func keepUnknownInEntry(entry any, raw, known []any) {
	newEntry, ok := entry.(map[string]any)
	if !ok || len(raw) != len(known) {
		return
	}
	for i := range known {
		rawEntry, _ := raw[i].(map[string]any)
		if knownEntry, ok := known[i].(map[string]any); ok && listEntryKey(knownEntry) == listEntryKey(newEntry) {
			copyUnknownFields(newEntry, rawEntry, knownEntry)
			return
		}
	}
}

// listEntryKey returns the key of a list entry: the ordinal in status.roster, the type of a condition, or the run
// and token of an operation.
func listEntryKey(entry map[string]any) string {
	run, _ := entry["run"].(map[string]any)
	return fmt.Sprint(entry["ordinal"], entry["type"], entry["token"], run["uid"])
}

// copyUnknownFields recursively copies to target the fields of raw that neither known nor target has.
func copyUnknownFields(target, raw, known map[string]any) {
	for key, rawValue := range raw {
		knownValue, isKnown := known[key]
		targetValue, inTarget := target[key]
		if !isKnown && !inTarget {
			target[key] = rawValue
			continue
		}
		targetObject, _ := targetValue.(map[string]any)
		knownObject, _ := knownValue.(map[string]any)
		if rawObject, ok := rawValue.(map[string]any); ok && targetObject != nil && knownObject != nil {
			copyUnknownFields(targetObject, rawObject, knownObject)
		}
	}
}
