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

// perPage bounds the memory of a list. Decoding a page takes about 50 KiB for each pod, most of it
// for specifications that are then discarded.
const perPage = 40

// pages reads a paginated list. list reads one page, and returns its continue token.
func pages(list func(metav1.ListOptions) (next string, err error)) error {
	o := metav1.ListOptions{Limit: perPage}
	for {
		next, err := list(o)
		if err != nil || next == "" {
			return err
		}
		o.Continue = next
	}
}

// eachPod calls visit for each pod that matches a selector, including terminating pods. To save memory, each spec is
// reduced by abridged, and pods may share their slice of containers.
func eachPod(ctx context.Context, c *kube.Clients, selector string, visit func(*corev1.Pod)) error {
	var previous []corev1.Container
	return pages(func(o metav1.ListOptions) (string, error) {
		o.LabelSelector = selector
		l, err := c.Kube.CoreV1().Pods(c.Namespace).List(ctx, o)
		if err != nil {
			return "", kube.Explain(err, "list", "pods", c.Namespace, "")
		}
		for _, p := range l.Items { // a copy, so that a kept pod does not keep its page in memory
			p.Spec, p.ManagedFields = abridged(&p), imageEdits(&p)
			if marked := p.Annotations[defaultContainerAnnotation]; marked != "" && marked != p.Spec.Containers[0].Name {
				p.Annotations = maps.Clone(p.Annotations)
				delete(p.Annotations, defaultContainerAnnotation) // only the managed fields showed that it is injected
			}
			if reflect.DeepEqual(p.Spec.Containers, previous) {
				p.Spec.Containers = previous
			}
			previous = p.Spec.Containers
			visit(&p)
		}
		return l.Continue, nil
	})
}

// podList calls visit for each pod of a list.
type podList func(visit func(*corev1.Pod)) error

// prefetch starts the list now. That saves a round trip, but keeps all abridged pods in memory.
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

// abridged returns the parts of a pod's spec that Rollcall needs: its Kubernetes node, grace period, pull secrets and
// containers. The chain node's container comes first. Other containers are kept only if their image or pull policy
// differs, and have only these fields and their name.
func abridged(p *corev1.Pod) corev1.PodSpec {
	node := NodeContainer(p)
	containers := []corev1.Container{{
		Name: node.Name, Image: node.Image, ImagePullPolicy: node.ImagePullPolicy,
		Command: node.Command, Env: slices.Concat(haltVariables(node), cosmovisorMark(node)), Lifecycle: node.Lifecycle,
	}}
	for _, c := range slices.Concat(p.Spec.Containers, p.Spec.InitContainers) {
		if c.Image != node.Image || c.ImagePullPolicy != node.ImagePullPolicy {
			containers = append(containers, corev1.Container{Name: c.Name, Image: c.Image, ImagePullPolicy: c.ImagePullPolicy})
		}
	}
	return corev1.PodSpec{
		NodeName: p.Spec.NodeName, TerminationGracePeriodSeconds: p.Spec.TerminationGracePeriodSeconds,
		ImagePullSecrets: p.Spec.ImagePullSecrets, Containers: containers,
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
