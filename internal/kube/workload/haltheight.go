package workload

import (
	"context"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/nodeapi"
)

// haltVariable returns the entry of a container's environment that sets its halt height, if any.
func haltVariable(c corev1.Container) []corev1.EnvVar {
	if i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == nodeapi.HaltHeightVariable }); i >= 0 {
		return []corev1.EnvVar{c.Env[i]}
	}
	return nil
}

// HaltHeight returns the halt height that Rollcall has set in a container; 0 if there is none.
func HaltHeight(c corev1.Container) (height int64) {
	for _, e := range haltVariable(c) {
		height, _ = strconv.ParseInt(e.Value, 10, 64) // Rollcall writes only numbers
	}
	return height
}

// SetHaltHeight implements Workloads.
func (w sets) SetHaltHeight(ctx context.Context, ordinals Wanted, height int64, c Change) error {
	variable := map[string]string{"name": nodeapi.HaltHeightVariable, "value": strconv.FormatInt(height, 10)}
	if height == 0 {
		variable = map[string]string{"name": nodeapi.HaltHeightVariable, "$patch": "delete"}
	}
	return w.forEach(w.namesOf(ordinals), func(set *statefulSet) error {
		_, err := set.update(ctx, c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) {
			node := templateNode(s)
			if HaltHeight(node) == height {
				return nil, nil
			}
			container := map[string]any{"name": node.Name, "env": []map[string]string{variable}}
			return templatePatch(s, map[string]any{"containers": []map[string]any{container}}), nil
		})
		return err
	})
}
