// Package restorejob builds the Job that replaces the chain data on the volume of a stopped node
// which does not run rollcall-node.
//
// The Job mounts only the claim that holds the node's home directory, and no Secret or token. The
// package does not check that the node is stopped.
package restorejob

import (
	"cmp"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Command is the argument of the rollcall binary that the Job runs, followed by the home directory.
const Command = "restore-volume"

// Name returns the name of the Job for a request.
func Name(r nodeapi.Resync) string {
	return "resync-" + strings.ToLower(cmp.Or(string(r.Conclude), "data")) + "-" + r.ID
}

// Home returns the node's home directory: given, or else the one in its command or environment. It is
// never guessed, because a node whose real data stayed would seem to have been resynced.
func Home(set *appsv1.StatefulSet, given string) (string, error) {
	node := workload.TemplateNode(set)
	flagged, found := nodepod.HomeFlag(node, nodepod.CommandLine(node))
	home := cmp.Or(given, flagged)
	for _, e := range node.Env {
		if e.Name == "DAEMON_HOME" && !found { // cosmovisor
			home = cmp.Or(home, e.Value)
		}
	}
	if !path.IsAbs(home) || strings.Contains(home, "$") {
		return "", fault.New(fault.Config, "the home directory of the node in StatefulSet %s is unknown", set.Name).
			Hint("specify the absolute path of the directory that contains data/ with --home DIR")
	}
	home = path.Clean(home)
	_, _, err := claim(set, home)
	return home, err
}

// claim returns the innermost mount of the node container that holds the data directory, and its claim.
func claim(set *appsv1.StatefulSet, home string) (mount corev1.VolumeMount, name string, err error) {
	mount = nodepod.MountOf(workload.TemplateNode(set), home+"/data")
	for _, v := range set.Spec.Template.Spec.Volumes {
		if v.Name == mount.Name && v.PersistentVolumeClaim != nil {
			name = v.PersistentVolumeClaim.ClaimName
		}
	}
	for _, t := range set.Spec.VolumeClaimTemplates {
		if t.Name == mount.Name {
			name = t.Name + "-" + roster.PodName(set.Name, 0)
		}
	}
	if name == "" || !nodepod.Within(home, mount.MountPath) || mount.SubPathExpr != "" {
		return mount, "", fault.New(fault.Config, "no PersistentVolumeClaim of StatefulSet %s holds both %s and its data directory", set.Name, home).
			Hint("specify the node's home directory with --home DIR")
	}
	return mount, name, nil
}

// New returns the Job for a request. own is a pod of Rollcall, whose image the Job runs.
func New(set *appsv1.StatefulSet, own *corev1.Pod, home string, r nodeapi.Resync) (*batchv1.Job, error) {
	mount, claimName, err := claim(set, home)
	if err != nil {
		return nil, err
	}
	template, node := set.Spec.Template.Spec, workload.TemplateNode(set)
	if (template.SecurityContext == nil || template.SecurityContext.RunAsUser == nil) && (node.SecurityContext == nil || node.SecurityContext.RunAsUser == nil) {
		return nil, fault.New(fault.Config, "StatefulSet %s does not specify the user that must own the new files", set.Name).
			Hint("set securityContext.runAsUser in its pod template to the user of the node's image")
	}
	i := slices.IndexFunc(own.Spec.Containers, func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "ROLLCALL_POD" })
	})
	if i < 0 {
		return nil, fault.New(fault.Config, "pod %s has no container of Rollcall", own.Name)
	}
	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		SecurityContext: template.SecurityContext, NodeSelector: template.NodeSelector, Tolerations: template.Tolerations, ImagePullSecrets: own.Spec.ImagePullSecrets,
		Volumes: []corev1.Volume{{Name: mount.Name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimName}}}},
		Containers: []corev1.Container{{
			Name: "restore", Image: own.Spec.Containers[i].Image, Command: []string{"rollcall", Command, home},
			// Kubernetes expands $(NAME) in a value.
			Env:          []corev1.EnvVar{{Name: nodeapi.ResyncVariable, Value: strings.ReplaceAll(r.Encode(), "$", "$$")}},
			VolumeMounts: []corev1.VolumeMount{mount}, SecurityContext: node.SecurityContext, TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
			Resources: corev1.ResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("128Mi")},
				Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")},
			},
		}},
	}
	labels := map[string]string{"app.kubernetes.io/name": "rollcall", "app.kubernetes.io/part-of": "rollcall", "app.kubernetes.io/component": "resync"}
	noMesh := map[string]string{"sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled"} // a sidecar would outlive the Job
	return &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: Name(r), Labels: labels}, Spec: batchv1.JobSpec{
		BackoffLimit: new(int32(2)),
		// With a failure policy, a replacement pod starts only after its predecessor has ended.
		PodFailurePolicy: &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
			Action:      batchv1.PodFailurePolicyActionFailJob,
			OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{Operator: batchv1.PodFailurePolicyOnExitCodesOpIn, Values: []int32{int32(fault.Config), int32(fault.Refused)}},
		}}},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: noMesh}, Spec: pod},
	}}, nil
}
