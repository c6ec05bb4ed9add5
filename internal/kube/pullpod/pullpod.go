// Package pullpod builds the pod that makes a validator's Kubernetes node pull images, and reads the
// result from its status.
//
// Except with NewTrial, the pod's command does not exist, so it needs no shell and runs nothing from the images. It has
// no volume and no token, and meets the restricted Pod Security Standard.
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

// Name returns the name of the pod that pulls for a validator's pod.
func Name(validatorPod string) string { return validatorPod + "-pull" }

// NameFor is Name for a pod. A Role cannot name the pods of a Deployment, so these use the Deployment's name.
func NameFor(validator *corev1.Pod) string {
	return Name(cmp.Or(workload.DeploymentOf(validator), validator.Name))
}

// New returns the pod that pulls some images of a template on the node of a validator's pod. That pod
// owns it, so it does not outlast the restart even if the run is killed.
func New(validator *corev1.Pod, template *corev1.PodSpec, images []string) *corev1.Pod {
	small := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("16Mi")}
	spec := corev1.PodSpec{
		NodeName: validator.Spec.NodeName, Tolerations: template.Tolerations, RuntimeClassName: template.RuntimeClassName,
		ImagePullSecrets: template.ImagePullSecrets, ServiceAccountName: template.ServiceAccountName, // the account may have pull secrets, too
		RestartPolicy: corev1.RestartPolicyNever, TerminationGracePeriodSeconds: new(int64(0)),
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		// The kubelet checks the user only after the pull, so an image for root needs no user ID.
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
	}
	for n, image := range images {
		c := corev1.Container{
			Name: fmt.Sprint("pull-", n), Image: image, ImagePullPolicy: policyOf(template, image), Command: []string{"/rollcall-pull-only"},
			Resources: corev1.ResourceRequirements{Requests: small, Limits: small},
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}
		spec.Containers = append(spec.Containers, c)
	}
	return &corev1.Pod{Spec: spec, ObjectMeta: metav1.ObjectMeta{
		Name: NameFor(validator),
		Labels: map[string]string{
			"app.kubernetes.io/name": "rollcall", "app.kubernetes.io/part-of": "rollcall", "app.kubernetes.io/component": "pull",
		},
		Annotations:     map[string]string{"sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: validator.Name, UID: validator.UID}},
	}}
}

// policyOf returns the pull policy of an image in a template. Always prevails if its containers differ.
func policyOf(template *corev1.PodSpec, image string) (policy corev1.PullPolicy) {
	for _, c := range slices.Concat(template.InitContainers, template.Containers) {
		if c.Image == image && (policy == "" || c.ImagePullPolicy == corev1.PullAlways) {
			policy = c.ImagePullPolicy
		}
	}
	return policy
}

// afterPull are the kubelet's reasons for a container that failed after its image was pulled.
var afterPull = []string{"CreateContainerConfigError", "CreateContainerError", "RunContainerError"}

// Progress reports whether the node has all images, and otherwise the error of a pull, if there is one.
func Progress(p *corev1.Pod) (pulled bool, trouble workload.Diagnosis) {
	pending := &corev1.Pod{ObjectMeta: p.ObjectMeta}
	for _, c := range p.Status.ContainerStatuses {
		if w := c.State.Waiting; w != nil && !slices.Contains(afterPull, w.Reason) {
			pending.Status.ContainerStatuses = append(pending.Status.ContainerStatuses, c)
		}
	}
	return len(p.Status.ContainerStatuses) > 0 && len(pending.Status.ContainerStatuses) == 0, workload.Diagnose(pending)
}
