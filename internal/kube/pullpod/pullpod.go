// Package pullpod builds a pod that makes a validator's Kubernetes node pull images before the validator restarts, and
// reads the result from that pod's status.
//
// The pod's command deliberately does not exist, so the pod needs no shell and runs nothing from the images. The
// exception is the pod of NewImageTest, which may run a real command. The pod has no volume and no token, and meets the
// restricted Pod Security Standard.
package pullpod

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Name returns the name of the pull pod for the validator pod with the given name.
func Name(validatorPod string) string { return validatorPod + "-pull" }

// NameForPod returns the name of the pull pod for a validator's pod. An RBAC Role must list that name in advance, and
// the pods of a Deployment have random names. For such a pod, the Deployment's name is used instead.
func NameForPod(validator *corev1.Pod) string {
	return Name(cmp.Or(workload.DeploymentOf(validator), validator.Name))
}

// New returns a pod that pulls some images of a pod template on the Kubernetes node of a validator's pod. The
// validator's pod owns the new pod, so Kubernetes deletes the new pod at the validator's restart, even if Rollcall is
// killed first.
func New(validator *corev1.Pod, template *corev1.PodSpec, images []string) *corev1.Pod {
	minimalResources := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("16Mi")}
	spec := corev1.PodSpec{
		NodeName: validator.Spec.NodeName, Tolerations: template.Tolerations, RuntimeClassName: template.RuntimeClassName,
		ImagePullSecrets: template.ImagePullSecrets, ServiceAccountName: template.ServiceAccountName, // the account may have pull secrets, too
		RestartPolicy: corev1.RestartPolicyNever, TerminationGracePeriodSeconds: new(int64(0)),
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		// The kubelet checks runAsNonRoot only after the pull. The pod therefore needs no runAsUser: an image that runs
		// as root fails that check, but has been pulled by then.
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
	}
	for n, image := range images {
		container := corev1.Container{
			Name: fmt.Sprint("pull-", n), Image: image, ImagePullPolicy: pullPolicyOf(template, image), Command: []string{"/rollcall-pull-only"},
			Resources: corev1.ResourceRequirements{Requests: minimalResources, Limits: minimalResources},
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}
		spec.Containers = append(spec.Containers, container)
	}
	return &corev1.Pod{Spec: spec, ObjectMeta: metav1.ObjectMeta{
		Name: NameForPod(validator),
		Labels: map[string]string{
			"app.kubernetes.io/name": "rollcall", "app.kubernetes.io/part-of": "rollcall", "app.kubernetes.io/component": "pull",
		},
		Annotations:     map[string]string{"sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: validator.Name, UID: validator.UID}},
	}}
}

// pullPolicyOf returns the pull policy of an image in a template. If several containers use the image, and any of them
// has the policy Always, the result is Always.
func pullPolicyOf(template *corev1.PodSpec, image string) (policy corev1.PullPolicy) {
	for _, c := range slices.Concat(template.InitContainers, template.Containers) {
		if c.Image == image && (policy == "" || c.ImagePullPolicy == corev1.PullAlways) {
			policy = c.ImagePullPolicy
		}
	}
	return policy
}

// reasonsAfterPull are the kubelet's reasons for a container that failed after its image was pulled.
var reasonsAfterPull = []string{"CreateContainerConfigError", "CreateContainerError", "RunContainerError"}

// Progress reports whether a pull pod's Kubernetes node has all images. If not, problem describes a failed pull, if
// any.
func Progress(pod *corev1.Pod) (pulled bool, problem workload.Diagnosis) {
	// pending has only the statuses of the containers that still wait for their images.
	pending := &corev1.Pod{ObjectMeta: pod.ObjectMeta}
	for _, c := range pod.Status.ContainerStatuses {
		if waiting := c.State.Waiting; waiting != nil && !slices.Contains(reasonsAfterPull, waiting.Reason) {
			pending.Status.ContainerStatuses = append(pending.Status.ContainerStatuses, c)
		}
	}
	return len(pod.Status.ContainerStatuses) > 0 && len(pending.Status.ContainerStatuses) == 0, workload.Diagnose(pending)
}
