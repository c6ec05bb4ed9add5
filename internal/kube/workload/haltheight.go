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

// haltMarker holds the name of the variable that Rollcall has set for a node without rollcall-node. It
// distinguishes that variable from a user's, and lets Rollcall remove it when no node responds.
const haltMarker = "ROLLCALL_HALT_VARIABLE"

func valueOf(c corev1.Container, name string) string {
	if i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == name }); i >= 0 {
		return c.Env[i].Value
	}
	return ""
}

// HaltVariable returns the chain binary's own variable through which Rollcall has set a container's halt
// height. It is empty without a halt height, and for rollcall-node.
func HaltVariable(c corev1.Container) string { return valueOf(c, haltMarker) }

// HaltHeight returns the halt height that Rollcall has set in a container; 0 if there is none.
func HaltHeight(c corev1.Container) int64 {
	height, _ := strconv.ParseInt(valueOf(c, cmp.Or(HaltVariable(c), nodeapi.HaltHeightVariable)), 10, 64) // Rollcall writes only numbers
	return height
}

// setsHaltHeight reports whether Rollcall has added a variable to a container for a halt height.
func setsHaltHeight(c corev1.Container, name string) bool {
	return name == nodeapi.HaltHeightVariable || name == haltMarker || name == HaltVariable(c)
}

// haltVariables returns all such variables of a container.
func haltVariables(c corev1.Container) (all []corev1.EnvVar) {
	for _, e := range c.Env {
		if setsHaltHeight(c, e.Name) {
			all = append(all, e)
		}
	}
	return all
}

// haltVariables returns the variables for a plan's halt height.
func (p SetPlan) haltVariables() []corev1.EnvVar {
	height := strconv.FormatInt(*p.HaltHeight, 10)
	switch {
	case *p.HaltHeight == 0:
		return nil
	case p.HaltVariable == "":
		return []corev1.EnvVar{{Name: nodeapi.HaltHeightVariable, Value: height}}
	}
	return []corev1.EnvVar{{Name: haltMarker, Value: p.HaltVariable}, {Name: p.HaltVariable, Value: height}}
}

func (p SetPlan) changesHaltHeight(node corev1.Container) bool {
	return p.HaltHeight != nil && (*p.HaltHeight != HaltHeight(node) || p.HaltVariable != HaltVariable(node))
}

// haltPatch returns the strategic merge patch of a container's environment for a plan's halt height.
func haltPatch(node corev1.Container, p SetPlan) []any {
	env := withHaltHeight(nil, node, p)
	for _, old := range haltVariables(node) {
		if !slices.ContainsFunc(p.haltVariables(), func(e corev1.EnvVar) bool { return e.Name == old.Name }) {
			env = append(env, map[string]any{"name": old.Name, "$patch": "delete"})
		}
	}
	return env
}

// withHaltHeight gives the untyped environment of a container a plan's halt height.
func withHaltHeight(env []any, node corev1.Container, p SetPlan) []any {
	env = slices.DeleteFunc(env, func(item any) bool {
		variable, _ := item.(map[string]any)
		name, _ := variable["name"].(string)
		return setsHaltHeight(node, name)
	})
	for _, e := range p.haltVariables() {
		env = append(env, map[string]any{"name": e.Name, "value": e.Value})
	}
	return env
}

// PendingChange reports whether a pod's template differs from its revision in more than the halt height.
func PendingChange(ctx context.Context, c *kube.Clients, u Unit) (bool, error) {
	if !u.Old {
		return false, nil
	}
	return DifferBesidesHaltHeight(ctx, c.In(u.Cluster), u.Revision, u.Template)
}

// DifferBesidesHaltHeight compares two revisions.
func DifferBesidesHaltHeight(ctx context.Context, c *kube.Clients, a, b string) (bool, error) {
	var both []corev1.PodTemplateSpec
	for _, revision := range []string{a, b} {
		t, err := RevisionTemplate(ctx, c, revision)
		if err != nil {
			return false, err
		}
		for i, container := range t.Spec.Containers {
			t.Spec.Containers[i].Env = slices.DeleteFunc(slices.Clone(container.Env), func(e corev1.EnvVar) bool {
				return setsHaltHeight(container, e.Name)
			})
		}
		both = append(both, t)
	}
	return !apiequality.Semantic.DeepEqual(both[0], both[1]), nil
}
