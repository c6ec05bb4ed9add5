package workload

import (
	"context"
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// RestoreTemplate implements Workloads.
func (w sets) RestoreTemplate(ctx context.Context, ordinal int, revision string, c Change) (restored string, err error) {
	set := w.of(ordinal)
	r, err := w.client.Kube.AppsV1().ControllerRevisions(w.client.Namespace).Get(ctx, revision, metav1.GetOptions{})
	if err != nil {
		return "", kube.Explain(err, "get", "controllerrevisions.apps", w.client.Namespace, revision)
	}
	// The data is a strategic merge patch that replaces the template, as kubectl rollout undo applies it.
	var patch struct {
		Spec struct {
			Template json.RawMessage `json:"template"`
		} `json:"spec"`
	}
	if err := json.Unmarshal(r.Data.Raw, &patch); err != nil || patch.Spec.Template == nil {
		return "", fault.New(fault.Config, "ControllerRevision %s contains no pod template", revision)
	}
	if err := set.pause(ctx, c); err != nil {
		return "", err
	}
	s, err := set.update(ctx, c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) {
		if observed(s) && s.Status.UpdateRevision == revision {
			return nil, nil
		}
		return map[string]any{"template": patch.Spec.Template}, nil
	})
	if err != nil {
		return "", err
	}
	return s.Status.UpdateRevision, nil
}
