// Package restorejob builds the Job for a resync, which replaces the chain data on the volume of a stopped chain node.
// It also decides whether a workload allows such a Job. A node that runs the wrapper rollcall-node needs no Job,
// because the wrapper replaces the data.
//
// The Job mounts only the volumes with the node's data and settings, and no Secret or ServiceAccount token. The package does not check
// that the node is stopped.
package restorejob

import (
	"cmp"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/helperpod"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// Command is the subcommand of the rollcall binary that the Job runs. Its argument is the chain node's home directory.
const Command = "restore-volume"

// The optional ConfigMaps with Rollcall's settings and with additional CA certificates. The image's SSL_CERT_DIR
// includes caDir.
const (
	settingsConfigMap = "rollcall-settings"
	caConfigMap       = "rollcall-ca"
	caDir             = "/etc/rollcall/ca"
)

// Name returns the name of the Job for a request. One resync can have several Jobs. The first installs the new data and
// moves the previous data aside; it is named resync-data-ID. A follow-up Job has a FinalAction, which either restores
// the previous data (resync-revert-ID) or deletes it (resync-discard-ID).
func Name(r nodeapi.ResyncRequest) string {
	return "resync-" + strings.ToLower(cmp.Or(string(r.FinalAction), "data")) + "-" + r.ID
}

// New returns the Job for a resync of the node in set. The Job runs the image of rollcallPod, a pod of Rollcall.
//
// Two values describe the resync:
//   - userRequest is what the user has asked for, after CompleteRequest has added the node's home directory, user ID and
//     Kubernetes node. It determines the Job's pod: what it mounts, where it runs, and as which user.
//   - jobInput is the instruction for the process in that pod, which reads it from an environment variable.
func New(set *appsv1.StatefulSet, rollcallPod *corev1.Pod, userRequest v1alpha1.ResyncRequest, jobInput nodeapi.ResyncRequest) (*batchv1.Job, error) {
	volumes, err := storageOf(set, userRequest.Home)
	if err != nil {
		return nil, err
	}
	security, err := securityContext(set, userRequest.RunAsUser)
	if err != nil {
		return nil, err
	}
	image, err := helperpod.RollcallImage(rollcallPod)
	if err != nil {
		return nil, err
	}
	jobInput.MountsDataDirOnly, jobInput.CheckOwner = volumes.dataOnly, userRequest.RunAsUser != nil
	volumes.add(corev1.VolumeMount{Name: caConfigMap, MountPath: caDir, ReadOnly: true}, corev1.VolumeSource{
		ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: caConfigMap}, Optional: new(true)},
	})
	pod := schedulingSpec(set.Spec.Template.Spec, userRequest.KubernetesNode)
	pod.RestartPolicy, pod.AutomountServiceAccountToken, pod.EnableServiceLinks = corev1.RestartPolicyNever, new(false), new(false)
	pod.SecurityContext, pod.ImagePullSecrets, pod.Volumes = set.Spec.Template.Spec.SecurityContext, rollcallPod.Spec.ImagePullSecrets, volumes.volumes
	pod.Containers = []corev1.Container{{
		Name: "restore", Image: image, Command: []string{"rollcall", Command, userRequest.Home},
		Env: environment(jobInput, userRequest.From != ""),
		EnvFrom: []corev1.EnvFromSource{
			{
				ConfigMapRef: &corev1.ConfigMapEnvSource{
					LocalObjectReference: corev1.LocalObjectReference{Name: settingsConfigMap}, Optional: new(true),
				},
			},
		},
		VolumeMounts: volumes.mounts, SecurityContext: security, TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		Resources: corev1.ResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("128Mi")},
			Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")},
		},
	}}
	labels := map[string]string{
		"app.kubernetes.io/name": "rollcall", "app.kubernetes.io/part-of": "rollcall", "app.kubernetes.io/component": "resync",
	}
	annotations := map[string]string{
		"sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled", // a sidecar would outlive the Job
		// While the chain node is stopped, an autoscaler would consider its Kubernetes node underused and remove it.
		"karpenter.sh/do-not-disrupt": "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
	}
	return &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: Name(jobInput), Labels: labels}, Spec: batchv1.JobSpec{
		BackoffLimit: new(int32(maxPods)),
		// The failure policy ends the Job at an error that a retry cannot fix. Having any failure policy also makes
		// Kubernetes start a replacement pod only after its predecessor has ended, so two pods never write the volume
		// at once.
		PodFailurePolicy: &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
			Action: batchv1.PodFailurePolicyActionFailJob,
			OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{
				Operator: batchv1.PodFailurePolicyOnExitCodesOpIn, Values: []int32{int32(fault.Config), int32(fault.Refused)},
			},
		}}},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: annotations}, Spec: pod},
	}}, nil
}

// environment returns the Job's environment variables: the request and the proxy settings. sourceIsPod is true if the
// data is downloaded from another pod, which needs no proxy.
func environment(request nodeapi.ResyncRequest, sourceIsPod bool) []corev1.EnvVar {
	env := []corev1.EnvVar{
		{Name: nodeapi.ResyncVariable, Value: strings.ReplaceAll(request.Encode(), "$", "$$")}, // Kubernetes expands $(NAME) in a value
		{Name: "ROLLCALL_NAMESPACE", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.namespace"}}},
	}
	if sourceIsPod {
		return append(env, corev1.EnvVar{Name: "NO_PROXY", Value: "*"})
	}
	// The proxy settings are in a Secret, because a proxy's URL may have a password. The Job needs no other entry of
	// that Secret.
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"} {
		env = append(env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: chain.CredentialSecret}, Key: name, Optional: new(true),
		}}})
	}
	return env
}
