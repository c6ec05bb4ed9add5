package workload

import (
	"context"
	"slices"

	"github.com/distribution/reference"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Repository returns an image's name without its tag and digest.
func Repository(image string) string {
	if named, err := reference.ParseNormalizedNamed(image); err == nil {
		return reference.FamiliarName(named)
	}
	return image
}

// UnmanagedPods returns the names of the namespace's running pods that use the same image repository as a chain node,
// but that the ValidatorNetwork does not describe.
func UnmanagedPods(ctx context.Context, clients *kube.Clients, states *NodeStates) (names []string, _ error) {
	repositories, managed := map[string]bool{}, map[string]bool{}
	for _, p := range states.Pods() {
		repositories[Repository(NodeContainer(p).Image)], managed[p.Name] = true, true
	}
	for _, cluster := range states.Layout.Clusters() {
		err := EachPod(ctx, clients.ForCluster(cluster), "", func(p *corev1.Pod) {
			if repositories[Repository(NodeContainer(p).Image)] && !managed[p.Name] && isLongRunning(p) {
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

// isLongRunning reports whether a pod is running, and is not a short task. Such tasks are the pods of Jobs and
// Workflows, and the pods that pull or test an image before an upgrade, which are owned by a validator's pod.
func isLongRunning(pod *corev1.Pod) bool {
	isTaskOwner := func(o metav1.OwnerReference) bool { return o.Kind == "Job" || o.Kind == "Workflow" || o.Kind == "Pod" }
	return pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil && !slices.ContainsFunc(pod.OwnerReferences, isTaskOwner)
}
