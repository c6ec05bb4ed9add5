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
	"github.com/rollcall-dev/rollcall/internal/step/spool"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// Outcome is how a run (the Argo Workflow or Job of an operation) ended, according to Argo or to the Job. Their report
// can be wrong, for example after a pod was lost; see CorrectedByStatus.
type Outcome struct {
	Succeeded bool
	Failure
	UID string // of the Workflow or Job, which is also the run's UID
}

// Failure is why the last attempt of a run failed. Its texts are ready to print: a JSON termination message is already decoded.
type Failure struct {
	// Code is the exit code of the step (the part of the operation) that failed. It is zero if no step has reported a code, as after an
	// eviction.
	Code   fault.Code
	Report fault.Report
}

// failureWithoutCode returns a Failure without an exit code, for a failure that no step has reported.
func failureWithoutCode(text string) Failure {
	return Failure{Report: fault.Report{Summary: oneLine(text)}}
}

// Err returns the error of a run that failed, and nil for a run that succeeded.
func (o Outcome) Err(run Run) error {
	if o.Succeeded {
		return nil
	}
	if o.Report.Next == "" {
		o.Report.Next, o.Report.Commands = run.InspectCommand().String(), append(run.InspectCommand().Commands(), o.Report.Commands...)
	}
	if o.Code == fault.SignatureRequired {
		return o.AsError(run.String() + " needs a signature")
	}
	return o.AsError(run.String() + " failed")
}

// AsError returns the failure as an error that begins with a headline, and has the step's exit code.
func (f Failure) AsError(headline string) error {
	r := fault.Report{Summary: headline, Cause: cmp.Or(f.Report.Summary, "the cause is unknown"), Next: f.Report.Next, Commands: f.Report.Commands}
	if f.Report.Cause != "" {
		r.Summary, r.Cause = headline+": "+f.Report.Summary, f.Report.Cause
	}
	return r.ToError(cmp.Or(f.Code, fault.Unexpected))
}

// TryImageTemplate is the Argo template with which an upgrade's Workflow tests the new image on a Kubernetes node. Its pod runs no Rollcall
// code, so it reports no structured failure.
const TryImageTemplate = "try-image"

// TryImageAccount is the ServiceAccount of that pod.
const TryImageAccount = "rollcall-try"

// IsLockBusy reports whether the run ended because another run holds the network's lock, or because another run has
// acquired the lock after this run's plan was made.
func (o Outcome) IsLockBusy() bool { return o.Code == fault.LockBusy }

// outcomeOf returns the outcome of a Workflow that has ended. It takes the cause of a failure from the failed pod, because the Workflow's own
// message usually says only that a child failed, or that Argo did not retry it.
func outcomeOf(w *wfv1.Workflow) Outcome {
	outcome := Outcome{Succeeded: w.Status.Successful(), UID: string(w.UID)}
	if outcome.Succeeded {
		return outcome
	}
	pod, found := failedPod(w)
	switch {
	case !found || w.Spec.Shutdown.Enabled():
		if !strings.HasPrefix(w.Status.Message, "retryStrategy") { // such a message says only that Argo did not retry
			outcome.Failure = parseFailure(w.Status.Message)
		}
	case pod.TemplateName == TryImageTemplate:
		outcome.Failure = Failure{fault.Config, fault.Report{
			Summary: fmt.Sprintf("image %s does not run on node %s", inputParameter(pod, "image"), cmp.Or(pod.HostNodeName, inputParameter(pod, "machine"))),
			Cause:   oneLine(pod.Message),
		}}
	default:
		outcome.Failure = podFailure(pod)
	}
	return outcome
}

// failedPod returns the pod that made the Workflow fail. A "node" here is an entry of Argo's status.nodes, not a
// Kubernetes node. Attempts that were retried do not count, and a user's exit handler counts only if nothing else failed.
func failedPod(w *wfv1.Workflow) (pod wfv1.NodeStatus, found bool) {
	retried := map[string]bool{}
	for _, node := range w.Status.Nodes {
		if node.Type != wfv1.NodeTypeRetry {
			continue
		}
		attempts := slices.DeleteFunc(slices.Clone(node.Children), func(id string) bool { return w.Status.Nodes[id].Type != wfv1.NodeTypePod })
		for _, id := range attempts[:max(0, len(attempts)-1)] {
			retried[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(w.Status.Nodes)) {
		node := w.Status.Nodes[id]
		if node.Type != wfv1.NodeTypePod || !node.FailedOrError() || retried[id] {
			continue
		}
		if !strings.HasPrefix(node.Name, w.Name+".onExit") {
			return node, true
		}
		pod, found = node, true
	}
	return pod, found
}

// podFailure returns the failure that a step in the pod has reported, or else Argo's message about the pod.
func podFailure(pod wfv1.NodeStatus) Failure {
	if pod.Outputs != nil {
		for _, output := range pod.Outputs.Parameters {
			var report spool.Report
			if output.Name == spool.ReportOutput && json.Unmarshal([]byte(output.GetValue()), &report) == nil && report.Error != nil {
				return reportedFailure(*report.Error)
			}
		}
	}
	return parseFailure(pod.Message)
}

func reportedFailure(reported termination.Message) Failure {
	failure := Failure{reported.ExitCode, reported.Report()}
	if reported.Step != "" && reported.Step != "run" { // the command "run" executes all steps, and its message already names the failed step
		failure.Report.Summary = reported.Step + ": " + failure.Report.Summary
	}
	return failure
}

// terminationPattern matches Argo's description of a container that has ended: an optional name, the kubelet's reason, the exit code and the
// termination message.
var terminationPattern = regexp.MustCompile(`(?s)^([^{]*?) ?\(exit code (\d+)\)(?:: ?(.*))?$`)

// parseFailure reads one of Argo's messages about a pod or a container.
func parseFailure(message string) Failure {
	match := terminationPattern.FindStringSubmatch(message)
	if match == nil {
		return failureWithoutCode(message)
	}
	exitCode, _ := strconv.Atoi(match[2]) // cannot fail, because the pattern matches only digits
	return ContainerFailure(match[1], exitCode, match[3])
}

// ContainerFailure describes a container that has ended with an error. The Failure's Code is set only if a step has
// chosen the exit code. Exit code 2 is ambiguous: it is fault.Config, but the Go runtime also uses it for a crash.
// Without a termination message, it counts as a crash.
func ContainerFailure(reason string, exitCode int, message string) Failure {
	reported, isReport := termination.Decode(message)
	if isReport && reported.ExitCode != fault.OK {
		return reportedFailure(reported)
	}
	failure := failureWithoutCode(fmt.Sprintf("%s (exit code %d)", reason, exitCode))
	if message != "" && !strings.HasPrefix(message, "{") {
		failure.Report.Summary += ": " + oneLine(message)
	}
	isGoCrash := message == "" && exitCode == int(fault.Config)
	if isGoCrash || isReport { // a report that gets here has no error code, so no step chose the exit code
		return failure
	}
	for _, known := range fault.Codes {
		if int(known.Code) == exitCode {
			failure.Code = known.Code
		}
	}
	return failure
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func inputParameter(n wfv1.NodeStatus, name string) string {
	if n.Inputs == nil {
		return ""
	}
	if p := n.Inputs.GetParameterByName(name); p != nil && p.Value != nil {
		return p.Value.String()
	}
	return ""
}
