package devnet

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/yamltext"
)

// sharedStatefulSet is the name of the StatefulSet that runs all validators.
const sharedStatefulSet = "validator"

// statefulSetPattern is the name of a validator's own StatefulSet, with a placeholder for the validator's name.
const statefulSetPattern = roster.NamePlaceholder + "-node"

func validatorName(ordinal int) string { return "validator-" + strconv.Itoa(ordinal) }

func statefulSetOf(ordinal int) string {
	return strings.ReplaceAll(statefulSetPattern, roster.NamePlaceholder, validatorName(ordinal))
}

// workloadNameValues returns the template values that name the validators' StatefulSets and Secrets. With one StatefulSet
// per validator, the manifest contains only the StatefulSets of the initial validators. Rollcall copies the first StatefulSet
// when it adds a validator.
func (o *Options) workloadNameValues() map[string]any {
	if !o.StatefulSetPerValidator {
		const set = sharedStatefulSet
		return map[string]any{"statefulSet": set, "secret": "{pod}-keys", "workload": set, "workloads": []string{set}}
	}
	var names, statefulSets []string
	for index := range o.Accounts {
		names = append(names, validatorName(index))
	}
	for index := range o.Validators {
		statefulSets = append(statefulSets, statefulSetOf(index))
	}
	return map[string]any{
		"statefulSet": statefulSetPattern,
		"secret":      roster.NamePlaceholder + "-keys",
		"workload":    statefulSets[0],
		"workloads":   statefulSets,
		"names":       names,
	}
}

// validatorWorkloadValues returns the template values for one validator's own StatefulSet. It returns nil if all validators share
// one StatefulSet.
func (o *Options) validatorWorkloadValues(ordinal int) map[string]any {
	if !o.StatefulSetPerValidator {
		return nil
	}
	name := validatorName(ordinal)
	return map[string]any{"workload": statefulSetOf(ordinal), "validator": name, "keys": name + "-keys"}
}

// ObjectsOfKinds returns the network's objects of the given kinds. They have no namespace, so that a kustomization can set
// one.
func (o *Options) ObjectsOfKinds(kinds ...string) ([]byte, error) {
	docs, err := o.networkDocuments()
	if err != nil {
		return nil, err
	}
	var selected []*yaml.Node
	for _, doc := range docs {
		if !slices.Contains(kinds, kindOf(doc)) {
			continue
		}
		deleteField(yamlField(doc.Content[0], "metadata"), "namespace")
		if subjects := yamlField(doc.Content[0], "subjects"); subjects != nil {
			for _, subject := range subjects.Content {
				deleteField(subject, "namespace")
			}
		}
		selected = append(selected, doc)
	}
	return yamltext.EncodeDocuments(selected)
}

// repeatStatefulSet replaces the StatefulSet with one copy for each initial validator.
func (o *Options) repeatStatefulSet(docs []*yaml.Node) (repeated []*yaml.Node) {
	for _, doc := range docs {
		if kindOf(doc) != "StatefulSet" {
			repeated = append(repeated, doc)
			continue
		}
		for index := range o.Validators {
			repeated = append(repeated, copyForValidator(doc, strconv.Itoa(index), index == 0))
		}
	}
	return repeated
}
