package workload

import (
	"context"
	"maps"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// perPage is the page size of list requests, which bounds their memory. Decoding a page takes about 50 KiB for each
// pod, most of it for specifications that are then discarded.
const perPage = 40

// forEachPage reads a paginated list. list reads one page, and returns its continue token.
func forEachPage(list func(metav1.ListOptions) (next string, err error)) error {
	o := metav1.ListOptions{Limit: perPage}
	for {
		next, err := list(o)
		if err != nil || next == "" {
			return err
		}
		o.Continue = next
	}
}

// EachPod calls visit for each pod that matches a selector, including terminating pods. To save memory, each spec is
// reduced by trimPodSpec, and pods with equal containers share that slice.
func EachPod(ctx context.Context, clients *kube.Clients, selector string, visit func(*corev1.Pod)) error {
	var previous corev1.PodSpec
	return forEachPage(func(options metav1.ListOptions) (string, error) {
		options.LabelSelector = selector
		page, err := clients.Kube.CoreV1().Pods(clients.Namespace).List(ctx, options)
		if err != nil {
			return "", kube.WrapAPIError(err, "list", "pods", clients.Namespace, "")
		}
		for _, p := range page.Items { // p is a copy, so a caller that keeps the pod does not keep the whole page in memory
			p.Spec = trimPodSpec(&p)
			// managedFields is large too. Keep only the entries which show that a client has changed an image of the
			// existing pod, as kubectl set image does.
			p.ManagedFields = imageEdits(&p)
			// Suppose that a webhook has injected a default-container annotation that names a sidecar. trimPodSpec has
			// still found the chain node's container and put it first, because NodeContainer saw in managedFields that the
			// annotation was injected. That entry of managedFields has now been dropped. A later call of NodeContainer
			// would trust the annotation, and return the sidecar. So the annotation is removed.
			if defaultContainer := p.Annotations[defaultContainerAnnotation]; defaultContainer != "" &&
				defaultContainer != p.Spec.Containers[0].Name {
				p.Annotations = maps.Clone(p.Annotations)
				delete(p.Annotations, defaultContainerAnnotation)
			}
			if reflect.DeepEqual(p.Spec.Containers, previous.Containers) {
				p.Spec.Containers = previous.Containers
			}
			previous = p.Spec
			visit(&p)
		}
		return page.Continue, nil
	})
}

// podList calls visit for each pod of a list.
type podList func(visit func(*corev1.Pod)) error

// prefetch starts listing the pods in the background, and returns a podList that replays the result. That saves a round
// trip, but keeps all pods in memory.
func (list podList) prefetch() podList {
	var pods []*corev1.Pod
	done := make(chan error, 1)
	go func() { done <- list(func(p *corev1.Pod) { pods = append(pods, p) }) }()
	return func(visit func(*corev1.Pod)) error {
		err := <-done
		for _, p := range pods {
			visit(p)
		}
		return err
	}
}

// trimPodSpec returns the parts of a pod's spec that Rollcall needs: its Kubernetes node, subdomain, grace period, pull secrets and
// containers. The chain node's container comes first. Another container is kept only if its image or pull policy
// differs from the chain node's, and only with its name, image and pull policy. The only volumes are its claims,
// and one for each of NodeConfigMaps.
func trimPodSpec(pod *corev1.Pod) corev1.PodSpec {
	node := NodeContainer(pod)
	containers := []corev1.Container{{
		Name: node.Name, Image: node.Image, ImagePullPolicy: node.ImagePullPolicy,
		Command: node.Command, Env: slices.Concat(haltVariables(node), cosmovisorEvidence(node)), Lifecycle: node.Lifecycle,
	}}
	for _, c := range slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers) {
		if c.Image != node.Image || c.ImagePullPolicy != node.ImagePullPolicy {
			containers = append(containers, corev1.Container{Name: c.Name, Image: c.Image, ImagePullPolicy: c.ImagePullPolicy})
		}
	}
	var volumes []corev1.Volume
	for _, name := range NodeConfigMaps(pod) {
		source := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: name}}
		volumes = append(volumes, corev1.Volume{VolumeSource: corev1.VolumeSource{ConfigMap: source}})
	}
	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			volumes = append(volumes, volume)
		}
	}
	return corev1.PodSpec{
		NodeName: pod.Spec.NodeName, Subdomain: pod.Spec.Subdomain, TerminationGracePeriodSeconds: pod.Spec.TerminationGracePeriodSeconds,
		ImagePullSecrets: pod.Spec.ImagePullSecrets, Containers: containers, Volumes: volumes,
	}
}

// Images returns the distinct images of all containers of a pod, sorted.
func Images(p *corev1.PodSpec) (images []string) {
	for _, c := range slices.Concat(p.InitContainers, p.Containers) {
		images = append(images, c.Image)
	}
	slices.Sort(images)
	return slices.Compact(images)
}
