package workload

import (
	"context"
	"encoding/json"
	"errors"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file builds the patches of a pod template. They are untyped, so that they keep the fields of a newer API server.

// templatePatch returns the patch that gives the current template a plan's image, halt height and volume; nil if that changes nothing.
func templatePatch(s *appsv1.StatefulSet, p SetPlan) map[string]any {
	node, pod := templateNode(s), map[string]any{}
	spec := &s.Spec.Template.Spec
	for field, all := range map[string][]corev1.Container{"initContainers": spec.InitContainers, "containers": spec.Containers} {
		var changed []map[string]any
		for _, c := range all {
			container := map[string]any{"name": c.Name}
			// Other containers, such as one that prepares the volume, often run the same binary.
			if p.Image != "" && p.Image != node.Image && c.Image == node.Image {
				container["image"] = p.Image
			}
			if p.changesHaltHeight(node) && c.Name == node.Name {
				container["env"] = haltPatch(node, p)
			}
			if len(container) > 1 {
				changed = append(changed, container)
				pod[field] = changed
			}
		}
	}
	if p.Volume != nil {
		pod["volumes"] = []*corev1.Volume{p.Volume}
	}
	if len(pod) == 0 {
		return nil
	}
	return map[string]any{"spec": pod}
}

// baseTemplate returns the patch that replaces the template with a plan's base, image and halt height; nil without a base.
func (w *statefulSet) baseTemplate(ctx context.Context, p SetPlan) (template map[string]any, _ error) {
	if p.Base == "" {
		return template, nil
	}
	raw, err := revisionPatch(ctx, w.clients, p.Base)
	if err != nil {
		return nil, err
	}
	var typed corev1.PodTemplateSpec
	if err := errors.Join(json.Unmarshal(raw, &typed), utiljson.Unmarshal(raw, &template)); err != nil {
		return nil, fault.New(fault.Config, "ControllerRevision %s contains an invalid pod template", p.Base).Wrap(err)
	}
	node := nodeContainer(typed.Annotations, typed.Spec.Containers)
	pod, _ := template["spec"].(map[string]any)
	for _, field := range []string{"initContainers", "containers"} {
		containers, _ := pod[field].([]any)
		for _, item := range containers {
			container, _ := item.(map[string]any)
			if p.Image != "" && container["image"] == node.Image {
				container["image"] = p.Image
			}
			if p.changesHaltHeight(node) && container["name"] == node.Name {
				env, _ := container["env"].([]any)
				container["env"] = withHaltHeight(env, node, p)
			}
		}
	}
	return template, nil
}
