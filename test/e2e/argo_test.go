//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// workflow is a submitted workflow.
type workflow struct {
	d         *demo
	name, uid string
	submitted time.Time
}

// report is what a step says at its end, in its container's termination message.
type report struct {
	Step     string
	ExitCode int
	Message  string
	Next     string
	Reason   string
	Outputs  map[string]string

	pod, container string
	order          time.Time // the pod's creation
	code           int32     // as Kubernetes saw it
}

// outcome is how a run ended.
type outcome struct {
	name, phase, message string
	reports              []report // in the order of pods and containers
	took                 time.Duration
	retried              bool // an attempt of the workflow has failed
}

// succeeded checks that a workflow has.
func (o outcome) succeeded(t *testing.T) outcome {
	t.Helper()
	require.Equal(t, "Succeeded", o.phase, "%s: %s; reports: %+v", o.name, o.message, o.reports)
	return o
}

// failure is the last report of a step that failed.
func (o outcome) failure(t *testing.T) report {
	t.Helper()
	for _, v := range slices.Backward(o.reports) {
		if v.ExitCode != 0 {
			return v
		}
	}
	require.Fail(t, "no step reports a failure", "%s %s: %s; reports: %+v", o.name, o.phase, o.message, o.reports)
	return report{}
}

// step is the last report of a step.
func (o outcome) step(t *testing.T, name string) report {
	t.Helper()
	for _, v := range slices.Backward(o.reports) {
		if v.Step == name {
			return v
		}
	}
	require.Fail(t, "no report of step "+name, "%s %s: %s; reports: %+v", o.name, o.phase, o.message, o.reports)
	return report{}
}

// submit submits workflows/OPERATION.yaml with argo, as its users do. parameters
// are name=value, besides the number of validators.
func (d *demo) submit(t *testing.T, operation string, validators int, parameters ...string) workflow {
	t.Helper()
	return d.submitText(t, operation, strconv.Itoa(validators), parameters...)
}

func (d *demo) submitText(t *testing.T, operation, validators string, parameters ...string) workflow {
	t.Helper()
	return d.named(t, d.ok(t, "argo", submitArgs(operation, validators, parameters)...))
}

func submitArgs(operation, validators string, parameters []string) []string {
	args := []string{"submit", "-n", namespace, "-o", "name", "workflows/" + operation + ".yaml", "-p", "validators=" + validators, "-p", "user=e2e"}
	for _, p := range parameters {
		args = append(args, "-p", p)
	}
	return args
}

// named finds the workflow whose name argo printed.
func (d *demo) named(t *testing.T, output string) workflow {
	t.Helper()
	name, _, _ := strings.Cut(strings.TrimSpace(output), "\n")
	u, err := d.dynamic.Resource(workflowResource).Namespace(namespace).Get(request(t), name, metav1.GetOptions{})
	require.NoError(t, err, output)
	return workflow{d, name, string(u.GetUID()), time.Now()}
}

// wait waits for the workflow's end.
func (w workflow) wait(t *testing.T) outcome {
	t.Helper()
	o := outcome{name: w.name}
	eventually(t, runLimit, "workflow "+w.name, func(ctx context.Context) (bool, string) {
		u, err := w.d.dynamic.Resource(workflowResource).Namespace(namespace).Get(ctx, w.name, metav1.GetOptions{})
		if err != nil {
			return false, err.Error()
		}
		o.phase, _, _ = unstructured.NestedString(u.Object, "status", "phase")
		o.message, _, _ = unstructured.NestedString(u.Object, "status", "message")
		o.retried = hasFailedNode(u)
		return o.phase == "Succeeded" || o.phase == "Failed" || o.phase == "Error", fmt.Sprintf("phase %q %s", o.phase, o.message)
	})
	o.took = time.Since(w.submitted)
	o.reports = w.d.reports(t, "workflows.argoproj.io/workflow="+w.name)
	return o
}

func hasFailedNode(workflow *unstructured.Unstructured) bool {
	nodes, _, _ := unstructured.NestedMap(workflow.Object, "status", "nodes")
	for name := range nodes {
		if phase, _, _ := unstructured.NestedString(nodes, name, "phase"); phase == "Failed" || phase == "Error" {
			return true
		}
	}
	return false
}

// run submits and waits.
func (d *demo) run(t *testing.T, operation string, validators int, parameters ...string) outcome {
	t.Helper()
	return d.submit(t, operation, validators, parameters...).wait(t)
}

// ownCode is the exit code of the step itself. Argo clears a pod up with SIGTERM,
// also when its executor is about to end by itself; as process 1 with nobody left
// to handle the signal, Go then exits with 2. A step's own code is in the log.
func (d *demo) ownCode(t *testing.T, r report) int32 {
	t.Helper()
	if r.ExitCode != 0 || r.code != 2 {
		return r.code
	}
	log := d.log(t, namespace, r.pod, r.container)
	if strings.Contains(log, "sub-process exited") && !strings.Contains(log, "exit status") {
		return 0
	}
	return r.code
}

// reports reads the termination messages of all pods with a label.
func (d *demo) reports(t *testing.T, selector string) (out []report) {
	t.Helper()
	for _, p := range d.pods(t, selector) {
		byName := map[string]corev1.ContainerStatus{}
		for _, c := range p.Status.ContainerStatuses {
			byName[c.Name] = c
		}
		for _, c := range p.Spec.Containers { // the order of the steps
			s, ok := byName[c.Name]
			if !ok || s.State.Terminated == nil {
				continue
			}
			r := report{
				pod: p.Name, container: c.Name, order: p.CreationTimestamp.Time, code: s.State.Terminated.ExitCode,
			}
			if json.Unmarshal([]byte(s.State.Terminated.Message), &r) == nil && r.Step != "" {
				// A kill may follow the report, and a deleted pod has no log for ownCode.
				if r.code != codeKilled && (r.code != 2 || p.DeletionTimestamp == nil) {
					require.EqualValues(t, r.ExitCode, d.ownCode(t, r), "the report of %s in pod %s", r.Step, p.Name)
				}
				require.NotContains(t, r.Message, "\n", "a report is one line")
				out = append(out, r)
			}
		}
	}
	return out
}

// fullMessage is a report's message, from the container's log when Kubernetes'
// limit cut it short.
func (d *demo) fullMessage(t *testing.T, r report) string {
	t.Helper()
	if !strings.HasSuffix(r.Message, " ...") {
		return r.Message
	}
	for line := range strings.Lines(d.kubectl(t, "logs", r.pod, "-c", r.container)) {
		var entry struct {
			Msg      string
			ExitCode int
		}
		if json.Unmarshal([]byte(line), &entry) == nil && entry.ExitCode != 0 {
			return entry.Msg
		}
	}
	require.Fail(t, "the log has no failure", "%s %s", r.pod, r.container)
	return ""
}

// requireLog checks that the output of argo submit --log, and that of argo logs, is text that matches a pattern.
func (w workflow) requireLog(t *testing.T, followed, pattern string) {
	t.Helper()
	for _, log := range []string{followed, w.d.ok(t, "argo", "logs", "-n", namespace, w.name)} {
		require.Regexp(t, "(?s)"+pattern, log)
		require.NotRegexp(t, `is not valid for pod|"step":|did not succeed`, log)
	}
}

// requireOutputs checks the beginnings of the output parameters that argo get prints.
func (w workflow) requireOutputs(t *testing.T, result, proof string) {
	t.Helper()
	out := w.d.ok(t, "argo", "get", "-n", namespace, w.name)
	require.Regexp(t, `Output Parameters: *\n  result: +`+result+`.*\n  proof: +`+proof, out)
}
