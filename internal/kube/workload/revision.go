package workload

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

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

// RevisionTemplate returns the pod template of a revision.
func RevisionTemplate(ctx context.Context, c *kube.Clients, revision string) (t corev1.PodTemplateSpec, err error) {
	if strings.HasPrefix(revision, deploymentPrefix) {
		t, _, err = deploymentRevision(ctx, c, revision)
		return t, err
	}
	if name, ok := strings.CutPrefix(revision, podPrefix); ok {
		return podAsTemplate(ctx, c, name)
	}
	raw, err := revisionPatch(ctx, c, revision)
	if err == nil {
		err = json.Unmarshal(raw, &t)
	}
	return t, err
}

// RevisionCreated returns when a StatefulSet or a Deployment first had the pod template of a revision.
func RevisionCreated(ctx context.Context, c *kube.Clients, revision string) (time.Time, error) {
	if strings.HasPrefix(revision, deploymentPrefix) {
		_, written, err := deploymentRevision(ctx, c, revision)
		return written, err
	}
	r, err := c.Kube.AppsV1().ControllerRevisions(c.Namespace).Get(ctx, revision, metav1.GetOptions{})
	if err != nil {
		return time.Time{}, kube.Explain(err, "get", "controllerrevisions.apps", c.Namespace, revision)
	}
	return r.CreationTimestamp.Time, nil
}
