package runs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Outcome is how a run ended, according to Argo or to its Job. See Recorded.
type Outcome struct {
	Succeeded bool
	// Code is the exit code of the step that failed in the last attempt. It is zero when no step
	// reported one, as after an eviction.
	Code    fault.Code
	Message string // why the last attempt failed, in one line of plain text
	UID     string // of the workflow or Job, which is the run's
}

// TryImage is the template, and the container, by which an upgrade's workflow has a node
// fetch the new image. It runs no step of Rollcall's.
const TryImage = "try-image"

// Busy reports whether the run ended because another one holds the lock, or held
// it since the run was decided upon.
func (o Outcome) Busy() bool { return o.Code == fault.LockBusy }

// outcomeOf reads the outcome of a workflow that has ended. The workflow's own message is
// usually only that a child failed, or that Argo did not retry it.
func outcomeOf(w *wfv1.Workflow) Outcome {
	o := Outcome{Succeeded: w.Status.Successful(), UID: string(w.UID)}
	if o.Succeeded {
		return o
	}
	pod, found := failedAttempt(w)
	switch {
	case !found || w.Spec.Shutdown.Enabled():
		if !strings.HasPrefix(w.Status.Message, "retryStrategy") {
			o.Code, o.Message = parseFailure(w.Status.Message)
		}
	case pod.TemplateName == TryImage:
		o.Code = fault.Config
		o.Message = fmt.Sprintf("image %s does not run on node %s: %s",
			input(pod, "image"), cmp.Or(pod.HostNodeName, input(pod, "machine")), oneLine(pod.Message))
	default:
		o.Code, o.Message = podFailure(w, pod)
	}
	return o
}

// failedAttempt returns the pod that failed the workflow. Attempts that were retried do not
// count, and the exit handler counts only if nothing else failed.
func failedAttempt(w *wfv1.Workflow) (pod wfv1.NodeStatus, found bool) {
	retried := map[string]bool{}
	for _, n := range w.Status.Nodes {
		if n.Type != wfv1.NodeTypeRetry {
			continue
		}
		attempts := slices.DeleteFunc(slices.Clone(n.Children), func(id string) bool { return w.Status.Nodes[id].Type != wfv1.NodeTypePod })
		for _, id := range attempts[:max(0, len(attempts)-1)] {
			retried[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(w.Status.Nodes)) {
		n := w.Status.Nodes[id]
		if n.Type != wfv1.NodeTypePod || !n.FailedOrError() || retried[id] {
			continue
		}
		if !strings.HasPrefix(n.Name, w.Name+".onExit") {
			return n, true
		}
		pod, found = n, true
	}
	return pod, found
}

// podFailure returns the failure that a step of the pod reported. The pod's message is that of
// its first container with an exit code, which may be one that Argo killed during its cleanup.
func podFailure(w *wfv1.Workflow, pod wfv1.NodeStatus) (fault.Code, string) {
	code, message := parseFailure(pod.Message)
	if code != fault.OK {
		return code, message
	}
	for _, id := range slices.Sorted(maps.Keys(w.Status.Nodes)) {
		if n := w.Status.Nodes[id]; n.Type == wfv1.NodeTypeContainer && strings.HasPrefix(n.Name, pod.Name+".") {
			if code, message := parseFailure(n.Message); code != fault.OK {
				return code, message
			}
		}
	}
	return code, message
}

// terminated matches Argo's description of a container that has ended: an optional name, the
// kubelet's reason, the exit code and the termination message.
var terminated = regexp.MustCompile(`(?s)^([^{]*?) ?\(exit code (\d+)\)(?:: ?(.*))?$`)

// parseFailure reads one of Argo's messages about a pod or a container.
func parseFailure(message string) (fault.Code, string) {
	m := terminated.FindStringSubmatch(message)
	if m == nil {
		return fault.OK, oneLine(message)
	}
	exitCode, _ := strconv.Atoi(m[2]) // digits, by the pattern
	return containerFailure(m[1], exitCode, m[3])
}

// containerFailure describes a container that has ended with an error. The code is zero unless a
// step chose it: without a termination message, even exit code 2 is the Go runtime's.
func containerFailure(reason string, exitCode int, termination string) (fault.Code, string) {
	var report struct {
		Step, Message string
		ExitCode      fault.Code
	}
	isReport := json.Unmarshal([]byte(termination), &report) == nil
	if isReport && report.ExitCode != fault.OK {
		if report.Step == "" || report.Step == "run" { // run names the step that failed
			return report.ExitCode, oneLine(report.Message)
		}
		return report.ExitCode, report.Step + ": " + oneLine(report.Message)
	}
	message := oneLine(fmt.Sprintf("%s (exit code %d)", reason, exitCode))
	if termination != "" && !strings.HasPrefix(termination, "{") {
		message += ": " + oneLine(termination)
	}
	if termination == "" && exitCode == int(fault.Config) || isReport {
		return fault.OK, message
	}
	for _, known := range fault.Codes {
		if int(known.Code) == exitCode {
			return known.Code, message
		}
	}
	return fault.OK, message
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func input(n wfv1.NodeStatus, name string) string {
	if n.Inputs == nil {
		return ""
	}
	if p := n.Inputs.GetParameterByName(name); p != nil && p.Value != nil {
		return p.Value.String()
	}
	return ""
}
