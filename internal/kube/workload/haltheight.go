package workload

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// A halt height makes a chain node stop at a given block, for an upgrade without a governance vote. Rollcall sets it
// through an environment variable: either the fixed variable of its wrapper rollcall-node, or the chain binary's own
// variable.

// haltMarkerVariable is set for a node without rollcall-node. Its value is the name of the variable that holds the halt
// height, as in ROLLCALL_HALT_VARIABLE=SIMD_HALT_HEIGHT. The marker shows that Rollcall, and not a user, has set the
// named variable. It also lets Rollcall remove that variable without asking a running node for the variable's name.
const haltMarkerVariable = "ROLLCALL_HALT_VARIABLE"

func envValue(container corev1.Container, name string) string {
	if i := slices.IndexFunc(container.Env, func(e corev1.EnvVar) bool { return e.Name == name }); i >= 0 {
		return container.Env[i].Value
	}
	return ""
}

// HaltVariable returns the chain binary's own variable through which Rollcall has set a container's halt
// height. It is empty without a halt height, and for rollcall-node.
func HaltVariable(container corev1.Container) string { return envValue(container, haltMarkerVariable) }

// HaltHeight returns the halt height that Rollcall has set in a container; 0 if there is none.
func HaltHeight(container corev1.Container) int64 {
	variable := cmp.Or(HaltVariable(container), nodeapi.HaltHeightVariable)
	height, _ := strconv.ParseInt(envValue(container, variable), 10, 64) // Rollcall writes only numbers
	return height
}

// isHaltVariable reports whether name is one of the variables that Rollcall adds to a container for a halt height.
func isHaltVariable(container corev1.Container, name string) bool {
	return name == nodeapi.HaltHeightVariable || name == haltMarkerVariable || name == HaltVariable(container)
}

// haltVariables returns the variables that Rollcall has added to a container for a halt height.
func haltVariables(container corev1.Container) (all []corev1.EnvVar) {
	for _, e := range container.Env {
		if isHaltVariable(container, e.Name) {
			all = append(all, e)
		}
	}
	return all
}

// haltVariables returns the variables that set the update's halt height.
func (p Update) haltVariables() []corev1.EnvVar {
	height := strconv.FormatInt(*p.HaltHeight, 10)
	switch {
	case *p.HaltHeight == 0:
		return nil
	case p.HaltVariable == "":
		return []corev1.EnvVar{{Name: nodeapi.HaltHeightVariable, Value: height}}
	}
	return []corev1.EnvVar{{Name: haltMarkerVariable, Value: p.HaltVariable}, {Name: p.HaltVariable, Value: height}}
}

func (p Update) changesHaltHeight(node corev1.Container) bool {
	return p.HaltHeight != nil && (*p.HaltHeight != HaltHeight(node) || p.HaltVariable != HaltVariable(node))
}

// haltPatch returns the strategic merge patch of a container's environment for an update's halt height.
func haltPatch(node corev1.Container, update Update) []any {
	env := withHaltHeight(nil, node, update)
	for _, old := range haltVariables(node) {
		if !slices.ContainsFunc(update.haltVariables(), func(e corev1.EnvVar) bool { return e.Name == old.Name }) {
			env = append(env, map[string]any{"name": old.Name, "$patch": "delete"})
		}
	}
	return env
}

// withHaltHeight replaces the halt height variables in env, a container's environment as decoded JSON, with those of
// the update.
func withHaltHeight(env []any, node corev1.Container, update Update) []any {
	env = slices.DeleteFunc(env, func(item any) bool {
		variable, _ := item.(map[string]any)
		name, _ := variable["name"].(string)
		return isHaltVariable(node, name)
	})
	for _, e := range update.haltVariables() {
		env = append(env, map[string]any{"name": e.Name, "value": e.Value})
	}
	return env
}

// HasPendingChange reports whether the workload's pod template differs from the pod's revision in more than the halt
// height.
func HasPendingChange(ctx context.Context, clients *kube.Clients, state NodeState) (bool, error) {
	if !state.IsOutdated {
		return false, nil
	}
	return DifferBesidesHaltHeight(ctx, clients.ForCluster(state.Cluster), state.PodRevision, state.TemplateRevision)
}

// DifferBesidesHaltHeight reports whether the pod templates of two revisions differ in more than the halt height.
func DifferBesidesHaltHeight(ctx context.Context, clients *kube.Clients, a, b string) (bool, error) {
	var templates []corev1.PodTemplateSpec
	for _, revision := range []string{a, b} {
		template, err := RevisionTemplate(ctx, clients, revision)
		if err != nil {
			return false, err
		}
		for i, container := range template.Spec.Containers {
			template.Spec.Containers[i].Env = slices.DeleteFunc(slices.Clone(container.Env), func(e corev1.EnvVar) bool {
				return isHaltVariable(container, e.Name)
			})
		}
		templates = append(templates, template)
	}
	return !apiequality.Semantic.DeepEqual(templates[0], templates[1]), nil
}
