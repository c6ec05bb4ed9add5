package network

import (
	"fmt"
	"maps"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// difference returns a merge patch from the spec and status of old to those of changed. raw is the
// object that old was decoded from, including fields that this version does not know. A merge
// patch replaces a list as a whole, so the unknown fields of remaining entries are copied into it.
func difference(raw document, old, changed *v1alpha1.ValidatorNetwork) (document, error) {
	before, after := document{}, document{}
	for name, part := range map[string][2]any{"spec": {&old.Spec, &changed.Spec}, "status": {&old.Status, &changed.Status}} {
		if reflect.DeepEqual(part[0], part[1]) {
			continue
		}
		for i, into := range []document{before, after} {
			encoded, err := runtime.DefaultUnstructuredConverter.ToUnstructured(part[i])
			if err != nil {
				return nil, fmt.Errorf("encode network: %w", err)
			}
			into[name] = encoded
		}
	}
	patch := mergePatch(before, after)
	keepInLists(patch, raw, before)
	return patch, nil
}

// mergePatch returns the RFC 7386 patch between two objects. It shares values with after.
func mergePatch(before, after document) document {
	patch := document{}
	for key, value := range after {
		was, wasObject := before[key].(document)
		is, isObject := value.(document)
		if wasObject && isObject {
			if inner := mergePatch(was, is); len(inner) > 0 {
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

// merged returns an object with an RFC 7386 patch applied. It changes neither argument, and shares
// values with both.
func merged(object, patch document) document {
	result := document{}
	maps.Copy(result, object)
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(result, key)
		case document:
			inner, _ := result[key].(document)
			result[key] = merged(inner, value)
		default:
			result[key] = value
		}
	}
	return result
}

// keepInLists copies unknown fields into the entries of every list in a patch. raw is the stored object, and
// known is the same object with only the fields that this version can decode.
func keepInLists(patch, raw, known map[string]any) {
	for k, v := range patch {
		switch v := v.(type) {
		case map[string]any:
			r, _ := raw[k].(map[string]any)
			o, _ := known[k].(map[string]any)
			keepInLists(v, r, o)
		case []any:
			r, _ := raw[k].([]any)
			o, _ := known[k].([]any)
			for _, e := range v {
				keepInEntry(e, r, o)
			}
		}
	}
}

// keepInEntry finds a list entry in the old list, and copies its unknown fields. raw and known are the old
// list with and without unknown fields.
func keepInEntry(entry any, raw, known []any) {
	e, ok := entry.(map[string]any)
	if !ok || len(raw) != len(known) {
		return
	}
	for i := range known {
		r, _ := raw[i].(map[string]any)
		if o, ok := known[i].(map[string]any); ok && identity(o) == identity(e) {
			keepUnknown(e, r, o)
			return
		}
	}
}

// identity returns the key of a list entry: the ordinal in status.roster, the type of a condition, or the run
// and token of an operation.
func identity(e map[string]any) string {
	run, _ := e["run"].(map[string]any)
	return fmt.Sprint(e["ordinal"], e["type"], e["token"], run["uid"])
}

// keepUnknown recursively copies to e the fields of raw that neither known nor e has.
func keepUnknown(e, raw, known map[string]any) {
	for k, v := range raw {
		o, isKnown := known[k]
		n, isNew := e[k]
		if !isKnown && !isNew {
			e[k] = v
			continue
		}
		nm, _ := n.(map[string]any)
		om, _ := o.(map[string]any)
		if vm, ok := v.(map[string]any); ok && nm != nil && om != nil {
			keepUnknown(nm, vm, om)
		}
	}
}
