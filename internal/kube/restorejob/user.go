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

// This file determines the user ID of the Job. The Job must run as the same user as the chain node, so that the node
// can open the restored files.

var specifyUserAdvice = remedy.SetParameterTask("runAs", "specify the user ID of the node's process with --run-as UID")

// configuredUser returns a container's effective runAsUser, which may be nil, and its effective runAsNonRoot.
func configuredUser(spec corev1.PodSpec, container corev1.Container) (user *int64, nonRoot bool) {
	podContext := cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{})
	containerContext := cmp.Or(container.SecurityContext, &corev1.SecurityContext{})
	return cmp.Or(containerContext.RunAsUser, podContext.RunAsUser), *cmp.Or(containerContext.RunAsNonRoot, podContext.RunAsNonRoot, new(false))
}

func templateUser(set *appsv1.StatefulSet) *int64 {
	user, _ := configuredUser(set.Spec.Template.Spec, workload.TemplateNodeContainer(set))
	return user
}

// runningUser returns the user ID of a running chain node. It is taken from the container's status, or else from the
// pod's spec, where admission may have assigned it, as on OpenShift. It is nil if neither has a user ID.
func runningUser(ctx context.Context, clients *kube.Clients, listed *corev1.Pod) (*int64, error) {
	if user := workload.NodeContainerStatus(listed).User; user != nil && user.Linux != nil {
		return new(user.Linux.UID), nil
	}
	// Package workload drops the security context from the pods that it lists, so read the whole pod.
	pod, err := clients.Kube.CoreV1().Pods(clients.Namespace).Get(ctx, listed.Name, metav1.GetOptions{})
	if err != nil {
		return nil, kube.WrapAPIError(err, "get", "pods", clients.Namespace, listed.Name)
	}
	user, _ := configuredUser(pod.Spec, workload.NodeContainer(pod))
	return user, nil
}

// securityContext returns the Job's security context, which is a copy of the chain node container's. A non-nil user
// replaces runAsUser.
func securityContext(set *appsv1.StatefulSet, user *int64) (*corev1.SecurityContext, error) {
	node := workload.TemplateNodeContainer(set)
	switch specified, nonRoot := configuredUser(set.Spec.Template.Spec, node); {
	case user == nil && specified == nil:
		return nil, fault.New(fault.Config, "the user of the node in %s %w", workloadDisplayName(set), ErrNeedsFlag).
			WithAdvice("%s", specifyUserAdvice)
	case user == nil:
		return node.SecurityContext, nil
	case *user == 0 && nonRoot:
		return nil, fault.New(fault.Config, "the node in %s does not run as user 0, because it has runAsNonRoot", workloadDisplayName(set)).
			WithAdvice("%s", specifyUserAdvice)
	}
	security := cmp.Or(node.SecurityContext.DeepCopy(), &corev1.SecurityContext{})
	security.RunAsUser = user
	return security, nil
}
