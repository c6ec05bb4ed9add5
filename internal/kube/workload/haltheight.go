package workload

import (
	"context"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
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

// PendingChange reports whether a pod's template differs from its revision in more than the halt height.
func PendingChange(ctx context.Context, c *kube.Clients, u Unit) (bool, error) {
	if !u.Old {
		return false, nil
	}
	var both []corev1.PodTemplateSpec
	for _, revision := range []string{u.Revision, u.Template} {
		t, err := RevisionTemplate(ctx, c.In(u.Cluster), revision)
		if err != nil {
			return false, err
		}
		for i := range t.Spec.Containers {
			env := &t.Spec.Containers[i].Env
			*env = slices.DeleteFunc(*env, func(e corev1.EnvVar) bool { return e.Name == nodeapi.HaltHeightVariable })
		}
		both = append(both, t)
	}
	return !apiequality.Semantic.DeepEqual(both[0], both[1]), nil
}
