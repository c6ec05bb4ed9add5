package workload

import (
	"bytes"
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/guardswitch"
)

const (
	defaultContainerAnnotation = "kubectl.kubernetes.io/default-container"
	// rpcPort and p2pPort are CometBFT's defaults.
	rpcPort, p2pPort = 26657, 26656
)

// nodeContainer returns the container that runs the chain node. That is kubectl's default container if
// defaultContainerAnnotation names one, or else a container with a CometBFT port, or else the first container. The
// first container is only the last resort, because a sidecar that is added by a strategic merge patch ends up first in
// the list.
func nodeContainer(annotations map[string]string, all []corev1.Container) corev1.Container {
	if len(all) == 0 {
		return corev1.Container{}
	}
	// Tests can disable the search below. A sidecar in first position is then mistaken for the chain node.
	if guardswitch.DisabledByTest("node-container") {
		return all[0]
	}
	listens := func(port int32) func(corev1.Container) bool {
		return func(container corev1.Container) bool {
			return slices.ContainsFunc(container.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == port })
		}
	}
	isDefault := func(container corev1.Container) bool {
		return container.Name == annotations[defaultContainerAnnotation]
	}
	for _, matches := range []func(corev1.Container) bool{isDefault, listens(p2pPort), listens(rpcPort)} {
		if i := slices.IndexFunc(all, matches); i >= 0 {
			return all[i]
		}
	}
	return all[0]
}

// NodeContainer returns the container of a pod that runs the chain node; the zero value for nil.
func NodeContainer(pod *corev1.Pod) corev1.Container {
	if pod == nil {
		return corev1.Container{}
	}
	marked := nodeContainer(pod.Annotations, pod.Spec.Containers)
	if pod.Annotations[defaultContainerAnnotation] == "" || !defaultIsInjected(pod) {
		return marked
	}
	// An admission webhook has added the annotation, so it may name the wrong container. Prefer a container with a
	// CometBFT port. If there is none, use the marked container rather than the first: Istio marks the template's first
	// container, and may put its own proxy before that container.
	return nodeContainer(nil, append([]corev1.Container{marked}, pod.Spec.Containers...))
}

// defaultIsInjected reports whether a pod's default-container annotation was added by an admission webhook. That is the
// case if the managedFields entry of the pod's creator does not list the annotation. The creator's entry is the one
// that lists the immutable field restartPolicy.
func defaultIsInjected(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
		owns := func(field string) bool { return bytes.Contains(e.FieldsV1.GetRawBytes(), []byte(`"f:`+field+`"`)) }
		return e.FieldsV1 != nil && owns("restartPolicy") && !owns(defaultContainerAnnotation)
	})
}

// NodeContainerStatus returns the status of the container that runs the chain node; the zero value if it has none.
func NodeContainerStatus(pod *corev1.Pod) corev1.ContainerStatus {
	if pod != nil {
		name := NodeContainer(pod).Name
		for _, c := range pod.Status.ContainerStatuses {
			if c.Name == name {
				return c
			}
		}
	}
	return corev1.ContainerStatus{}
}

// ImageID returns the image that a pod's node runs: NAME@DIGEST, or a local ID for an imported image.
// It is empty until the container has started.
func ImageID(pod *corev1.Pod) string {
	return strings.TrimPrefix(NodeContainerStatus(pod).ImageID, "docker-pullable://")
}

// WithImage returns a copy of a pod in which image replaces the chain node's image, in every container that uses it. An
// empty image changes nothing.
func WithImage(p *corev1.Pod, image string) *corev1.Pod {
	pod, previous := p.DeepCopy(), NodeContainer(p).Image
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			if image != "" && containers[i].Image == previous {
				containers[i].Image = image
			}
		}
	}
	return pod
}

// Digest returns an image ID without its name, which depends on the registry mirror.
func Digest(imageID string) string { return imageID[strings.LastIndexByte(imageID, '@')+1:] }

// DigestsDiffer reports whether two image IDs are known to identify different images. It is false if one is a local ID
// and the other a registry's digest, because those hash different documents and cannot be compared.
func DigestsDiffer(a, b string) bool {
	return a != "" && b != "" && strings.Contains(a, "@") == strings.Contains(b, "@") && Digest(a) != Digest(b)
}

func templateNodeContainer(set *appsv1.StatefulSet) corev1.Container {
	return nodeContainer(set.Spec.Template.Annotations, set.Spec.Template.Spec.Containers)
}

// TemplateImage implements Workloads.
func (w commonWorkloads) TemplateImage(ctx context.Context, ordinal int) (string, error) {
	s, err := StatefulSetOf(ctx, w.client, w.layout, ordinal)
	if err != nil {
		return "", err
	}
	return templateNodeContainer(s).Image, nil
}
