package pullpod

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// NewImageTest returns a pod that pulls one image and tests it. If the chain node's command certainly comes from the
// image, and not from a volume, the pod runs that command with --help. The pod mounts neither the validator's keys nor
// its data.
func NewImageTest(validator *corev1.Pod, template *corev1.PodSpec, nodeContainer corev1.Container, image string) *corev1.Pod {
	pod := New(validator, template, []string{image})
	if c := &pod.Spec.Containers[0]; commandIsInImage(nodeContainer) {
		c.Command, c.Args, c.TerminationMessagePolicy = nodeContainer.Command[:1], []string{"--help"}, corev1.TerminationMessageFallbackToLogsOnError
		pod.Spec.SecurityContext.RunAsUser = new(nonRootUser(validator))
	}
	return pod
}

// nonRootUser returns the user of a validator's node, which admission has accepted, unless that is root or the image chooses it.
// Without a numeric user, the kubelet would not start an image that names its user, or that runs as root.
func nonRootUser(validator *corev1.Pod) int64 {
	ofContainer := ptr.Deref(workload.NodeContainer(validator).SecurityContext, corev1.SecurityContext{}).RunAsUser
	ofPod := ptr.Deref(validator.Spec.SecurityContext, corev1.PodSecurityContext{}).RunAsUser
	return cmp.Or(ptr.Deref(ofContainer, 0), ptr.Deref(ofPod, 0), 65532)
}

// commandIsInImage reports whether a container's command certainly comes from its image, and not from a volume.
func commandIsInImage(container corev1.Container) bool {
	if len(container.Command) == 0 || strings.Contains(container.Command[0], "$(") {
		return false
	}
	command := container.Command[0]
	mayProvideCommand := func(m corev1.VolumeMount) bool {
		if path.IsAbs(command) {
			return strings.HasPrefix(command+"/", path.Clean(m.MountPath)+"/")
		}
		return strings.Contains(m.MountPath, "bin") // the directory may be in the image's PATH
	}
	mayChangePath := len(container.EnvFrom) > 0 || slices.ContainsFunc(container.Env, func(e corev1.EnvVar) bool { return e.Name == "PATH" })
	inImagePath := !mayChangePath && !strings.Contains(command, "/")
	return !slices.ContainsFunc(container.VolumeMounts, mayProvideCommand) && (path.IsAbs(command) || inImagePath)
}

// ImageTestResult reports whether the pod of NewImageTest has shown that the image works. If passed is false, cause
// describes what is wrong with the image. An empty cause means that there is no result yet.
func ImageTestResult(pod *corev1.Pod) (passed bool, cause string) {
	pulled, problem := Progress(pod)
	if !pulled {
		return false, problem.Text
	}
	container, exit := pod.Spec.Containers[0], workload.LastExit(pod)
	// A pod without arguments only pulls the image, and does not run the chain node's command.
	if len(container.Args) == 0 {
		return true, ""
	}
	if waiting := pod.Status.ContainerStatuses[0].State.Waiting; exit == nil && waiting != nil {
		return false, "its test container was not started: " + cmp.Or(waiting.Message, waiting.Reason)
	}
	if exit == nil { // the command is running
		return true, ""
	}
	// Only these errors count against the image. Any other exit may be due to the test pod's missing volumes or
	// small limits.
	switch fileNotFound := strings.Contains(exit.Message, "not found") || strings.Contains(exit.Message, "no such file"); {
	case exit.Reason == "StartError" && fileNotFound && strings.Contains(exit.Message, "exec: "):
		return false, "it lacks the node's command " + container.Command[0]
	case strings.Contains(exit.Message, "exec format error"):
		return false, "it was built for another CPU architecture"
	case exit.Reason == "StartError":
		return false, "its test container was not started: " + exit.Message
	}
	return true, ""
}
