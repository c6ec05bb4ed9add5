package runs

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// Outcome is how a run ended, according to Argo or to its Job. See Recorded.
type Outcome struct {
	Succeeded bool
	Failure
	UID string // of the Workflow or Job, which is also the run's UID
}

// Failure is why the last attempt of a run failed. It contains no JSON.
type Failure struct {
	// Code is the exit code of the step that failed. It is zero when no step reported one, as after
	// an eviction.
	Code   fault.Code
	Report fault.Report
}

// described returns a Failure without an exit code, for a failure that no step has reported.
func described(text string) Failure { return Failure{Report: fault.Report{Summary: oneLine(text)}} }

// Err returns the error of a run that failed, and nil for a run that succeeded.
func (o Outcome) Err(run Run) error {
	if o.Succeeded {
		return nil
	}
	if o.Report.Next == "" {
		o.Report.Next, o.Report.Commands = run.Inspect().String(), append(run.Inspect().Commands(), o.Report.Commands...)
	}
	if o.Code == fault.SignatureRequired {
		return o.Explain(run.String() + " needs a signature")
	}
	return o.Explain(run.String() + " failed")
}

// Explain returns the failure as an error that begins with a headline, and has the step's exit code.
func (f Failure) Explain(headline string) error {
	r := fault.Report{Summary: headline, Cause: cmp.Or(f.Report.Summary, "the cause is unknown"), Next: f.Report.Next, Commands: f.Report.Commands}
	if f.Report.Cause != "" {
		r.Summary, r.Cause = headline+": "+f.Report.Summary, f.Report.Cause
	}
	return r.Err(cmp.Or(f.Code, fault.Unexpected))
}

// TryImage is the template with which an upgrade's Workflow pulls the new image to a Kubernetes node. It runs
// no Rollcall step.
const TryImage = "try-image"

// Busy reports whether the run ended because another run holds the lock, or has held it since this run was
// planned.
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
			o.Failure = parseFailure(w.Status.Message)
		}
	case pod.TemplateName == TryImage:
		o.Failure = Failure{fault.Config, fault.Report{
			Summary: fmt.Sprintf("image %s does not run on node %s", input(pod, "image"), cmp.Or(pod.HostNodeName, input(pod, "machine"))),
			Cause:   oneLine(pod.Message),
		}}
	default:
		o.Failure = podFailure(w, pod)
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
func podFailure(w *wfv1.Workflow, pod wfv1.NodeStatus) Failure {
	failure := parseFailure(pod.Message)
	if failure.Code != fault.OK {
		return failure
	}
	for _, id := range slices.Sorted(maps.Keys(w.Status.Nodes)) {
		if n := w.Status.Nodes[id]; n.Type == wfv1.NodeTypeContainer && strings.HasPrefix(n.Name, pod.Name+".") {
			if reported := parseFailure(n.Message); reported.Code != fault.OK {
				return reported
			}
		}
	}
	return failure
}

// terminated matches Argo's description of a container that has ended: an optional name, the
// kubelet's reason, the exit code and the termination message.
var terminated = regexp.MustCompile(`(?s)^([^{]*?) ?\(exit code (\d+)\)(?:: ?(.*))?$`)

// parseFailure reads one of Argo's messages about a pod or a container.
func parseFailure(message string) Failure {
	m := terminated.FindStringSubmatch(message)
	if m == nil {
		return described(message)
	}
	exitCode, _ := strconv.Atoi(m[2]) // digits, by the pattern
	return containerFailure(m[1], exitCode, m[3])
}

// containerFailure describes a container that has ended with an error. The code is zero unless a
// step chose it: without a termination message, even exit code 2 is the Go runtime's.
func containerFailure(reason string, exitCode int, message string) Failure {
	reported, isReport := termination.Decode(message)
	if isReport && reported.ExitCode != fault.OK {
		f := Failure{reported.ExitCode, reported.Report()}
		if reported.Step != "" && reported.Step != "run" { // the message of "run" already names the failed step
			f.Report.Summary = reported.Step + ": " + f.Report.Summary
		}
		return f
	}
	f := described(fmt.Sprintf("%s (exit code %d)", reason, exitCode))
	if message != "" && !strings.HasPrefix(message, "{") {
		f.Report.Summary += ": " + oneLine(message)
	}
	if message == "" && exitCode == int(fault.Config) || isReport {
		return f
	}
	for _, known := range fault.Codes {
		if int(known.Code) == exitCode {
			f.Code = known.Code
		}
	}
	return f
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
