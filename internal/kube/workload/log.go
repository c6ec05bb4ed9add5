package workload

import (
	"cmp"
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// LastExit returns how a pod's node container ended last; nil if it has never ended.
func LastExit(pod *corev1.Pod) *corev1.ContainerStateTerminated {
	status := NodeContainerStatus(pod)
	return cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
}

// Limits for reading a container's log.
const (
	logBytes  int64 = 256 << 10
	tailLines int64 = 200
	// The long limits are for a log in which the important line is followed by much output, such as a dump of all
	// goroutines or repeated peer errors.
	longLogBytes  int64 = 2 << 20
	longTailLines int64 = 5000
)

// LogHead returns the beginning of the node container's log.
func LogHead(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) (string, error) {
	return readLog(ctx, clients, pod, nil)
}

// LogTail returns the end of the node container's log. For a container in CrashLoopBackOff the kubelet serves the log
// of its previous instance.
func LogTail(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) (string, error) {
	return readLog(ctx, clients, pod, new(tailLines))
}

// ErrNoLogs is the error for a service account without the permission to get pods/log.
var ErrNoLogs = errors.New("no permission to get pods/log")

func readLog(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, tail *int64) (string, error) {
	return containerLog(ctx, clients, pod, corev1.PodLogOptions{Container: NodeContainer(pod).Name, TailLines: tail, LimitBytes: new(logBytes)})
}

func containerLog(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, o corev1.PodLogOptions) (string, error) {
	raw, err := clients.ForPod(pod).Kube.CoreV1().Pods(clients.Namespace).GetLogs(pod.Name, &o).DoRaw(ctx)
	if apierrors.IsForbidden(err) {
		return "", ErrNoLogs
	}
	return string(raw), kube.WrapAPIError(err, "get", "pods/log", clients.Namespace, pod.Name)
}
