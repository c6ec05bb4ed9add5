package workload

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// This file lets Rollcall treat a Deployment like a StatefulSet with a paused rollout. It names the Deployment's pod
// templates as revisions, and stores a template change without deploying it.
//
// A paused Deployment has its staged change in its pod template, and its active ReplicaSet has the current revision. While a Deployment is
// not paused, an edit of the template would restart the pod, so a staged change waits in StagedAnnotation.

// StagedAnnotation of a Deployment that is not paused holds a change of the pod template that is not deployed yet.
const StagedAnnotation = "rollcall.dev/staged"

// RestartAnnotation of a Deployment's pod template gets a new value for each restart. It does not affect the revision's
// name.
const RestartAnnotation = "rollcall.dev/restart"

// deploymentRevisionPrefix starts the name of a Deployment's revision. No ControllerRevision has such a name.
const deploymentRevisionPrefix = "deployment/"

// stagedChange is the value of StagedAnnotation.
type stagedChange struct {
	// FromRevision is the revision that Patch changes. If another client edits the Deployment's pod template, the
	// revision no longer matches, and the staged change is ignored.
	FromRevision string `json:"from"`
	// Patch is a strategic merge patch. Storing a whole template would lose the fields that a newer API server has and
	// this client does not know.
	Patch    json.RawMessage `json:"patch"`
	StagedAt metav1.Time     `json:"at"`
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
	return fmt.Sprintf("%s%s-%.5x", deploymentRevisionPrefix, deployment, sha256.Sum256(content))
}

// stagedChangeOf returns a Deployment's staged change, and its pod template with that change. A change
// that is outdated or invalid counts as absent.
func stagedChangeOf(object *appsv1.Deployment) (stagedChange, corev1.PodTemplateSpec) {
	var change stagedChange
	current := normalized(object.Spec.Template)
	if json.Unmarshal([]byte(object.Annotations[StagedAnnotation]), &change) == nil && change.FromRevision == revisionOf(object.Name, current) {
		if template, err := patched(current, change.Patch); err == nil && revisionOf(object.Name, template) != change.FromRevision {
			return change, template
		}
	}
	return stagedChange{}, current
}

// stagedAnnotationFor returns the value of StagedAnnotation that leads from the template in a Deployment's spec to the latest one; empty if
// they are equal.
func stagedAnnotationFor(object *appsv1.Deployment, inSpec, latest corev1.PodTemplateSpec) (string, error) {
	change := stagedChange{FromRevision: revisionOf(object.Name, inSpec), StagedAt: metav1.Now()}
	revision := revisionOf(object.Name, latest)
	if change.FromRevision == revision {
		return "", nil
	}
	if earlier, template := stagedChangeOf(object); earlier.FromRevision != "" && revisionOf(object.Name, template) == revision {
		change.StagedAt = earlier.StagedAt
	}
	var err error
	if change.Patch, err = templateDifference(inSpec, latest); err != nil {
		return "", err
	}
	value, err := json.Marshal(change)
	return string(value), err
}

// templateDifference returns the strategic merge patch between two pod templates.
func templateDifference(from, to corev1.PodTemplateSpec) ([]byte, error) {
	before, errBefore := json.Marshal(withEmptyRestartAnnotation(normalized(from)))
	after, errAfter := json.Marshal(withEmptyRestartAnnotation(normalized(to)))
	patch, err := strategicpatch.CreateTwoWayMergePatch(before, after, to)
	return patch, errors.Join(errBefore, errAfter, err)
}

// canPause reports whether a Deployment is not paused, and may be paused now. Suppose that it is paused during a restart, while the old pod is
// still terminating. Its controller then scales the old ReplicaSet up again, and two pods run with the same consensus key. So the
// ReplicaSet of the template must be the active one, which its pod shows, or its failure to create a pod.
//
// manifests/cluster/guard.yaml has the same rule for other clients.
func canPause(object *appsv1.Deployment) bool {
	status := object.Status
	cannotCreatePod := slices.ContainsFunc(status.Conditions, func(c appsv1.DeploymentCondition) bool { return c.Type == appsv1.DeploymentReplicaFailure })
	isRolledOut := status.Replicas == status.UpdatedReplicas && (status.Replicas > 0 || ptr.Deref(object.Spec.Replicas, 1) == 0 || cannotCreatePod)
	return !object.Spec.Paused && controllerOf(object) == "" && status.ObservedGeneration >= object.Generation && isRolledOut
}

// withEmptyRestartAnnotation adds an empty RestartAnnotation, so that a patch between two templates never deletes the
// whole annotations map.
func withEmptyRestartAnnotation(t corev1.PodTemplateSpec) corev1.PodTemplateSpec {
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
func deploymentRevision(ctx context.Context, c *kube.Clients, revision string) (template corev1.PodTemplateSpec, firstWrittenAt time.Time, _ error) {
	name := strings.TrimPrefix(revision[:max(0, strings.LastIndexByte(revision, '-'))], deploymentRevisionPrefix)
	d, err := deployment{clients: c, name: name}.get(ctx)
	if err != nil {
		return template, firstWrittenAt, err
	}
	replicaSets, err := replicaSetsOf(ctx, c, d)
	if err != nil {
		return template, firstWrittenAt, err
	}
	found := false
	consider := func(t corev1.PodTemplateSpec, at time.Time) {
		if revisionOf(name, t) == revision && (!found || at.Before(firstWrittenAt)) {
			template, firstWrittenAt, found = normalized(t), at, true
		}
	}
	consider(d.Spec.Template, time.Now()) // the current template gets its ReplicaSet only after the previous pod is gone
	if s, t := stagedChangeOf(d); s.FromRevision != "" {
		consider(t, s.StagedAt.Time)
	}
	for i := range replicaSets {
		consider(replicaSets[i].Spec.Template, replicaSets[i].CreationTimestamp.Time)
	}
	if !found {
		err = apierrors.NewNotFound(appsv1.Resource("replicasets"), revision)
	}
	return template, firstWrittenAt, kube.WrapAPIError(err, "find", "revision", c.Namespace, revision)
}

// replicaSetsOf returns the ReplicaSets that match a Deployment's selector.
func replicaSetsOf(ctx context.Context, c *kube.Clients, object *appsv1.Deployment) ([]appsv1.ReplicaSet, error) {
	list, err := c.Kube.AppsV1().ReplicaSets(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(object.Spec.Selector)})
	if err != nil {
		return nil, kube.WrapAPIError(err, "list", "replicasets.apps", c.Namespace, "")
	}
	return list.Items, nil
}
