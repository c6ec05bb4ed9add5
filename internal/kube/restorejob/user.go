package restorejob

import (
	"cmp"
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

var specifyUser = remedy.Parameter("runAs", "specify the user ID of the node's process with --run-as UID")

// runAs returns the user that a spec sets for a container, or nil, and whether it forbids root.
func runAs(spec corev1.PodSpec, c corev1.Container) (user *int64, nonRoot bool) {
	pod, own := cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{}), cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
	return cmp.Or(own.RunAsUser, pod.RunAsUser), *cmp.Or(own.RunAsNonRoot, pod.RunAsNonRoot, new(false))
}

func templateUser(set *appsv1.StatefulSet) *int64 {
	user, _ := runAs(set.Spec.Template.Spec, workload.TemplateNode(set))
	return user
}

// runningUser returns the user that the container runtime reports for a node, or that admission has
// assigned, as on OpenShift; nil if there is neither.
func runningUser(ctx context.Context, c *kube.Clients, listed *corev1.Pod) (*int64, error) {
	if user := workload.NodeStatus(listed).User; user != nil && user.Linux != nil {
		return new(user.Linux.UID), nil
	}
	pod, err := c.Kube.CoreV1().Pods(c.Namespace).Get(ctx, listed.Name, metav1.GetOptions{}) // a listed pod's spec is abridged
	if err != nil {
		return nil, kube.Explain(err, "get", "pods", c.Namespace, listed.Name)
	}
	user, _ := runAs(pod.Spec, workload.NodeContainer(pod))
	return user, nil
}

// securityContext returns that of the node's container, with the user that must own the new files.
func securityContext(set *appsv1.StatefulSet, user *int64) (*corev1.SecurityContext, error) {
	node := workload.TemplateNode(set)
	switch specified, nonRoot := runAs(set.Spec.Template.Spec, node); {
	case user == nil && specified == nil:
		return nil, fault.New(fault.Config, "the user of the node in %s %w", title(set), ErrNeedsFlag).
			Hint("%s", specifyUser)
	case user == nil:
		return node.SecurityContext, nil
	case *user == 0 && nonRoot:
		return nil, fault.New(fault.Config, "the node in %s does not run as user 0, because it has runAsNonRoot", title(set)).
			Hint("%s", specifyUser)
	}
	security := cmp.Or(node.SecurityContext.DeepCopy(), &corev1.SecurityContext{})
	security.RunAsUser = user
	return security, nil
}
