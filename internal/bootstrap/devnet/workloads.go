package devnet

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ownSet is the name of a validator's own StatefulSet, as the network's description has it.
const ownSet = roster.NamePlaceholder + "-node"

func validatorName(ordinal int) string { return "validator-" + strconv.Itoa(ordinal) }

func setOf(ordinal int) string {
	return strings.ReplaceAll(ownSet, roster.NamePlaceholder, validatorName(ordinal))
}

// workloads are the values that tell what runs the validators. Where each has a StatefulSet,
// the file has those of the first ones, and Rollcall copies the first for those who come later.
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
		sets = append(sets, setOf(v))
	}
	return map[string]any{"statefulSet": ownSet, "secret": roster.NamePlaceholder + "-keys", "workload": sets[0], "workloads": sets, "names": names}
}

// workload has the values of one validator's own StatefulSet.
func (o *Options) workload(ordinal int) map[string]any {
	if !o.Each {
		return nil
	}
	name := validatorName(ordinal)
	return map[string]any{"workload": setOf(ordinal), "validator": name, "keys": name + "-keys"}
}

// Objects returns those of some kinds in the network's part, without a namespace: for
// kustomizations, which give them one.
func (o *Options) Objects(kinds ...string) ([]byte, error) {
	all, err := o.network()
	if err != nil {
		return nil, err
	}
	var some []*yaml.Node
	for _, d := range all {
		if !slices.Contains(kinds, kind(d)) {
			continue
		}
		drop(field(d.Content[0], "metadata"), "namespace")
		if subjects := field(d.Content[0], "subjects"); subjects != nil {
			for _, s := range subjects.Content {
				drop(s, "namespace")
			}
		}
		some = append(some, d)
	}
	return encode(some)
}

// repeatWorkload has the StatefulSet once for each of the first validators.
func (o *Options) repeatWorkload(all []*yaml.Node) (repeated []*yaml.Node) {
	for _, d := range all {
		if kind(d) != "StatefulSet" {
			repeated = append(repeated, d)
			continue
		}
		for v := range o.Validators {
			repeated = append(repeated, numbered(d, strconv.Itoa(v), v == 0))
		}
	}
	return repeated
}
