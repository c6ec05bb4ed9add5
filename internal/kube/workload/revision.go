package workload

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// RestoreTemplate implements Workloads.
func (w sets) RestoreTemplate(ctx context.Context, ordinal int, revision string, c Change) (restored string, err error) {
	set := w.of(ordinal)
	template, err := revisionPatch(ctx, set.clients, revision)
	if err != nil {
		return "", err
	}
	if err := set.pause(ctx, c); err != nil {
		return "", err
	}
	var generation int64 // without another writer
	s, err := set.update(ctx, c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) {
		if generation = s.Generation; observed(s) && s.Status.UpdateRevision == revision {
			return nil, nil
		}
		generation++
		return map[string]any{"template": template}, nil
	})
	if err != nil {
		return "", err
	}
	// The restored template may get another name, but a later edit must not pass for it.
	if s.Status.UpdateRevision != revision && s.Generation > generation {
		return "", fault.New(fault.Transient, "another writer has replaced the restored pod template of StatefulSet %s", set.name).
			Hint("suspend the tool that manages that StatefulSet, or revert the template in its manifest; then %s", remedy.CommandAgain)
	}
	return s.Status.UpdateRevision, nil
}

// RestoreWithImage implements Workloads.
func (w sets) RestoreWithImage(ctx context.Context, ordinal int, revision, image string, c Change) error {
	set := w.of(ordinal)
	raw, err := revisionPatch(ctx, set.clients, revision)
	if err != nil {
		return err
	}
	template, err := withImage(raw, image)
	if err != nil {
		return fault.New(fault.Config, "ControllerRevision %s contains an invalid pod template", revision).Wrap(err)
	}
	if err := set.pause(ctx, c); err != nil {
		return err
	}
	_, err = set.update(ctx, c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) { return pausedPatch(s, template), nil })
	return err
}

// withImage replaces the node's image in all containers of a pod template. The result is untyped, so
// that it keeps the fields of a newer API server.
func withImage(raw json.RawMessage, image string) (template map[string]any, err error) {
	var typed corev1.PodTemplateSpec
	if err := errors.Join(json.Unmarshal(raw, &typed), utiljson.Unmarshal(raw, &template)); err != nil {
		return nil, err
	}
	old := nodeContainer(typed.Annotations, typed.Spec.Containers).Image
	pod, _ := template["spec"].(map[string]any)
	for _, field := range []string{"initContainers", "containers"} {
		containers, _ := pod[field].([]any)
		for _, item := range containers {
			if container, _ := item.(map[string]any); container["image"] == old {
				container["image"] = image
			}
		}
	}
	return template, nil
}

// revisionPatch returns a revision's pod template as a strategic merge patch that replaces the
// current template, as kubectl rollout undo applies it.
func revisionPatch(ctx context.Context, c *kube.Clients, revision string) (json.RawMessage, error) {
	r, err := c.Kube.AppsV1().ControllerRevisions(c.Namespace).Get(ctx, revision, metav1.GetOptions{})
	if err != nil {
		return nil, kube.Explain(err, "get", "controllerrevisions.apps", c.Namespace, revision)
	}
	var patch struct {
		Spec struct {
			Template json.RawMessage `json:"template"`
		} `json:"spec"`
	}
	if err := json.Unmarshal(r.Data.Raw, &patch); err != nil || patch.Spec.Template == nil {
		return nil, fault.New(fault.Config, "ControllerRevision %s contains no pod template", revision)
	}
	return patch.Spec.Template, nil
}

// RevisionTemplate returns the pod template of a StatefulSet's revision.
func RevisionTemplate(ctx context.Context, c *kube.Clients, revision string) (t corev1.PodTemplateSpec, err error) {
	raw, err := revisionPatch(ctx, c, revision)
	if err == nil {
		err = json.Unmarshal(raw, &t)
	}
	return t, err
}

// RevisionCreated returns when a StatefulSet first had the pod template of a revision.
func RevisionCreated(ctx context.Context, c *kube.Clients, revision string) (time.Time, error) {
	r, err := c.Kube.AppsV1().ControllerRevisions(c.Namespace).Get(ctx, revision, metav1.GetOptions{})
	if err != nil {
		return time.Time{}, kube.Explain(err, "get", "controllerrevisions.apps", c.Namespace, revision)
	}
	return r.CreationTimestamp.Time, nil
}
