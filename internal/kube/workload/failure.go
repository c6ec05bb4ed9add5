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

// FailureKind classifies the failure of a container.
type FailureKind string

// The kinds of failures.
const (
	FailureExit   FailureKind = "Exited"
	FailureMemory FailureKind = "OOMKilled"
	FailureProbe  FailureKind = "ProbeFailed"
	FailureDisk   FailureKind = "DiskFull"
	// FailureCreate is the API server's refusal of the pod or its claim.
	FailureCreate FailureKind = "FailedCreate"
)

// Failure is why a container has exited or cannot work. The zero value means that no cause is known.
type Failure struct {
	Kind           FailureKind
	Pod, Container string
	// Text is one bounded and redacted line that begins with "container NAME", or with FailureCreate.
	Text string
	// incomplete is true if another attempt may find the log line.
	incomplete bool
}

// String is Text with the name of the pod.
func (f Failure) String() string {
	if f.Text == "" {
		return ""
	}
	return "pod " + f.Pod + ", " + f.Text
}

// quotation matches the forms in which Failure and Trouble quote a container's output.
var quotation = regexp.MustCompile(`(container \S+ (?:exited -?\d+|has a full disk|was killed after|CrashLoopBackOff)[^:\n]*: ).*`)

// WithoutQuotations removes the output of containers from messages, up to the end of each line.
func WithoutQuotations(text string) string {
	return quotation.ReplaceAllString(text, "${1}"+redact.Mark)
}

// explainTimeout bounds the requests for one pod, so that an unreachable kubelet delays no rollback.
const explainTimeout = 3 * time.Second

const oomKilled = "OOMKilled"

// ExplainExit returns in one line why the most relevant container of a pod has exited or restarted; empty
// if none has. The pod may be nil or abridged. A call makes up to four requests, so a poll uses an Explainer.
func ExplainExit(ctx context.Context, c *kube.Clients, p *corev1.Pod) string {
	if f := ExitFailure(ctx, c, p); f.Text != "" || p == nil {
		return f.Text
	}
	for _, s := range slices.Concat(p.Status.ContainerStatuses, p.Status.InitContainerStatuses) {
		if s.RestartCount > 0 { // the kubelet has removed the previous container
			return "container " + s.Name + " has restarted"
		}
	}
	return ""
}

