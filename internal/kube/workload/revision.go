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
func revisionPatch(ctx context.Context, clients *kube.Clients, revision string) (json.RawMessage, error) {
	r, err := clients.Kube.AppsV1().ControllerRevisions(clients.Namespace).Get(ctx, revision, metav1.GetOptions{})
	if err != nil {
		return nil, kube.WrapAPIError(err, "get", "controllerrevisions.apps", clients.Namespace, revision)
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

// RevisionTemplate returns the pod template of a revision. revision is the name of a ControllerRevision, or the name
// that Rollcall gives to the template of a Deployment or to a Kubernetes operator's pod.
func RevisionTemplate(ctx context.Context, clients *kube.Clients, revision string) (template corev1.PodTemplateSpec, err error) {
	if strings.HasPrefix(revision, deploymentRevisionPrefix) {
		template, _, err = deploymentRevision(ctx, clients, revision)
		return template, err
	}
	if name, ok := strings.CutPrefix(revision, podRevisionPrefix); ok {
		return podAsTemplate(ctx, clients, name)
	}
	raw, err := revisionPatch(ctx, clients, revision)
	if err == nil {
		err = json.Unmarshal(raw, &template)
	}
	return template, err
}

// RevisionCreated returns when a StatefulSet or a Deployment first had the pod template of a revision.
func RevisionCreated(ctx context.Context, clients *kube.Clients, revision string) (time.Time, error) {
	if strings.HasPrefix(revision, deploymentRevisionPrefix) {
		_, written, err := deploymentRevision(ctx, clients, revision)
		return written, err
	}
	r, err := clients.Kube.AppsV1().ControllerRevisions(clients.Namespace).Get(ctx, revision, metav1.GetOptions{})
	if err != nil {
		return time.Time{}, kube.WrapAPIError(err, "get", "controllerrevisions.apps", clients.Namespace, revision)
	}
	return r.CreationTimestamp.Time, nil
}
