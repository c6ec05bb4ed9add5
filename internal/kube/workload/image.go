package workload

import (
	"bytes"
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/control"
)

const (
	defaultContainerAnnotation = "kubectl.kubernetes.io/default-container"
	// rpcPort and p2pPort are CometBFT's defaults.
	rpcPort, p2pPort = 26657, 26656
)

// nodeContainer returns the container that runs the chain node: kubectl's default container, else one with a CometBFT
// port, else the first. The position is the last resort, because a strategic merge patch puts a new sidecar first.
func nodeContainer(annotations map[string]string, all []corev1.Container) corev1.Container {
	if len(all) == 0 {
		return corev1.Container{}
	}
	if control.Disabled("node-container") {
		return all[0]
	}
	listens := func(port int32) func(corev1.Container) bool {
		return func(c corev1.Container) bool {
			return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == port })
		}
	}
	isDefault := func(c corev1.Container) bool { return c.Name == annotations[defaultContainerAnnotation] }
	for _, matches := range []func(corev1.Container) bool{isDefault, listens(p2pPort), listens(rpcPort)} {
		if i := slices.IndexFunc(all, matches); i >= 0 {
			return all[i]
		}
	}
	return all[0]
}

// NodeContainer returns the container of a pod that runs the chain node; the zero value for nil.
func NodeContainer(p *corev1.Pod) corev1.Container {
	if p == nil {
		return corev1.Container{}
	}
	marked := nodeContainer(p.Annotations, p.Spec.Containers)
	if p.Annotations[defaultContainerAnnotation] == "" || !defaultIsInjected(p) {
		return marked
	}
	// Istio marks the template's first container, and may put its proxy before it.
	return nodeContainer(nil, append([]corev1.Container{marked}, p.Spec.Containers...))
}

// defaultIsInjected reports whether a pod's default container is not from its template. The pod's creator,
// which owns the immutable restart policy, does not own what admission adds.
func defaultIsInjected(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
		owns := func(field string) bool { return bytes.Contains(e.FieldsV1.GetRawBytes(), []byte(`"f:`+field+`"`)) }
		return e.FieldsV1 != nil && owns("restartPolicy") && !owns(defaultContainerAnnotation)
	})
}

// NodeStatus returns the status of the container that runs the chain node; the zero value if it has none.
func NodeStatus(p *corev1.Pod) corev1.ContainerStatus {
	if p != nil {
		name := NodeContainer(p).Name
		for _, c := range p.Status.ContainerStatuses {
			if c.Name == name {
				return c
			}
		}
	}
	return corev1.ContainerStatus{}
}

// ImageID returns the image that a pod's node runs: NAME@DIGEST, or a local ID for an imported image.
// It is empty until the container has started.
func ImageID(p *corev1.Pod) string {
	return strings.TrimPrefix(NodeStatus(p).ImageID, "docker-pullable://")
}

// WithImage returns a copy of a pod in which an image replaces that of the chain node, in every container.
// An empty image changes nothing.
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

// OtherDigest reports whether two image IDs are known to differ. A local ID and a registry's digest
// are hashes of different documents.
func OtherDigest(a, b string) bool {
	return a != "" && b != "" && strings.Contains(a, "@") == strings.Contains(b, "@") && Digest(a) != Digest(b)
}

func templateNode(s *appsv1.StatefulSet) corev1.Container {
	return nodeContainer(s.Spec.Template.Annotations, s.Spec.Template.Spec.Containers)
}

// Image implements Workloads.
func (w sets) Image(ctx context.Context, ordinal int) (string, error) {
	s, err := StatefulSetOf(ctx, w.client, w.order, ordinal)
	if err != nil {
		return "", err
	}
	return templateNode(s).Image, nil
}