// ExitFailure explains the most relevant exit in a pod's status. It omits what cannot be read.
func ExitFailure(ctx context.Context, c *kube.Clients, p *corev1.Pod) Failure {
	e := relevantExit(p)
	if e == nil {
		return Failure{}
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	f := Failure{Kind: FailureExit, Pod: p.Name, Container: e.container, Text: "container " + e.container}
	if e.Reason == oomKilled {
		f.Kind, f.Text = FailureMemory, f.Text+" was OOMKilled"+memoryLimit(ctx, c, p, e.container)
		return f
	}
	probe := probeKill(ctx, c, p, e)
	output, err := exitOutput(ctx, c, p, e)
	cause := nodelog.CrashCause(output)
	exited := fmt.Sprintf("%s exited %d", f.Text, e.ExitCode)
	switch line, path := nodelog.FullDisk(output); {
	case line != "" && nodelog.Parse(cause).Kind <= nodelog.StateSyncFailure: // a full disk also fails probes
		f.Kind, f.Text = FailureDisk, exited+" with a full disk"+volumeAt(ctx, c, p, e.container, path)+": "+line
	case probe != "":
		f.Kind, f.Text = FailureProbe, f.Text+" "+probe
	case cause != "":
		f.Text = exited + ": " + cause
	case errors.Is(err, ErrNoLogs):
		f.Text = fmt.Sprintf("%s (%v)", exited, err)
	default:
		f.Text, f.incomplete = exited, true
	}
	return f
}

// RunningFailure finds a full disk in the log of a running chain node: CometBFT then stops its consensus
// routine, but does not exit. The line may be old, so the caller must know that the node does not work.
func RunningFailure(ctx context.Context, c *kube.Clients, p *corev1.Pod) Failure {
	if !nodeRuns(p) {
		return Failure{}
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	name := NodeContainer(p).Name
	log, _ := containerLog(ctx, c, p, corev1.PodLogOptions{Container: name, TailLines: new(longTailLines), LimitBytes: new(longLogBytes)})
	line, path := nodelog.FullDisk(log)
	if line == "" {
		return Failure{}
	}
	return Failure{
		Kind: FailureDisk, Pod: p.Name, Container: name,
		Text: "container " + name + " has a full disk" + volumeAt(ctx, c, p, name, path) + ": " + line,
	}
}

func nodeRuns(p *corev1.Pod) bool {
	return p != nil && !NodeLost(p) && slices.ContainsFunc(p.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
		return s.Name == NodeContainer(p).Name && s.State.Running != nil
	})
}

// The kubelet's limits for a termination message that it takes from the log, less a margin.
const (
	fallbackBytes = 2000
	fallbackLines = 79
)

// exitOutput returns a container's termination message, or the end of its log if the message is empty or
// truncated. The error is that of the log.
func exitOutput(ctx context.Context, c *kube.Clients, p *corev1.Pod, e *exit) (string, error) {
	if e.Message != "" && len(e.Message) < fallbackBytes && strings.Count(e.Message, "\n") < fallbackLines {
		return e.Message, nil
	}
	o := corev1.PodLogOptions{Container: e.container, Previous: e.previous, TailLines: new(tailLines), LimitBytes: new(longLogBytes)}
	log, err := containerLog(ctx, c, p, o)
	// The kubelet reports a removed container in the body of a successful response.
	if err != nil || log == "" || strings.HasPrefix(log, "unable to retrieve container logs") {
		return e.Message, err
	}
	if nodelog.OnlyStackTraces(log) {
		o.TailLines = new(longTailLines)
		if longer, err := containerLog(ctx, c, p, o); err == nil {
			log = longer
		}
	}
	return nodelog.AfterMigration(log), nil
}

// killedByProbe matches the kubelet's event Killing (pkg/kubelet/kuberuntime).
var killedByProbe = regexp.MustCompile(`failed (liveness|startup) probe`)

// stopCodes are the exit codes after a graceful stop, SIGKILL and SIGTERM.
var stopCodes = []int32{0, 137, 143}

// probeKill describes the probe that has ended a container; empty if the pod's events show none.
func probeKill(ctx context.Context, c *kube.Clients, p *corev1.Pod, e *exit) string {
	selector := fields.OneTermEqualSelector("regarding.uid", string(p.UID)).String()
	l, err := c.Of(p).Kube.EventsV1().Events(c.Namespace).List(ctx, metav1.ListOptions{FieldSelector: selector, Limit: maxWarnings})
	if err != nil {
		return ""
	}
	events := slices.DeleteFunc(l.Items, func(v eventsv1.Event) bool {
		return !strings.HasSuffix(v.Regarding.FieldPath, "{"+e.container+"}")
	})
	slices.SortStableFunc(events, func(a, b eventsv1.Event) int { return lastObserved(b).Compare(lastObserved(a)) })
	i := slices.IndexFunc(events, func(v eventsv1.Event) bool { return v.Reason == "Killing" && killedByProbe.MatchString(v.Note) })
	if i < 0 {
		return ""
	}
	probe := killedByProbe.FindStringSubmatch(events[i].Note)[1]
	text := "was killed after a failed " + probe + " probe"
	if !lastObserved(events[i]).After(e.StartedAt.Time) {
		// The kubelet drops most events of a pod after the first 25, so a long crash loop has only old events.
		if !slices.Contains(stopCodes, e.ExitCode) {
			return ""
		}
		text = fmt.Sprintf("exited %d, and an earlier instance %s", e.ExitCode, text)
	}
	for _, v := range events {
		before, output, found := strings.Cut(v.Note, " probe failed: ")
		if found && strings.HasSuffix(strings.ToLower(before), probe) {
			return strings.TrimSuffix(text+": "+redact.Line(output), ": ")
		}
	}
	return text
}

// unabridged reads a container's specification and the pod's volumes; nil if the pod cannot be read.
func unabridged(ctx context.Context, c *kube.Clients, p *corev1.Pod, name string) (*corev1.Container, []corev1.Volume) {
	full, err := c.Of(p).Kube.CoreV1().Pods(c.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
	if err != nil || full.UID != p.UID {
		return nil, nil
	}
	for _, spec := range slices.Concat(full.Spec.InitContainers, full.Spec.Containers) {
		if spec.Name == name {
			return &spec, full.Spec.Volumes
		}
	}
	return nil, nil
}

// memoryLimit returns a container's memory limit in parentheses; empty if it is unknown.
func memoryLimit(ctx context.Context, c *kube.Clients, p *corev1.Pod, name string) string {
	spec, _ := unabridged(ctx, c, p, name)
	switch {
	case spec == nil:
		return ""
	case spec.Resources.Limits.Memory().IsZero():
		return " (the container has no memory limit)"
	}
	return fmt.Sprintf(" (memory limit %s)", spec.Resources.Limits.Memory())
}

// volumeAt returns the volume that holds a container's file in parentheses; empty if it is unknown.
func volumeAt(ctx context.Context, c *kube.Clients, p *corev1.Pod, name, path string) string {
	spec, volumes := unabridged(ctx, c, p, name)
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
