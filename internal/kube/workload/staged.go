package workload

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// This file gives a Deployment revisions and a pending pod template.
//
// An edit of a Deployment's template restarts its pod, so Apply only stages the change in an annotation.
// spec.paused cannot serve for that: a Deployment that is paused during a restart scales its ReplicaSet up
// again, although the old pod still runs.

// StagedAnnotation of a Deployment holds the change that its next restart by Rollcall may deploy.
const StagedAnnotation = "rollcall.dev/staged"

// RestartAnnotation of a Deployment's pod template has a new value for each restart. It is no part of the revision.
const RestartAnnotation = "rollcall.dev/restart"

// deploymentPrefix starts the name of a Deployment's revision. No ControllerRevision has such a name.
const deploymentPrefix = "deployment/"

// staged is the value of StagedAnnotation.
type staged struct {
	// From is the revision that Patch changes. Another writer's edit of the template discards the change.
	From string `json:"from"`
	// Patch is a strategic merge patch, so that the template keeps the fields of a newer API server.
	Patch json.RawMessage `json:"patch"`
	At    metav1.Time     `json:"at"`
}

// normalized returns a pod template without the label and the annotation that differ between the ReplicaSets of one
// revision.
func normalized(t corev1.PodTemplateSpec) corev1.PodTemplateSpec {
	t.Labels, t.Annotations = maps.Clone(t.Labels), maps.Clone(t.Annotations)
	delete(t.Labels, appsv1.DefaultDeploymentUniqueLabelKey)
	delete(t.Annotations, RestartAnnotation)
	return t
}

// revisionOf names a Deployment's pod template by its content.
func revisionOf(deployment string, t corev1.PodTemplateSpec) string {
	content, _ := json.Marshal(normalized(t)) // a pod template has no value that JSON cannot encode
	return fmt.Sprintf("%s%s-%.5x", deploymentPrefix, deployment, sha256.Sum256(content))
}

// stagedOn returns a Deployment's staged change, and its pod template with that change. A change
// that is outdated or invalid counts as absent.
func stagedOn(d *appsv1.Deployment) (staged, corev1.PodTemplateSpec) {
	var s staged
	own := normalized(d.Spec.Template)
	if json.Unmarshal([]byte(d.Annotations[StagedAnnotation]), &s) == nil && s.From == revisionOf(d.Name, own) {
		if template, err := patched(own, s.Patch); err == nil && revisionOf(d.Name, template) != s.From {
			return s, template
		}
	}
	return staged{}, own
}

// stage returns the change that gives a Deployment a pod template; the zero value if it has that template.
func stage(d *appsv1.Deployment, template corev1.PodTemplateSpec) (staged, error) {
	s := staged{From: revisionOf(d.Name, d.Spec.Template), At: metav1.Now()}
	if s.From == revisionOf(d.Name, template) {
		return staged{}, nil
	}
	before, errBefore := json.Marshal(withRestart(normalized(d.Spec.Template)))
	after, errAfter := json.Marshal(withRestart(normalized(template)))
	patch, err := strategicpatch.CreateTwoWayMergePatch(before, after, template)
	s.Patch = patch
	return s, errors.Join(errBefore, errAfter, err)
}

// withRestart adds an empty RestartAnnotation, so that a patch between two templates never deletes the whole
// annotations map.
func withRestart(t corev1.PodTemplateSpec) corev1.PodTemplateSpec {
	metav1.SetMetaDataAnnotation(&t.ObjectMeta, RestartAnnotation, "")
	return t
}

// patched applies a strategic merge patch to a copy of a pod template.
func patched(t corev1.PodTemplateSpec, patch any) (result corev1.PodTemplateSpec, _ error) {
	before, errBefore := json.Marshal(t)
	change, errChange := json.Marshal(patch)
	after, err := strategicpatch.StrategicMergePatch(before, change, t)
	err = errors.Join(errBefore, errChange, err)
	if err == nil {
		err = json.Unmarshal(after, &result)
	}
	return result, err
}

// deploymentRevision returns the pod template of a Deployment's revision, and when it was first written.
func deploymentRevision(ctx context.Context, c *kube.Clients, revision string) (template corev1.PodTemplateSpec, written time.Time, _ error) {
	name := strings.TrimPrefix(revision[:max(0, strings.LastIndexByte(revision, '-'))], deploymentPrefix)
	d, err := deployment{clients: c, name: name}.get(ctx)
	if err != nil {
		return template, written, err
	}
	history, err := c.Kube.AppsV1().ReplicaSets(c.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: metav1.FormatLabelSelector(d.Spec.Selector),
	})
	if err != nil {
		return template, written, kube.Explain(err, "list", "replicasets.apps", c.Namespace, "")
	}
	found := false
	consider := func(t corev1.PodTemplateSpec, at time.Time) {
		if revisionOf(name, t) == revision && (!found || at.Before(written)) {
			template, written, found = normalized(t), at, true
		}
	}
	consider(d.Spec.Template, time.Now()) // it has no ReplicaSet until the previous pod is gone
	if s, t := stagedOn(d); s.From != "" {
		consider(t, s.At.Time)
	}
	for i := range history.Items {
		consider(history.Items[i].Spec.Template, history.Items[i].CreationTimestamp.Time)
	}
	if !found {
		err = apierrors.NewNotFound(appsv1.Resource("replicasets"), revision)
	}
	return template, written, kube.Explain(err, "find", "revision", c.Namespace, revision)
}
