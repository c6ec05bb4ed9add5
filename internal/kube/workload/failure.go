package workload

import (
	"cmp"
	"context"
	"errors"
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
	"github.com/rollcall-dev/rollcall/internal/redact"
)

// This file explains in one line why a container has exited or cannot work. It combines the pod's status, its events
// and the container's log.

// FailureKind classifies the failure of a container.
type FailureKind string

// The kinds of failures.
const (
	// FailureExit is an exit for which no more specific kind applies.
	FailureExit FailureKind = "Exited"
	// FailureMemory means that the container was killed for lack of memory.
	FailureMemory FailureKind = "OOMKilled"
	// FailureProbe means that the kubelet has killed the container after a failed liveness or startup probe.
	FailureProbe FailureKind = "ProbeFailed"
	// FailureDisk means that the container's output reports a full disk.
	FailureDisk FailureKind = "DiskFull"
	// FailureCreate means that the API server has refused to create the pod or its PersistentVolumeClaim.
	FailureCreate FailureKind = "FailedCreate"
)

// Failure is why a container has exited or cannot work. The zero value means that no cause is known.
type Failure struct {
	Kind           FailureKind
	Pod, Container string
	// Text is one line of limited length, with secrets redacted. It begins with "container NAME", or with
	// "FailedCreate".
	Text string
	// incomplete is true if the log did not show the cause yet, so that reading it again may help.
	incomplete bool
}

// String is Text with the name of the pod.
func (f Failure) String() string {
	if f.Text == "" {
		return ""
	}
	return "pod " + f.Pod + ", " + f.Text
}

// containerOutputPattern matches the messages of Failure and StartupProblem that quote a container's output. The
// submatch is the text before that output.
var containerOutputPattern = regexp.MustCompile(`(container \S+ (?:exited -?\d+|has a full disk|was killed after|CrashLoopBackOff)[^:\n]*: ).*`)

// RedactContainerOutput removes the output of containers from messages, up to the end of each line.
func RedactContainerOutput(text string) string {
	return containerOutputPattern.ReplaceAllString(text, "${1}"+redact.Placeholder)
}

// explainTimeout bounds the requests for one pod, so that an unreachable kubelet does not delay a rollback.
const explainTimeout = 3 * time.Second

const oomKilled = "OOMKilled"

// ExplainExit returns in one line why the most relevant container of a pod has exited or restarted; empty if none has.
// The pod may be nil, and needs no complete spec. A call makes up to four requests, so a caller that polls should use
// an Explainer.
func ExplainExit(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) string {
	if f := ExitFailure(ctx, clients, pod); f.Text != "" || pod == nil {
		return f.Text
	}
	for _, s := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
		if s.RestartCount > 0 { // the kubelet has removed the previous container
			return "container " + s.Name + " has restarted"
		}
	}
	return ""
}

// ExitFailure explains the most relevant exit in a pod's status. It omits what cannot be read.
func ExitFailure(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) Failure {
	lastExit := relevantExit(pod)
	if lastExit == nil {
		return Failure{}
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	failure := Failure{Kind: FailureExit, Pod: pod.Name, Container: lastExit.container, Text: "container " + lastExit.container}
	if lastExit.Reason == oomKilled {
		failure.Kind, failure.Text = FailureMemory, failure.Text+" was OOMKilled"+describeMemoryLimit(ctx, clients, pod, lastExit.container)
		return failure
	}
	probeText := describeProbeKill(ctx, clients, pod, lastExit)
	output, err := exitOutput(ctx, clients, pod, lastExit)
	cause := nodelog.CrashCause(output)
	exitText := fmt.Sprintf("%s exited %d", failure.Text, lastExit.ExitCode)
	switch line, path := nodelog.FindFullDiskError(output); {
	// A full disk also makes probes fail, so it takes precedence over a failed probe. It does not take precedence over
	// a more specific cause in the log, such as a missing upgrade.
	// The kinds of package nodelog are ordered, and those above StateSyncFailure count as more specific.
	case line != "" && nodelog.Parse(cause).Kind <= nodelog.StateSyncFailure:
		failure.Kind, failure.Text = FailureDisk, exitText+" with a full disk"+describeVolumeAt(ctx, clients, pod, lastExit.container, path)+": "+line
	case probeText != "":
		failure.Kind, failure.Text = FailureProbe, failure.Text+" "+probeText
	case cause != "":
		failure.Text = exitText + ": " + cause
	case errors.Is(err, ErrNoLogs):
		failure.Text = fmt.Sprintf("%s (%v)", exitText, err)
	default:
		failure.Text, failure.incomplete = exitText, true
	}
	return failure
}

// RunningFailure searches the log of a running chain node for a full disk. With a full disk, CometBFT stops its
// consensus routine but does not exit. The log line may be old, so call this only for a node that is known not to work.
func RunningFailure(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) Failure {
	if !isNodeContainerRunning(pod) {
		return Failure{}
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	name := NodeContainer(pod).Name
	log, _ := containerLog(ctx, clients, pod, corev1.PodLogOptions{Container: name, TailLines: new(longTailLines), LimitBytes: new(longLogBytes)})
	line, path := nodelog.FindFullDiskError(log)
	if line == "" {
		return Failure{}
	}
	return Failure{
		Kind: FailureDisk, Pod: pod.Name, Container: name,
		Text: "container " + name + " has a full disk" + describeVolumeAt(ctx, clients, pod, name, path) + ": " + line,
	}
}

func isNodeContainerRunning(pod *corev1.Pod) bool {
	return pod != nil && !IsKubernetesNodeLost(pod) && slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
		return s.Name == NodeContainer(pod).Name && s.State.Running != nil
	})
}

