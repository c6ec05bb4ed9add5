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

// Outlook says whether a pod's trouble may end without anybody's help.
type Outlook int

// The outlooks.
const (
	// Unclear: Kubernetes repeats that something failed and doesn't say why. What was
	// known before still holds.
	Unclear Outlook = iota
	// Passing troubles end by themselves on a healthy cluster: a machine or a volume
	// comes late, a program fails until what it needs is there, a registry is away.
	Passing
	// Lasting ones need somebody: an image, a command, or a Secret that isn't there.
	Lasting
)

// Diagnosis is why a pod doesn't run.
type Diagnosis struct {
	Text    string // one line with Kubernetes' own reason; empty when there is no sign of trouble
	Outlook Outlook
	// Crashing is the container that keeps exiting, whose previous log has the details.
	Crashing string
}

// Trouble tells in one line why a pod doesn't run, such as an image that can't be
// pulled; empty when there is no sign of it.
func Trouble(p *corev1.Pod) string { return Diagnose(p).Text }

// Diagnose reads a pod's trouble from what the scheduler and the kubelet say in its
// status. What keeps a volume from being mounted isn't there: see Preparing.
func Diagnose(p *corev1.Pod) Diagnosis {
	if p == nil {
		return Diagnosis{}
	}
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			// Nodes and volumes may come at any time, by hand or by an autoscaler.
			return Diagnosis{Text: fmt.Sprintf("pod %s cannot be scheduled: %s", p.Name, c.Message), Outlook: Passing}
		}
	}
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if reason, why, outlook := container(c); reason != "" {
			d := Diagnosis{Text: fmt.Sprintf("pod %s, container %s: %s: %s", p.Name, c.Name, reason, why), Outlook: outlook}
			if reason == "CrashLoopBackOff" && outlook == Passing { // a command that cannot start writes no log
				d.Crashing = c.Name
			}
			return d
		}
	}
	return Diagnosis{}
}

// CrashLooping reports whether a container of the pod exits again and again.
func CrashLooping(p *corev1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses), func(c corev1.ContainerStatus) bool {
		return c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
	})
}

// The reasons with which runtimes end a container whose command can't be started:
// containerd's and Docker's.
var unstartable = []string{"StartError", "ContainerCannotRun"}

// container returns a container's trouble; no reason when it has none. The reasons
// are those of the kubelet (pkg/kubelet/images/types.go, pkg/kubelet/container and
// pkg/kubelet/kuberuntime) and of the runtimes' interface (k8s.io/cri-api/pkg/errors).
func container(c corev1.ContainerStatus) (reason, why string, outlook Outlook) {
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
		// Before Kubernetes 1.32 the cause is in ErrImagePull only, which comes in between.
		if bareBackOff.MatchString(w.Message) {
			return w.Reason, why, Unclear
		}
	}
	if !strings.HasPrefix(w.Reason, "Err") && !strings.HasSuffix(w.Reason, "BackOff") && !strings.HasPrefix(w.Reason, "Invalid") &&
		!strings.HasSuffix(w.Reason, "Error") && !strings.HasSuffix(w.Reason, "Failed") {
		return "", "", Unclear
	}
	if passes.MatchString(why) {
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

// passes finds, in the words of registries and runtimes, what a later try may well
// do better: a network, a registry or a node that is slow, busy or away.
var passes = regexp.MustCompile(`(?i)time-?out|timed out|deadline exceeded|connection (refused|reset)|no route to host|network is unreachable|` +
	`temporar|unavailable|too ?many ?requests|unexpected EOF|is reserved for|server misbehaving|\b(429|50[0-4]) [A-Z]|no space left`)

// Creating reports whether a pod has a node and none of its containers has been
// started yet: its volumes are being attached and mounted, its sandbox is made.
func Creating(p *corev1.Pod) bool {
	all := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	return p.Status.Phase == corev1.PodPending && !slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting == nil || c.State.Waiting.Reason != "ContainerCreating" && c.State.Waiting.Reason != "PodInitializing"
	})
}

// Preparing tells what keeps a pod that is Creating: the kubelet and the attacher say
// that in events only. Without the right to list events nothing is told.
func Preparing(ctx context.Context, c *kube.Clients, p *corev1.Pod) Diagnosis {
	warnings := fields.AndSelectors(
		fields.Set{"regarding.uid": string(p.UID), "type": corev1.EventTypeWarning}.AsSelector(),
		fields.OneTermNotEqualSelector("reason", "FailedScheduling"), // that is over once it has a node
		fields.OneTermNotEqualSelector("reason", ownershipReason),    // that is progress
	)
	l, err := c.Of(p).Kube.EventsV1().Events(c.Namespace).List(ctx, metav1.ListOptions{FieldSelector: warnings.String(), Limit: maxWarnings})
	if err != nil || len(l.Items) == 0 {
		return Diagnosis{}
	}
	last := slices.MaxFunc(l.Items, func(a, b eventsv1.Event) int { return told(a).Compare(told(b)) })
	outlook := Passing
	if missing.MatchString(last.Note) {
		outlook = Lasting
	}
	return Diagnosis{Text: fmt.Sprintf("pod %s has not started: %s: %s", p.Name, last.Reason, last.Note), Outlook: outlook}
}

// maxWarnings bounds how many events of one pod are read.
const maxWarnings = 100

// told is when an event was last told. Old reporters set the deprecated fields only.
func told(e eventsv1.Event) time.Time {
	t := e.EventTime.Time
	if e.Series != nil && e.Series.LastObservedTime.After(t) {
		t = e.Series.LastObservedTime.Time
	}
	if e.DeprecatedLastTimestamp.After(t) {
		t = e.DeprecatedLastTimestamp.Time
	}
	return t
}

// missing finds the kubelet's words for a Secret or ConfigMap that a volume needs.
var missing = regexp.MustCompile(`(?i)(secret|configmap) "[^"]*" not found|references non-existent (secret|config) key`)
