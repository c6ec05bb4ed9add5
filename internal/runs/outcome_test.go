package runs

import (
	"fmt"
	"strings"
	"testing"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The messages have the form that inferFailedReason gives them in Argo's
// workflow/controller/operator.go.
const (
	evicted = `run: Error (exit code 75): {"exitCode":75,"message":"stopped by a signal","step":"run"}`
	refused = `run: Error (exit code 5): {"exitCode":5,"message":"plan: too little power","reason":"Refused","step":"run"}`
	busy    = `acquire-lock: Error (exit code 3): {"exitCode":3,"message":"the lock is held","step":"acquire-lock"}`
)

// attempts adds a retry node with one pod for each message. An empty message is a success.
func attempts(w *wfv1.Workflow, name, template string, messages ...string) {
	retry := wfv1.NodeStatus{Name: name, Type: wfv1.NodeTypeRetry}
	for i, message := range messages {
		pod := wfv1.NodeStatus{Name: fmt.Sprintf("%s(%d)", name, i), Type: wfv1.NodeTypePod, TemplateName: template, Phase: wfv1.NodeFailed, Message: message}
		switch message {
		case "":
			pod.Phase = wfv1.NodeSucceeded
		case "pod deleted":
			pod.Phase = wfv1.NodeError
		}
		if template == TryImageTemplate {
			pod.HostNodeName = "worker-1"
			pod.Inputs = &wfv1.Inputs{Parameters: []wfv1.Parameter{{Name: "image", Value: wfv1.AnyStringPtr("chain:v2")}}}
		}
		w.Status.Nodes[pod.Name] = pod
		retry.Children = append(retry.Children, pod.Name)
	}
	w.Status.Nodes[name] = retry
}

func TestAFailedWorkflowHasTheCodeAndTheMessageOfItsLastAttempt(t *testing.T) {
	t.Parallel()
	run := func(messages ...string) func(*wfv1.Workflow) {
		return func(w *wfv1.Workflow) { attempts(w, "w", "run", messages...) }
	}
	for name, c := range map[string]struct {
		history func(*wfv1.Workflow)
		code    fault.Code
		message string
	}{
		"one attempt":                       {run(refused), fault.Refused, "plan: too little power"},
		"a step in its own container":       {run(busy), fault.LockBusy, "acquire-lock: the lock is held"},
		"an eviction before the refusal":    {run(evicted, "pod deleted", refused), fault.Refused, "plan: too little power"},
		"the last attempt was deleted":      {run(evicted, "pod deleted"), fault.OK, "pod deleted"},
		"too little memory":                 {run("run: OOMKilled (exit code 137)"), fault.OK, "run: OOMKilled (exit code 137)"},
		"the Go runtime's exit code":        {run("run: Error (exit code 2)"), fault.OK, "run: Error (exit code 2)"},
		"Argo 3.6 names no container":       {run(`Error (exit code 6): {"exitCode":6,"message":"no block","step":"run"}`), fault.TimedOut, "no block"},
		"a report that the kubelet cut":     {run(`run: Error (exit code 5): {"exitCode":5,"mess`), fault.Refused, "run: Error (exit code 5)"},
		"an exit code within the message":   {run(`run: Error (exit code 6): {"exitCode":6,"message":"node ended (exit code 75)"}`), fault.TimedOut, "node ended (exit code 75)"},
		"Argo has offloaded the attempts":   {func(*wfv1.Workflow) {}, fault.OK, ""},
		"the workflow was rejected by Argo": {func(w *wfv1.Workflow) { w.Status.Message = "invalid spec:\n no entrypoint" }, fault.OK, "invalid spec: no entrypoint"},
		"the exit handler failed too": {func(w *wfv1.Workflow) {
			attempts(w, "w.onExit[0].release-lock", "release-lock", evicted)
			attempts(w, "w[2].run", "run", refused)
		}, fault.Refused, "plan: too little power"},
		"a trial succeeded at its second attempt": {func(w *wfv1.Workflow) {
			attempts(w, "w[1].try-image", TryImageTemplate, "The node was low on resource: memory.", "")
			attempts(w, "w[2].run", "run", refused)
		}, fault.Refused, "plan: too little power"},
		"a trial failed": {func(w *wfv1.Workflow) {
			attempts(w, "w[1].try-image", TryImageTemplate, "Pod was active on the node longer than the specified deadline")
		}, fault.Config, "image chain:v2 does not run on node worker-1: Pod was active on the node longer than the specified deadline"},
		"the template's report": {func(w *wfv1.Workflow) {
			attempts(w, "w", "scale-up", "main: Error (exit code 3): the lock")
			pod := w.Status.Nodes["w(0)"]
			pod.Outputs = &wfv1.Outputs{Parameters: []wfv1.Parameter{
				{Name: "report", Value: wfv1.AnyStringPtr(`{"error":{"exitCode":3,"message":"the lock is held","step":"acquire-lock"}}`)},
			}}
			w.Status.Nodes["w(0)"] = pod
		}, fault.LockBusy, "acquire-lock: the lock is held"},
		"terminated between two attempts": {func(w *wfv1.Workflow) {
			attempts(w, "w", "run", evicted)
			w.Spec.Shutdown, w.Status.Message = wfv1.ShutdownStrategyTerminate, "Stopped with strategy 'Terminate'"
		}, fault.OK, "Stopped with strategy 'Terminate'"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &wfv1.Workflow{Status: wfv1.WorkflowStatus{Phase: wfv1.WorkflowFailed, Message: "retryStrategy.expression evaluated to false", Nodes: wfv1.Nodes{}}}
			w.Name = "w"
			c.history(w)
			o := outcomeOf(w)
			require.False(t, o.Succeeded)
			require.Equal(t, c.code, o.Code)
			require.Equal(t, c.message, strings.TrimSuffix(o.Report.Summary+": "+o.Report.Cause, ": "))
		})
	}
}