// The kubelet truncates a termination message that it takes from the log to 2048 bytes or 80 lines. A message that
// reaches these slightly lower limits is assumed to be truncated.
const (
	truncatedMessageBytes = 2000
	truncatedMessageLines = 79
)

// exitOutput returns a container's termination message, or the end of its log if the message is empty or truncated. If
// the log cannot be read, it returns the message together with that error.
func exitOutput(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, lastExit *containerExit) (string, error) {
	if lastExit.Message != "" && len(lastExit.Message) < truncatedMessageBytes && strings.Count(lastExit.Message, "\n") < truncatedMessageLines {
		return lastExit.Message, nil
	}
	options := corev1.PodLogOptions{Container: lastExit.container, Previous: lastExit.fromLastState,
		TailLines: new(tailLines), LimitBytes: new(longLogBytes)}
	log, err := containerLog(ctx, clients, pod, options)
	// The kubelet reports a removed container in the body of a successful response.
	if err != nil || log == "" || strings.HasPrefix(log, "unable to retrieve container logs") {
		return lastExit.Message, err
	}
	if nodelog.HasOnlyStackTraces(log) {
		options.TailLines = new(longTailLines)
		if longer, err := containerLog(ctx, clients, pod, options); err == nil {
			log = longer
		}
	}
	return nodelog.LinesAfterMigration(log), nil
}

// killedByProbe matches the kubelet's event Killing (pkg/kubelet/kuberuntime).
var killedByProbe = regexp.MustCompile(`failed (liveness|startup) probe`)

// stopCodes are the exit codes after a graceful stop, SIGKILL and SIGTERM.
var stopCodes = []int32{0, 137, 143}

// describeProbeKill describes the probe that has ended a container; empty if the pod's events show none.
func describeProbeKill(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, lastExit *containerExit) string {
	selector := fields.OneTermEqualSelector("regarding.uid", string(pod.UID)).String()
	list, err := clients.ForPod(pod).Kube.EventsV1().Events(clients.Namespace).List(ctx, metav1.ListOptions{FieldSelector: selector, Limit: maxEvents})
	if err != nil {
		return ""
	}
	events := slices.DeleteFunc(list.Items, func(event eventsv1.Event) bool {
		return !strings.HasSuffix(event.Regarding.FieldPath, "{"+lastExit.container+"}")
	})
	slices.SortStableFunc(events, func(a, b eventsv1.Event) int { return lastObserved(b).Compare(lastObserved(a)) })
	i := slices.IndexFunc(events, func(event eventsv1.Event) bool {
		return event.Reason == "Killing" && killedByProbe.MatchString(event.Note)
	})
	if i < 0 {
		return ""
	}
	probe := killedByProbe.FindStringSubmatch(events[i].Note)[1]
	text := "was killed after a failed " + probe + " probe"
	// An event from before the container's start is about an earlier instance of the container.
	if !lastObserved(events[i]).After(lastExit.StartedAt.Time) {
		// The kubelet drops most events of a pod after the first 25, so a long crash loop has only old events. Report
		// the old event only if the latest exit code also suggests a stop by the kubelet.
		if !slices.Contains(stopCodes, lastExit.ExitCode) {
			return ""
		}
		text = fmt.Sprintf("exited %d, and an earlier instance %s", lastExit.ExitCode, text)
	}
	for _, event := range events {
		before, output, found := strings.Cut(event.Note, " probe failed: ")
		if found && strings.HasSuffix(strings.ToLower(before), probe) {
			return strings.TrimSuffix(text+": "+redact.Line(output), ": ")
		}
	}
	return text
}

// readContainerSpec reads a container's specification and the pod's volumes; nil if the pod cannot be read.
func readContainerSpec(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, name string) (*corev1.Container, []corev1.Volume) {
	full, err := clients.ForPod(pod).Kube.CoreV1().Pods(clients.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	if err != nil || full.UID != pod.UID {
		return nil, nil
	}
	for _, spec := range slices.Concat(full.Spec.InitContainers, full.Spec.Containers) {
		if spec.Name == name {
			return &spec, full.Spec.Volumes
		}
	}
	return nil, nil
}

// describeMemoryLimit returns a container's memory limit in parentheses; empty if it is unknown.
func describeMemoryLimit(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, name string) string {
	spec, _ := readContainerSpec(ctx, clients, pod, name)
	switch {
	case spec == nil:
		return ""
	case spec.Resources.Limits.Memory().IsZero():
		return " (the container has no memory limit)"
	}
	return fmt.Sprintf(" (memory limit %s)", spec.Resources.Limits.Memory())
}

// describeVolumeAt returns, in parentheses, the volume that holds a container's file; empty if it is unknown.
func describeVolumeAt(ctx context.Context, clients *kube.Clients, pod *corev1.Pod, name, path string) string {
	spec, volumes := readContainerSpec(ctx, clients, pod, name)
	if spec == nil || path == "" {
		return ""
	}
	mounts := slices.DeleteFunc(spec.VolumeMounts, func(m corev1.VolumeMount) bool {
		return !strings.HasPrefix(path+"/", strings.TrimSuffix(m.MountPath, "/")+"/")
	})
	if len(mounts) == 0 {
		return " (the path is outside its volumes)"
	}
	inner := slices.MaxFunc(mounts, func(a, b corev1.VolumeMount) int { return cmp.Compare(len(a.MountPath), len(b.MountPath)) })
	for _, v := range volumes {
		if v.Name == inner.Name && v.PersistentVolumeClaim != nil {
			return fmt.Sprintf(" (volume %s, claim %s)", v.Name, v.PersistentVolumeClaim.ClaimName)
		}
	}
	return fmt.Sprintf(" (volume %s)", inner.Name)
}
