package workload

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Repository returns an image's name without its tag and digest.
func Repository(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if colon := strings.LastIndexByte(image, ':'); colon > strings.LastIndexByte(image, '/') {
		return image[:colon]
	}
	return image
}

// UnmanagedPods returns the names of the namespace's running pods that have a node's image, in any version, and that
// the network does not describe.
func UnmanagedPods(ctx context.Context, c *kube.Clients, u *Units) (names []string, _ error) {
	repositories, managed := map[string]bool{}, map[string]bool{}
	for _, p := range u.Pods() {
		repositories[Repository(NodeContainer(p).Image)], managed[p.Name] = true, true
	}
	for _, cluster := range u.Order.Clusters() {
		err := eachPod(ctx, c.In(cluster), "", func(p *corev1.Pod) {
			if repositories[Repository(NodeContainer(p).Image)] && !managed[p.Name] && keepsRunning(p) {
				names = append(names, p.Name)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(names)
	return names, nil
}

// keepsRunning is false for a pod that only does a task with an image, such as its pull or its trial before an upgrade.
func keepsRunning(p *corev1.Pod) bool {
	task := func(o metav1.OwnerReference) bool { return o.Kind == "Job" || o.Kind == "Workflow" || o.Kind == "Pod" }
	return p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil && !slices.ContainsFunc(p.OwnerReferences, task)
}