func TestAFailedWorkflowBecomesOneReadableError(t *testing.T) {
	t.Parallel()
	const crashed = `wait-ready: Error (exit code 6): {"exitCode":6,` +
		`"message":"validator-5 is not ready: container node exited 1; kubectl logs validator-5 --previous",` +
		`"next":"kubectl logs validator-5 --previous","reason":"TimedOut","step":"wait-ready","summary":"validator-5 is not ready"}`
	for name, c := range map[string]struct {
		attempts []string
		code     fault.Code
		printed  string
	}{
		"a step reports all three parts": {[]string{evicted, crashed}, fault.TimedOut,
			"error: workflow w failed: wait-ready: validator-5 is not ready\ncause: container node exited 1\nnext:  kubectl logs validator-5 --previous\n"},
		"a step of the first release reports one text": {[]string{refused}, fault.Refused,
			"error: workflow w failed\ncause: plan: too little power\nnext:  argo get -n chain w\n"},
		"no step reports anything": {[]string{refused, "pod deleted"}, fault.Unexpected,
			"error: workflow w failed\ncause: pod deleted\nnext:  argo get -n chain w\n"},
		"Argo only reports that it did not retry": {nil, fault.Unexpected,
			"error: workflow w failed\ncause: the cause is unknown\nnext:  argo get -n chain w\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &wfv1.Workflow{Status: wfv1.WorkflowStatus{Phase: wfv1.WorkflowFailed, Message: "retryStrategy.expression evaluated to false", Nodes: wfv1.Nodes{}}}
			w.Name = "w"
			attempts(w, "w", "run", c.attempts...)
			err := outcomeOf(w).Err(Run{Kind: workflowKind, Namespace: "chain", Name: "w"})
			require.Equal(t, c.code, fault.CodeOf(err))
			require.Equal(t, c.printed, fault.Describe(err).String())
		})
	}
	require.NoError(t, Outcome{Succeeded: true}.Err(Run{}))
}
