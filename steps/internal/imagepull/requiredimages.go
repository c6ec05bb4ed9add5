package imagepull

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// requiredImages lists the images that the kubelet would pull for a node's next pod.
type requiredImages struct {
	ordinal int
	// nextSpec is the spec of that pod, including the containers that admission webhooks have added to the current pod.
	nextSpec *corev1.PodSpec
	// pulledAlways are the images that the kubelet pulls at each start. pulledOnce are the images that it must pull
	// now, and finds in its cache afterwards.
	pulledAlways, pulledOnce []string
}

func (r requiredImages) images() []string {
	images := slices.Concat(r.pulledAlways, r.pulledOnce)
	slices.Sort(images)
	return slices.Compact(images)
}

// key is equal for all chain nodes whose images a single helper pod can pull.
func (r requiredImages) key(nodeState workload.NodeState) string {
	return fmt.Sprint(nodeState.Cluster, "/", nodeState.Pod.Spec.NodeName, r.images(), workload.AlwaysPulledImages(r.nextSpec), r.nextSpec.ServiceAccountName,
		r.nextSpec.ImagePullSecrets)
}

// findRequiredImages compares a chain node's pod with its replacement, and returns the images to pull. It sends no API
// request if the replacement has the same spec and no image with the pull policy Always.
func findRequiredImages(ctx context.Context, checks restartcheck.Checker, restart restartcheck.Restart, scope Scope) (requiredImages, error) {
	nodeState, required := checks.NodeStates.ByOrdinal[restart.Ordinal], requiredImages{ordinal: restart.Ordinal}
	current := &nodeState.Pod.Spec
	podChanges := restart.Revision != nodeState.PodRevision || restart.Image != ""
	if !podChanges && len(workload.AlwaysPulledImages(current)) == 0 {
		return required, nil
	}
	template, err := checks.PodFromRevision(ctx, restart.Ordinal, restart.Revision)
	if err != nil {
		return required, err
	}
	required.nextSpec = &workload.WithImage(template, restart.Image).Spec
	currentTemplate := &template.Spec
	if restart.Revision != nodeState.PodRevision {
		currentTemplate = required.nextSpec // the fallback, if Kubernetes has pruned the current pod's revision
		if revision, err := checks.PodFromRevision(ctx, restart.Ordinal, nodeState.PodRevision); err == nil {
			currentTemplate = &revision.Spec
		}
	}
	addInjected(required.nextSpec, current, currentTemplate)
	// Images with the policy Always are tested only for a running chain node, because a chain node that is down loses
	// nothing by a restart.
	if workload.NodeContainerStatus(nodeState.Pod).State.Running != nil {
		required.pulledAlways = imagesPulledAlways(required.nextSpec, current)
	}
	if podChanges && scope == AllImages {
		required.pulledOnce = imagesPulledOnce(required.nextSpec, current, currentTemplate, &template.Spec)
	}
	return required, nil
}

// addInjected copies to the next pod what admission webhooks have injected into the current pod, such as a service
// mesh's sidecar. It copies only the containers with the pull policy Always, and their pull secrets.
func addInjected(next, current, currentTemplate *corev1.PodSpec) {
	injected := false
	for _, container := range current.Containers {
		if container.ImagePullPolicy == corev1.PullAlways && !hasContainer(currentTemplate, container.Name) &&
			!hasContainer(next, container.Name) {
			next.Containers = append(next.Containers, container)
			injected = true
		}
	}
	for _, secret := range current.ImagePullSecrets {
		if injected && !slices.Contains(currentTemplate.ImagePullSecrets, secret) && !slices.Contains(next.ImagePullSecrets, secret) {
			next.ImagePullSecrets = append(next.ImagePullSecrets, secret)
		}
	}
}

func hasContainer(spec *corev1.PodSpec, name string) bool {
	return slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), func(c corev1.Container) bool { return c.Name == name })
}

// imagesPulledAlways returns the images with the pull policy Always in the next pod or in the current one.
//
// Suppose that the pod template specifies IfNotPresent, but an admission plugin such as AlwaysPullImages changes the
// policy to Always. Only the current pod shows that change. The plugin will make the same change to the next pod, and
// to the helper pod that tests the pull.
func imagesPulledAlways(next, current *corev1.PodSpec) (images []string) {
	for _, container := range slices.Concat(next.InitContainers, next.Containers) {
		currentPullsAlways := slices.ContainsFunc(current.Containers, func(running corev1.Container) bool {
			return running.Name == container.Name && running.ImagePullPolicy == corev1.PullAlways
		})
		if container.ImagePullPolicy == corev1.PullAlways || currentPullsAlways {
			images = append(images, container.Image)
		}
	}
	return images
}

// imagesPulledOnce returns the images of the next pod that the current pod lacks. If the credentials change, it returns
// all images, because a kubelet with the feature KubeletEnsureSecretPulledImages then pulls cached images again.
func imagesPulledOnce(next, current, currentTemplate, nextTemplate *corev1.PodSpec) []string {
	images := workload.Images(next)
	if currentTemplate.ServiceAccountName != nextTemplate.ServiceAccountName ||
		!slices.Equal(currentTemplate.ImagePullSecrets, nextTemplate.ImagePullSecrets) {
		return images
	}
	cached := workload.Images(current)
	return slices.DeleteFunc(images, func(image string) bool { return slices.Contains(cached, image) })
}

// isNewInRevision reports whether the next revision has introduced an image whose pull has failed. An image that is in
// neither pulledOnce nor pulledAlways was probably renamed by an admission webhook. It counts as new if the revision
// has any new image.
func (r requiredImages) isNewInRevision(image string) bool {
	return slices.Contains(r.pulledOnce, image) || len(r.pulledOnce) > 0 && !slices.Contains(r.pulledAlways, image)
}
