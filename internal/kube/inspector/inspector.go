// Package inspector finds out whether the deletion of a pod would erase the data or the signing state of its chain node.
//
// An inspection is an ephemeral container in that pod. It runs Rollcall's image, and mounts the node's volumes read-only.
// Unlike a second pod, it also works with a ReadWriteOncePod claim, sees an emptyDir, and makes the kubelet neither relabel
// nor chown a volume. The result stays in the pod's status, where every later check reads it.
package inspector

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Command is the subcommand of the rollcall binary that an inspection runs. Its arguments are a Request as JSON, and the
// directories to search.
const Command = "inspect-volumes"

// mountRoot is the directory below which an inspection mounts each volume by its name.
const mountRoot = "/volumes/"

// Kind is the question that an inspection answers. Its value starts the name of the container.
type Kind string

// The kinds.
const (
	// Persistent verifies that the persistent volumes have the current data. It is for a running node, whose container
	// could hold the data instead.
	Persistent Kind = "rollcall-volumes"
	// Scratch verifies that the volumes that end with the pod have no data. It is for a crashing node, whose container
	// keeps nothing from one start to the next.
	Scratch Kind = "rollcall-scratch"
)

// Request is the input of an inspection.
type Request struct {
	Kind Kind `json:"kind"`
	// WrittenSince is a time after which the node has written to its block store. It tells that store from a copy.
	WrittenSince time.Time `json:"writtenSince,omitzero"`
	// SignedHeight is a height that the signing state has reached; nil if the node needs no signing state.
	SignedHeight *int64 `json:"signedHeight,omitempty"`
}

// Result is the termination message of an inspection.
type Result struct {
	// Problem is empty if the deletion of the pod loses nothing.
	Problem string `json:"problem,omitempty"`
	// Owner is the user ID of a file that the inspection had no permission to read, if that may explain the problem.
	Owner *int64 `json:"owner,omitempty"`
}

// History summarizes the finished inspections of one kind in a pod.
type History struct {
	// Result is that of an inspection that has passed, or else of the last inspection.
	Result
	count   int
	endedAt time.Time
}

// HistoryOf reads the results from a pod's status.
func HistoryOf(pod *corev1.Pod, kind Kind) (history History) {
	for _, status := range pod.Status.EphemeralContainerStatuses {
		exit := status.State.Terminated
		if exit == nil || !kind.names(status.Name) {
			continue
		}
		history.count++
		var result Result
		if exit.ExitCode != 0 || json.Unmarshal([]byte(exit.Message), &result) != nil {
			result.Problem = fmt.Sprintf("container %s has no result, and ended with code %d (%s)", status.Name, exit.ExitCode, exit.Reason)
		}
		// The kubelet sorts the statuses by name, not by time.
		if result.Problem == "" {
			return History{count: 1}
		} else if !exit.FinishedAt.Time.Before(history.endedAt) {
			history.Result, history.endedAt = result, exit.FinishedAt.Time
		}
	}
	return history
}

func (k Kind) names(container string) bool { return strings.HasPrefix(container, string(k)+"-") }

// Passed reports whether an inspection has shown that the deletion of the pod loses nothing.
func (h History) Passed() bool { return h.count > 0 && h.Problem == "" }

// IsDue reports whether another inspection should start. A container cannot be removed from a pod, so the pause after a
// failure doubles each time.
func (h History) IsDue(now time.Time) bool {
	if h.count == 0 || h.count == 1 && h.Owner != nil {
		return true
	}
	const maxDoublings = 20
	return !h.Passed() && now.Sub(h.endedAt) >= time.Minute<<min(h.count-1, maxDoublings)
}

// Pending reports whether a pod has an unfinished inspection with this image. problem is why its container cannot start, if
// the kubelet reports a cause. The pod must have its whole spec.
func Pending(pod *corev1.Pod, kind Kind, image string) (pending bool, problem string) {
	for _, container := range pod.Spec.EphemeralContainers {
		var state corev1.ContainerState
		for _, status := range pod.Status.EphemeralContainerStatuses {
			if status.Name == container.Name {
				state = status.State
			}
		}
		// Admission may have prefixed the image with a mirror.
		if !kind.names(container.Name) || state.Terminated != nil || path.Base(container.Image) != path.Base(image) {
			continue
		}
		if waiting := state.Waiting; waiting != nil && waiting.Message != "" {
			problem = fmt.Sprintf("container %s does not start: %s: %s", container.Name, waiting.Reason, waiting.Message)
		}
		return true, problem
	}
	return false, ""
}

// Container returns the next inspection of a pod, which must have its whole spec. mounts are those of the chain node's
// container that the request concerns. The container meets the restricted Pod Security Standard unless the node runs as root.
func Container(pod *corev1.Pod, image string, request Request, mounts []corev1.VolumeMount) corev1.EphemeralContainer {
	node := workload.NodeContainer(pod)
	encoded, _ := json.Marshal(request) // cannot fail for these types
	container := corev1.EphemeralContainerCommon{
		Name: fmt.Sprintf("%s-%d", request.Kind, len(pod.Spec.EphemeralContainers)), Image: image, ImagePullPolicy: corev1.PullIfNotPresent,
		Command: []string{"rollcall", Command, string(encoded)}, SecurityContext: securityContext(pod, HistoryOf(pod, request.Kind).Owner),
	}
	// An ephemeral container cannot mount a subPath, so it mounts the whole volume, and searches only that directory. The kubelet
	// expands the variables in an argument as it does in a subPathExpr.
	for _, mount := range mounts {
		whole := corev1.VolumeMount{Name: mount.Name, MountPath: mountRoot + mount.Name, ReadOnly: true}
		if !slices.ContainsFunc(container.VolumeMounts, func(other corev1.VolumeMount) bool { return other.Name == mount.Name }) {
			container.VolumeMounts = append(container.VolumeMounts, whole)
		}
		container.Args = append(container.Args, path.Join(whole.MountPath, mount.SubPath, mount.SubPathExpr))
	}
	for _, variable := range node.Env {
		if strings.Contains(strings.Join(container.Args, " "), "$("+variable.Name+")") {
			container.Env = append(container.Env, variable)
		}
	}
	return corev1.EphemeralContainer{EphemeralContainerCommon: container}
}

// securityContext runs an inspection as the chain node's user, because CometBFT lets no other user read its files. If the pod
// does not show that user, the first inspection reports the files' owner.
func securityContext(pod *corev1.Pod, owner *int64) *corev1.SecurityContext {
	ofPod := cmp.Or(pod.Spec.SecurityContext, &corev1.PodSecurityContext{})
	ofNode := cmp.Or(workload.NodeContainer(pod).SecurityContext, &corev1.SecurityContext{})
	user := cmp.Or(owner, ofNode.RunAsUser, ofPod.RunAsUser)
	if running := workload.NodeContainerStatus(pod).User; user == nil && running != nil && running.Linux != nil {
		user = &running.Linux.UID
	}
	return &corev1.SecurityContext{
		RunAsUser: user, RunAsGroup: ofNode.RunAsGroup, RunAsNonRoot: new(user == nil || *user != 0), SELinuxOptions: ofNode.SELinuxOptions,
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
}
