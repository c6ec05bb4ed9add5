package pullpod

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// NewTrial returns a pod that pulls one image and tests it. If the image must provide the node container's command, the
// pod runs that command with --help. Like every pull pod, it has neither the keys nor the data.
func NewTrial(validator *corev1.Pod, template *corev1.PodSpec, node corev1.Container, image string) *corev1.Pod {
	pod := New(validator, template, []string{image})
	if c := &pod.Spec.Containers[0]; commandIsInImage(node) {
		c.Command, c.Args, c.TerminationMessagePolicy = node.Command[:1], []string{"--help"}, corev1.TerminationMessageFallbackToLogsOnError
	}
	return pod
}

func commandIsInImage(c corev1.Container) bool {
	if len(c.Command) == 0 || strings.Contains(c.Command[0], "$(") {
		return false
	}
	command := c.Command[0]
	provides := func(m corev1.VolumeMount) bool {
		if path.IsAbs(command) {
			return strings.HasPrefix(command+"/", path.Clean(m.MountPath)+"/")
		}
		return strings.Contains(m.MountPath, "bin") // the directory may be in the image's PATH
	}
	mayChangePath := len(c.EnvFrom) > 0 || slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "PATH" })
	inImagePath := !mayChangePath && !strings.Contains(command, "/")
	return !slices.ContainsFunc(c.VolumeMounts, provides) && (path.IsAbs(command) || inImagePath)
}

// TrialResult reports whether the pod of NewTrial has shown that the image works. cause is empty unless there is
// evidence against the image.
func TrialResult(p *corev1.Pod) (passed bool, cause string) {
	pulled, trouble := Progress(p)
	if !pulled {
		return false, trouble.Text
	}
	c, exit := p.Spec.Containers[0], workload.LastExit(p)
	if len(c.Args) == 0 || exit == nil {
		return true, ""
	}
	// Any other exit may be due to the missing volumes, or to the small limits.
	switch missing := strings.Contains(exit.Message, "not found") || strings.Contains(exit.Message, "no such file"); {
	case exit.Reason == "StartError" && missing && strings.Contains(exit.Message, "exec: "):
		return false, "it lacks the node's command " + c.Command[0]
	case strings.Contains(exit.Message, "exec format error"):
		return false, "it was built for another CPU architecture"
	}
	return true, ""
}
