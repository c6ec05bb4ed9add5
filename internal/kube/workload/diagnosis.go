package workload

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Persistence classifies how long a problem lasts: whether a pod's startup problem can resolve without intervention.
type Persistence int

// The values of Persistence.
const (
	// ProblemUnknown means that Kubernetes reports no cause at the moment. An earlier diagnosis of the pod still
	// applies.
	ProblemUnknown Persistence = iota
	// ProblemTemporary is a problem that resolves by itself on a healthy cluster. Examples are a Kubernetes node or a
	// volume that is still being provisioned, a crash while a dependency starts, and a registry outage.
	ProblemTemporary
	// ProblemPermanent is a problem that needs a user's action. Examples are a missing image, command or Secret.
	ProblemPermanent
)

// Diagnosis describes why a pod does not run.
type Diagnosis struct {
	Text        string // one line with Kubernetes' own reason; empty if there is no sign of a problem
	Persistence Persistence
	// CrashingContainer is the container that keeps exiting, whose previous log has the details.
	CrashingContainer string
}

// StartupProblem returns in one line why a pod does not run, such as a failed image pull. It is empty if the status
// shows no problem.
func StartupProblem(pod *corev1.Pod) string { return Diagnose(pod).Text }

// Diagnose finds why a pod does not run, from its status. Volume mount failures appear only in events; see
// DiagnoseFromEvents.
func Diagnose(pod *corev1.Pod) Diagnosis {
	if pod == nil {
		return Diagnosis{}
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			// A user or an autoscaler may add nodes and volumes at any time.
			return Diagnosis{Text: fmt.Sprintf("pod %s cannot be scheduled: %s", pod.Name, c.Message), Persistence: ProblemTemporary}
		}
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if reason, message, persistence := diagnoseContainer(c); reason != "" {
			d := Diagnosis{Text: fmt.Sprintf("pod %s, container %s: %s: %s", pod.Name, c.Name, reason, message), Persistence: persistence}
			if reason == "CrashLoopBackOff" && persistence == ProblemTemporary { // a command that cannot start writes no log
				d.CrashingContainer = c.Name
			}
			return d
		}
	}
	return Diagnosis{}
}

// IsCrashLooping reports whether a container of the pod is in CrashLoopBackOff.
func IsCrashLooping(pod *corev1.Pod) bool {
	all := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	return slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
	})
}

// HasStartedContainer reports whether any container of a pod has ever started.
func HasStartedContainer(pod *corev1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), func(c corev1.ContainerStatus) bool {
		return c.State.Running != nil || c.State.Terminated != nil || c.LastTerminationState.Terminated != nil
	})
}

// startErrorReasons are the termination reasons of containerd and Docker for a command that cannot be started.
var startErrorReasons = []string{"StartError", "ContainerCannotRun"}

// diagnoseContainer returns why a container does not run. reason is empty if there is no problem. The reasons come from
// the kubelet (pkg/kubelet/images/types.go, pkg/kubelet/container and pkg/kubelet/kuberuntime) and from the CRI
// (k8s.io/cri-api/pkg/errors).
func diagnoseContainer(status corev1.ContainerStatus) (reason, message string, persistence Persistence) {
	if terminated := status.State.Terminated; terminated != nil && slices.Contains(startErrorReasons, terminated.Reason) {
		return terminated.Reason, strings.TrimSpace(terminated.Message), ProblemPermanent
	}
	waiting := status.State.Waiting
	if waiting == nil {
		return "", "", ProblemUnknown
	}
	message = waiting.Message
	if terminated := status.LastTerminationState.Terminated; terminated != nil && terminated.Message != "" {
		message = nodelog.CrashCause(terminated.Message)
	}
	switch waiting.Reason {
	case "", "ContainerCreating", "PodInitializing":
		return "", "", ProblemUnknown
	case "CrashLoopBackOff":
		message, persistence = diagnoseCrashLoop(status.LastTerminationState.Terminated, message)
		return waiting.Reason, message, persistence
	case "RegistryUnavailable", "ImageInspectError":
		return waiting.Reason, message, ProblemTemporary
	case "ImagePullBackOff":
		// The kubelet alternates between ErrImagePull and ImagePullBackOff. Before Kubernetes 1.32, only the message of
		// ErrImagePull has the cause.
		if bareBackOff.MatchString(waiting.Message) {
			return waiting.Reason, message, ProblemUnknown
		}
	}
	isFailure := strings.HasPrefix(waiting.Reason, "Err") ||
		strings.HasPrefix(waiting.Reason, "Invalid") ||
		strings.HasSuffix(waiting.Reason, "BackOff") ||
		strings.HasSuffix(waiting.Reason, "Error") ||
		strings.HasSuffix(waiting.Reason, "Failed")
	if !isFailure {
		return "", "", ProblemUnknown
	}
	if transientMessage.MatchString(message) {
		return waiting.Reason, message, ProblemTemporary
	}
	return waiting.Reason, message, ProblemPermanent
}

