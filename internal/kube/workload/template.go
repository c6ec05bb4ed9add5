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

// This file builds the patches of a pod template. They use maps instead of the Kubernetes types, which would drop the
// fields that a newer API server has and this client does not know.

// templatePatch returns the patch that applies an update's image, halt height and volume to the current template; nil
// if that changes nothing.
func templatePatch(set *appsv1.StatefulSet, update Update) map[string]any {
	node, pod := templateNodeContainer(set), map[string]any{}
	spec := &set.Spec.Template.Spec
	for field, all := range map[string][]corev1.Container{"initContainers": spec.InitContainers, "containers": spec.Containers} {
		var changed []map[string]any
		for _, c := range all {
			container := map[string]any{"name": c.Name}
			// Other containers, such as one that prepares the volume, often run the same binary.
			if update.Image != "" && update.Image != node.Image && c.Image == node.Image {
				container["image"] = update.Image
			}
			if update.changesHaltHeight(node) && c.Name == node.Name {
				container["env"] = haltPatch(node, update)
			}
			if len(container) > 1 {
				changed = append(changed, container)
				pod[field] = changed
			}
		}
	}
	if update.Volume != nil {
		pod["volumes"] = []*corev1.Volume{update.Volume}
	}
	if len(pod) == 0 {
		return nil
	}
	return map[string]any{"spec": pod}
}

// baseTemplate returns the patch that replaces the whole template with that of the update's BaseRevision, changed to
// the update's image and halt height. It returns nil if the update has no BaseRevision.
func (w *statefulSet) baseTemplate(ctx context.Context, update Update) (template map[string]any, _ error) {
	if update.BaseRevision == "" {
		return template, nil
	}
	raw, err := revisionPatch(ctx, w.clients, update.BaseRevision)
	if err != nil {
		return nil, err
	}
	var typed corev1.PodTemplateSpec
	if err := errors.Join(json.Unmarshal(raw, &typed), utiljson.Unmarshal(raw, &template)); err != nil {
		return nil, fault.New(fault.Config, "ControllerRevision %s contains an invalid pod template", update.BaseRevision).Wrap(err)
	}
	node := nodeContainer(typed.Annotations, typed.Spec.Containers)
	pod, _ := template["spec"].(map[string]any)
	for _, field := range []string{"initContainers", "containers"} {
		containers, _ := pod[field].([]any)
		for _, item := range containers {
			container, _ := item.(map[string]any)
			if update.Image != "" && container["image"] == node.Image {
				container["image"] = update.Image
			}
			if update.changesHaltHeight(node) && container["name"] == node.Name {
				env, _ := container["env"].([]any)
				container["env"] = withHaltHeight(env, node, update)
			}
		}
	}
	return template, nil
}
