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

// Persistence classifies whether a pod's startup problem can resolve without intervention.
type Outlook int

// The values of Persistence.
const (
	// ProblemUnknown means that Kubernetes reports no cause at the moment. An earlier diagnosis of the pod still
	// applies.
	Unclear Outlook = iota
	// ProblemTemporary is a problem that resolves by itself on a healthy cluster. Examples are a Kubernetes node or a
	// volume that is still being provisioned, a crash while a dependency starts, and a registry outage.
	Passing
	// ProblemPermanent is a problem that needs a user's action. Examples are a missing image, command or Secret.
	Lasting
)

// Diagnosis describes why a pod does not run.
type Diagnosis struct {
	Text    string // one line with Kubernetes' own reason; empty if there is no sign of a problem
	Outlook Outlook
	// CrashingContainer is the container that keeps exiting, whose previous log has the details.
	Crashing string
}

// StartupProblem returns in one line why a pod does not run, such as a failed image pull. It is empty if the status
// shows no problem.
func Trouble(pod *corev1.Pod) string { return Diagnose(pod).Text }

// Diagnose finds why a pod does not run, from its status. Volume mount failures appear only in events; see
// DiagnoseFromEvents.
func Diagnose(pod *corev1.Pod) Diagnosis {
	if pod == nil {
		return Diagnosis{}
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			// A user or an autoscaler may add nodes and volumes at any time.
			return Diagnosis{Text: fmt.Sprintf("pod %s cannot be scheduled: %s", pod.Name, c.Message), Outlook: Passing}
		}
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if reason, message, persistence := diagnoseContainer(c); reason != "" {
			d := Diagnosis{Text: fmt.Sprintf("pod %s, container %s: %s: %s", pod.Name, c.Name, reason, message), Outlook: persistence}
			if reason == "CrashLoopBackOff" && persistence == Passing { // a command that cannot start writes no log
				d.Crashing = c.Name
			}
			return d
		}
	}
	return Diagnosis{}
}

// IsCrashLooping reports whether a container of the pod is in CrashLoopBackOff.
func CrashLooping(pod *corev1.Pod) bool {
	all := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	return slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
	})
}

// startErrorReasons are the termination reasons of containerd and Docker for a command that cannot be started.
var unstartable = []string{"StartError", "ContainerCannotRun"}

// diagnoseContainer returns why a container does not run. reason is empty if there is no problem. The reasons come from
// the kubelet (pkg/kubelet/images/types.go, pkg/kubelet/container and pkg/kubelet/kuberuntime) and from the CRI
// (k8s.io/cri-api/pkg/errors).
func diagnoseContainer(status corev1.ContainerStatus) (reason, message string, persistence Outlook) {
	if terminated := status.State.Terminated; terminated != nil && slices.Contains(unstartable, terminated.Reason) {
		return terminated.Reason, strings.TrimSpace(terminated.Message), Lasting
	}
	waiting := status.State.Waiting
	if waiting == nil {
		return "", "", Unclear
	}
	message = waiting.Message
	if terminated := status.LastTerminationState.Terminated; terminated != nil && terminated.Message != "" {
		message = nodelog.CrashCause(terminated.Message)
	}
	switch waiting.Reason {
	case "", "ContainerCreating", "PodInitializing":
		return "", "", Unclear
	case "CrashLoopBackOff":
		message, persistence = crashLoop(status.LastTerminationState.Terminated, message)
		return waiting.Reason, message, persistence
	case "RegistryUnavailable", "ImageInspectError":
		return waiting.Reason, message, Passing
	case "ImagePullBackOff":
		// Before Kubernetes 1.32, only ErrImagePull has the cause. The two reasons alternate.
		if bareBackOff.MatchString(waiting.Message) {
			return waiting.Reason, message, Unclear
		}
	}
	isFailure := strings.HasPrefix(waiting.Reason, "Err") ||
		strings.HasPrefix(waiting.Reason, "Invalid") ||
		strings.HasSuffix(waiting.Reason, "BackOff") ||
		strings.HasSuffix(waiting.Reason, "Error") ||
		strings.HasSuffix(waiting.Reason, "Failed")
	if !isFailure {
		return "", "", Unclear
	}
	if transientMessage.MatchString(message) {
		return waiting.Reason, message, Passing
	}
	return waiting.Reason, message, Lasting
}

// diagnoseCrashLoop returns the cause of a container's CrashLoopBackOff, and whether it can resolve by itself.
func crashLoop(last *corev1.ContainerStateTerminated, message string) (string, Outlook) {
	switch {
	case last == nil:
	case slices.Contains(unstartable, last.Reason):
		return message, Lasting
	case last.Reason == oomKilled:
		return oomKilled, Passing
	}
	return message, Passing
}

// bareBackOff matches an ImagePullBackOff message that does not include the cause.
var bareBackOff = regexp.MustCompile(`^Back-off pulling image "[^"]*"$`)

// transientMessage matches the registry and runtime errors that a retry may overcome: a slow, busy or unreachable
// network, registry or node.
var transientMessage = regexp.MustCompile(`(?i)time-?out|timed out|deadline exceeded|connection (refused|reset)|no route to host|network is unreachable|` +
	`temporar|unavailable|too ?many ?requests|unexpected EOF|is reserved for|server misbehaving|\b(429|50[0-4]) [A-Z]|no space left`)

// IsBeingCreated reports whether a pod is pending and none of its containers has started, as while the kubelet mounts
// its volumes and creates its sandbox.
func Creating(pod *corev1.Pod) bool {
	all := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	return pod.Status.Phase == corev1.PodPending && !slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting == nil || c.State.Waiting.Reason != "ContainerCreating" && c.State.Waiting.Reason != "PodInitializing"
	})
}

// DiagnoseFromEvents returns why a pod is stuck while IsBeingCreated is true. The kubelet and the attach-detach
// controller report the cause only in events, so the result is empty without permission to list events.
func Preparing(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) Diagnosis {
	warnings := fields.AndSelectors(
		fields.Set{"regarding.uid": string(pod.UID), "type": corev1.EventTypeWarning}.AsSelector(),
		fields.OneTermNotEqualSelector("reason", "FailedScheduling"), // obsolete once the pod has a node
		fields.OneTermNotEqualSelector("reason", ownershipReason),    // reports progress, not a failure
	)
	events, err := clients.Of(pod).Kube.EventsV1().Events(clients.Namespace).List(ctx,
		metav1.ListOptions{FieldSelector: warnings.String(), Limit: maxWarnings})
	if err != nil || len(events.Items) == 0 {
		return Diagnosis{}
	}
	last := slices.MaxFunc(events.Items, func(a, b eventsv1.Event) int { return lastObserved(a).Compare(lastObserved(b)) })
	persistence := Passing
	if missingVolumeSource.MatchString(last.Note) {
		persistence = Lasting
	}
	return Diagnosis{Text: fmt.Sprintf("pod %s has not started: %s: %s", pod.Name, last.Reason, last.Note), Outlook: persistence}
}

// maxEvents bounds how many events of one pod are read.
const maxWarnings = 100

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
