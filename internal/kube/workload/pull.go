package workload

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// pullFailures are the kubelet's reasons for a container that waits for its image (pkg/kubelet/images/types.go).
var pullFailures = []string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable"}

// WaitsForImage reports whether the kubelet has failed to get a container's image.
func WaitsForImage(c corev1.ContainerStatus) bool {
	return c.State.Waiting != nil && slices.Contains(pullFailures, c.State.Waiting.Reason)
}

// UnpullableImage returns the first image that the kubelet cannot get for a pod; empty if there is none, or no pod.
func UnpullableImage(pod *corev1.Pod) string {
	if pod == nil {
		return ""
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if WaitsForImage(c) {
			return c.Image
		}
	}
	return ""
}

// AlwaysPulledImages returns the distinct images for which the kubelet asks the registry at each start of a pod, sorted.
func AlwaysPulledImages(p *corev1.PodSpec) (images []string) {
	for _, c := range slices.Concat(p.InitContainers, p.Containers) {
		if c.ImagePullPolicy == corev1.PullAlways {
			images = append(images, c.Image)
		}
	}
	slices.Sort(images)
	return slices.Compact(images)
}

// Registry returns the host from which a container runtime pulls an image, unless it has a mirror.
func Registry(image string) string {
	host, _, hasPath := strings.Cut(image, "/")
	if hasPath && (strings.ContainsAny(host, ".:") || host == "localhost") {
		return host
	}
	return "docker.io"
}

// PullFailureAdvice is the advice for an image that a Kubernetes node cannot pull.
func PullFailureAdvice(image string) remedy.Advice {
	return remedy.New("%s, or %s",
		remedy.FixNode.WithText("make sure that registry %s responds, has the image and accepts the pull secret", Registry(image)),
		remedy.FixTemplate.WithText("fix the image or its pull secret in the pod template"))
}
