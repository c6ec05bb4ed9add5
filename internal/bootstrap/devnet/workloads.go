package devnet

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

// statefulSetPattern is the name of a validator's own StatefulSet, as a pattern for the ValidatorNetwork's spec.
const statefulSetPattern = roster.NamePlaceholder + "-node"

func validatorName(ordinal int) string { return "validator-" + strconv.Itoa(ordinal) }

func statefulSetOf(ordinal int) string {
	return strings.ReplaceAll(statefulSetPattern, roster.NamePlaceholder, validatorName(ordinal))
}

// workloads returns the template values that name the validators' StatefulSets and Secrets. With one StatefulSet
// per validator, the manifest contains only those of the initial validators. Rollcall copies the first StatefulSet
// when it adds a validator.
func (o *Options) workloads() map[string]any {
	if !o.Each {
		const set = "validator"
		return map[string]any{"statefulSet": set, "secret": "{pod}-keys", "workload": set, "workloads": []string{set}}
	}
	var names, sets []string
	for v := range o.Accounts {
		names = append(names, validatorName(v))
	}
	for v := range o.Validators {
		sets = append(sets, statefulSetOf(v))
	}
	return map[string]any{
		"statefulSet": statefulSetPattern,
		"secret":      roster.NamePlaceholder + "-keys",
		"workload":    sets[0],
		"workloads":   sets,
		"names":       names,
	}
}

// workload returns the template values for one validator's own StatefulSet. It returns nil if all validators share
// one StatefulSet.
func (o *Options) workload(ordinal int) map[string]any {
	if !o.Each {
		return nil
	}
	name := validatorName(ordinal)
	return map[string]any{"workload": statefulSetOf(ordinal), "validator": name, "keys": name + "-keys"}
}

// Objects returns the network's objects of the given kinds. They have no namespace, so that a kustomization can set
// one.
func (o *Options) Objects(kinds ...string) ([]byte, error) {
	all, err := o.network()
	if err != nil {
		return nil, err
	}
	var selected []*yaml.Node
	for _, d := range all {
		if !slices.Contains(kinds, kind(d)) {
			continue
		}
		deleteField(field(d.Content[0], "metadata"), "namespace")
		if subjects := field(d.Content[0], "subjects"); subjects != nil {
			for _, s := range subjects.Content {
				deleteField(s, "namespace")
			}
		}
		selected = append(selected, d)
	}
	return encode(selected)
}

// repeatWorkload replaces the StatefulSet with one copy for each initial validator.
func (o *Options) repeatWorkload(all []*yaml.Node) (repeated []*yaml.Node) {
	for _, d := range all {
		if kind(d) != "StatefulSet" {
			repeated = append(repeated, d)
			continue
		}
		for v := range o.Validators {
			repeated = append(repeated, copyForValidator(d, strconv.Itoa(v), v == 0))
		}
	}
	return repeated
}
