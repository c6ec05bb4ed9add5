package workload

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// containerExit is the last termination of a container.
type containerExit struct {
	*corev1.ContainerStateTerminated
	container     string
	fromLastState bool // the termination comes from the container's lastState, and not from its state
	stillDown     bool // the container has not started again
}

// exitOf returns the last termination of a container; nil if there is none. The successful completion of an init
// container does not count, and neither does a stop because the pod is being deleted.
func exitOf(pod *corev1.Pod, status corev1.ContainerStatus, isInitContainer bool) *containerExit {
	if terminated := status.State.Terminated; terminated != nil && pod.DeletionTimestamp == nil && (!isInitContainer || terminated.ExitCode != 0) {
		return &containerExit{ContainerStateTerminated: terminated, container: status.Name, stillDown: true}
	}
	if terminated := status.LastTerminationState.Terminated; terminated != nil {
		return &containerExit{
			ContainerStateTerminated: terminated, container: status.Name, fromLastState: true,
			stillDown: status.State.Running == nil && status.State.Terminated == nil,
		}
	}
	return nil
}

// relevantExit returns the container exit that best explains a pod's failure; nil if there is none. It prefers a
// container that is still down, searching the init containers, then the chain node's container, then the others. If all
// have started again, it returns the latest exit.
func relevantExit(pod *corev1.Pod) *containerExit {
	if pod == nil {
		return nil
	}
	var initExits, nodeExits, otherExits []*containerExit
	for _, c := range pod.Status.InitContainerStatuses {
		initExits = append(initExits, exitOf(pod, c, true /* isInitContainer */))
	}
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == NodeContainer(pod).Name {
			nodeExits = append(nodeExits, exitOf(pod, c, false /* isInitContainer */))
		} else {
			otherExits = append(otherExits, exitOf(pod, c, false /* isInitContainer */))
		}
	}
	var latest *containerExit
	for _, e := range slices.Concat(initExits, nodeExits, otherExits) {
		switch {
		case e == nil:
		case e.stillDown:
			return e
		case latest == nil || e.FinishedAt.After(latest.FinishedAt.Time):
			latest = e
		}
	}
	return latest
}

// ExitedSince reports whether a container of the pod has exited after the given time, or has not started again since an
// earlier exit. The successful completion of an init container does not count.
func ExitedSince(pod *corev1.Pod, since time.Time) bool {
	e := relevantExit(pod)
	return e != nil && (e.stillDown || e.FinishedAt.After(since))
}

// RestartCount is the sum of the restarts of a pod's containers.
func RestartCount(pod *corev1.Pod) (n int32) {
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		n += c.RestartCount
	}
	return n
}