// diagnoseCrashLoop returns the cause of a container's CrashLoopBackOff, and whether it can resolve by itself.
func diagnoseCrashLoop(last *corev1.ContainerStateTerminated, message string) (string, Persistence) {
	switch {
	case last == nil:
	case slices.Contains(startErrorReasons, last.Reason):
		return message, ProblemPermanent
	case last.Reason == oomKilled:
		return oomKilled, ProblemTemporary
	}
	return message, ProblemTemporary
}

// bareBackOff matches an ImagePullBackOff message that does not include the cause.
var bareBackOff = regexp.MustCompile(`^Back-off pulling image "[^"]*"$`)

// transientMessage matches the registry and runtime errors that a retry may overcome: a slow, busy or unreachable
// network, registry or node.
var transientMessage = regexp.MustCompile(`(?i)time-?out|timed out|deadline exceeded|connection (refused|reset)|no route to host|network is unreachable|` +
	`temporar|unavailable|too ?many ?requests|\bEOF\b|QPS exceeded|is reserved for|server misbehaving|\b(429|50[0-4]) [A-Z]|no space left`)

// IsBeingCreated reports whether a pod is pending and none of its containers has started, as while the kubelet mounts
// its volumes and creates its sandbox.
func IsBeingCreated(pod *corev1.Pod) bool {
	all := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	return pod.Status.Phase == corev1.PodPending && !slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting == nil || c.State.Waiting.Reason != "ContainerCreating" && c.State.Waiting.Reason != "PodInitializing"
	})
}

// DiagnoseFromEvents returns why a pod for which IsBeingCreated is true does not start. The kubelet and the
// attach-detach controller report the cause only in events, so the result is empty without permission to list events.
func DiagnoseFromEvents(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) Diagnosis {
	warnings := fields.AndSelectors(
		fields.Set{"regarding.uid": string(pod.UID), "type": corev1.EventTypeWarning}.AsSelector(),
		fields.OneTermNotEqualSelector("reason", "FailedScheduling"), // obsolete once the pod has a node
		fields.OneTermNotEqualSelector("reason", chownEventReason),   // reports progress, not a failure
	)
	events, err := clients.ForPod(pod).Kube.EventsV1().Events(clients.Namespace).List(ctx,
		metav1.ListOptions{FieldSelector: warnings.String(), Limit: maxEvents})
	if err != nil || len(events.Items) == 0 {
		return Diagnosis{}
	}
	last := slices.MaxFunc(events.Items, func(a, b eventsv1.Event) int { return lastObserved(a).Compare(lastObserved(b)) })
	persistence := ProblemTemporary
	if missingVolumeSource.MatchString(last.Note) {
		persistence = ProblemPermanent
	}
	return Diagnosis{Text: fmt.Sprintf("pod %s has not started: %s: %s", pod.Name, last.Reason, last.Note), Persistence: persistence}
}

// maxEvents bounds how many events of one pod are read.
const maxEvents = 100

// lastObserved returns when an event last occurred. Older components set only the deprecated fields.
func lastObserved(e eventsv1.Event) time.Time {
	t := e.EventTime.Time
	if e.Series != nil && e.Series.LastObservedTime.After(t) {
		t = e.Series.LastObservedTime.Time
	}
	if e.DeprecatedLastTimestamp.After(t) {
		t = e.DeprecatedLastTimestamp.Time
	}
	return t
}

// missingVolumeSource matches the kubelet's message for a volume whose Secret, ConfigMap or key does not exist.
var missingVolumeSource = regexp.MustCompile(`(?i)(secret|configmap) "[^"]*" not found|references non-existent (secret|config) key`)
