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

// Outlook classifies whether a pod's startup problem can resolve without intervention.
type Outlook int

// The outlooks.
const (
	// Unclear means that Kubernetes reports no cause. An earlier diagnosis still applies.
	Unclear Outlook = iota
	// Passing problems resolve by themselves on a healthy cluster. Examples are a Kubernetes node or a volume that is
	// still being provisioned, a crash while a dependency starts, and a registry outage.
	Passing
	// Lasting problems need a user's action. Examples are a missing image, command or Secret.
	Lasting
)

// Diagnosis is why a pod doesn't run.
type Diagnosis struct {
	Text    string // one line with Kubernetes' own reason; empty when there is no sign of trouble
	Outlook Outlook
	// Crashing is the container that keeps exiting, whose previous log has the details.
	Crashing string
}

// Trouble returns in one line why a pod does not run, such as a failed image pull. It is empty if the status shows no
// problem.
func Trouble(p *corev1.Pod) string { return Diagnose(p).Text }

// Diagnose finds why a pod does not run, from its status. Volume mount failures appear only in events; see Preparing.
func Diagnose(p *corev1.Pod) Diagnosis {
	if p == nil {
		return Diagnosis{}
	}
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			// A user or an autoscaler may add nodes and volumes at any time.
			return Diagnosis{Text: fmt.Sprintf("pod %s cannot be scheduled: %s", p.Name, c.Message), Outlook: Passing}
		}
	}
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if reason, why, outlook := diagnoseContainer(c); reason != "" {
			d := Diagnosis{Text: fmt.Sprintf("pod %s, container %s: %s: %s", p.Name, c.Name, reason, why), Outlook: outlook}
			if reason == "CrashLoopBackOff" && outlook == Passing { // a command that cannot start writes no log
				d.Crashing = c.Name
			}
			return d
		}
	}
	return Diagnosis{}
}

// CrashLooping reports whether a container of the pod is in CrashLoopBackOff.
func CrashLooping(p *corev1.Pod) bool {
	all := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	return slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
	})
}

// unstartable are the termination reasons of containerd and Docker for a command that cannot be started.
var unstartable = []string{"StartError", "ContainerCannotRun"}

// diagnoseContainer returns why a container does not run. reason is empty if there is no problem. The reasons come from
// the kubelet (pkg/kubelet/images/types.go, pkg/kubelet/container and pkg/kubelet/kuberuntime) and from the CRI
// (k8s.io/cri-api/pkg/errors).
func diagnoseContainer(c corev1.ContainerStatus) (reason, why string, outlook Outlook) {
	if t := c.State.Terminated; t != nil && slices.Contains(unstartable, t.Reason) {
		return t.Reason, strings.TrimSpace(t.Message), Lasting
	}
	w := c.State.Waiting
	if w == nil {
		return "", "", Unclear
	}
	why = w.Message
	if t := c.LastTerminationState.Terminated; t != nil && t.Message != "" {
		why = nodelog.CrashCause(t.Message)
	}
	switch w.Reason {
	case "", "ContainerCreating", "PodInitializing":
		return "", "", Unclear
	case "CrashLoopBackOff":
		why, outlook = crashLoop(c.LastTerminationState.Terminated, why)
		return w.Reason, why, outlook
	case "RegistryUnavailable", "ImageInspectError":
		return w.Reason, why, Passing
	case "ImagePullBackOff":
		// Before Kubernetes 1.32, only ErrImagePull has the cause. The two reasons alternate.
		if bareBackOff.MatchString(w.Message) {
			return w.Reason, why, Unclear
		}
	}
	isFailure := strings.HasPrefix(w.Reason, "Err") ||
		strings.HasPrefix(w.Reason, "Invalid") ||
		strings.HasSuffix(w.Reason, "BackOff") ||
		strings.HasSuffix(w.Reason, "Error") ||
		strings.HasSuffix(w.Reason, "Failed")
	if !isFailure {
		return "", "", Unclear
	}
	if transientMessage.MatchString(why) {
		return w.Reason, why, Passing
	}
	return w.Reason, why, Lasting
}

// crashLoop returns the cause and the outlook of a container in CrashLoopBackOff.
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

var bareBackOff = regexp.MustCompile(`^Back-off pulling image "[^"]*"$`)

// transientMessage matches the registry and runtime errors that a retry may overcome: a slow, busy or unreachable
// network, registry or node.
var transientMessage = regexp.MustCompile(`(?i)time-?out|timed out|deadline exceeded|connection (refused|reset)|no route to host|network is unreachable|` +
	`temporar|unavailable|too ?many ?requests|unexpected EOF|is reserved for|server misbehaving|\b(429|50[0-4]) [A-Z]|no space left`)

// Creating reports whether a pod is pending and none of its containers has started, as while the kubelet mounts its
// volumes and creates its sandbox.
func Creating(p *corev1.Pod) bool {
	all := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	return p.Status.Phase == corev1.PodPending && !slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting == nil || c.State.Waiting.Reason != "ContainerCreating" && c.State.Waiting.Reason != "PodInitializing"
	})
}

// Preparing returns why a pod is stuck in Creating. The kubelet and the attach-detach controller report that only in
// events, so the result is empty without permission to list events.
func Preparing(ctx context.Context, c *kube.Clients, p *corev1.Pod) Diagnosis {
	warnings := fields.AndSelectors(
		fields.Set{"regarding.uid": string(p.UID), "type": corev1.EventTypeWarning}.AsSelector(),
		fields.OneTermNotEqualSelector("reason", "FailedScheduling"), // obsolete once the pod has a node
		fields.OneTermNotEqualSelector("reason", ownershipReason),    // reports progress, not a failure
	)
	l, err := c.Of(p).Kube.EventsV1().Events(c.Namespace).List(ctx, metav1.ListOptions{FieldSelector: warnings.String(), Limit: maxWarnings})
	if err != nil || len(l.Items) == 0 {
		return Diagnosis{}
	}
	last := slices.MaxFunc(l.Items, func(a, b eventsv1.Event) int { return lastObserved(a).Compare(lastObserved(b)) })
	outlook := Passing
	if missingVolumeSource.MatchString(last.Note) {
		outlook = Lasting
	}
	return Diagnosis{Text: fmt.Sprintf("pod %s has not started: %s: %s", p.Name, last.Reason, last.Note), Outlook: outlook}
}

// maxWarnings bounds how many events of one pod are read.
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
