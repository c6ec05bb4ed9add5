package workload

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// exit is the last termination of a container.
type exit struct {
	*corev1.ContainerStateTerminated
	container string
	previous  bool // it is in the container's lastState
	down      bool // the container has not started again
}

// exitOf returns how a container ended last; nil if it has only completed or stopped with its pod.
func exitOf(p *corev1.Pod, c corev1.ContainerStatus, initContainer bool) *exit {
	if t := c.State.Terminated; t != nil && p.DeletionTimestamp == nil && (!initContainer || t.ExitCode != 0) {
		return &exit{ContainerStateTerminated: t, container: c.Name, down: true}
	}
	if t := c.LastTerminationState.Terminated; t != nil {
		return &exit{
			ContainerStateTerminated: t, container: c.Name, previous: true, down: c.State.Running == nil && c.State.Terminated == nil,
		}
	}
	return nil
}

// relevantExit returns the exit that explains a pod best; nil if there is none. A container that is still
// down comes first, in the order of init containers, the chain node and the others. Otherwise the latest
// exit counts.
func relevantExit(p *corev1.Pod) *exit {
	if p == nil {
		return nil
	}
	var inits, node, others []*exit
	for _, c := range p.Status.InitContainerStatuses {
		inits = append(inits, exitOf(p, c, true))
	}
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == NodeContainer(p).Name {
			node = append(node, exitOf(p, c, false))
		} else {
			others = append(others, exitOf(p, c, false))
		}
	}
	var latest *exit
	for _, e := range slices.Concat(inits, node, others) {
		switch {
		case e == nil:
		case e.down:
			return e
		case latest == nil || e.FinishedAt.After(latest.FinishedAt.Time):
			latest = e
		}
	}
	return latest
}

// ExitedSince reports whether a container of the pod has exited after a time, or has not started again
// since an earlier exit. The completion of an init container is no exit.
func ExitedSince(p *corev1.Pod, since time.Time) bool {
	e := relevantExit(p)
	return e != nil && (e.down || e.FinishedAt.After(since))
}

// RestartCount is the sum of the restarts of a pod's containers.
func RestartCount(p *corev1.Pod) (n int32) {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		n += c.RestartCount
	}
	return n
}
