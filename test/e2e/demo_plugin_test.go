//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// rollcall runs the plugin as its users do.
func (d *demo) rollcall(t *testing.T, args ...string) (string, int) {
	t.Helper()
	return d.command(t, "kubectl", pluginArgs(args...)...)
}

func pluginArgs(args ...string) []string {
	return append([]string{"rollcall", "-n", namespace, "--network", networkName}, withDetails(args)...)
}

// typedReason has what Kubernetes replaces in a container's variable.
const typedReason = `"$(ROLLCALL_OPERATION)" saves $$ and $5`

// lastReason is that of the last run that held the lock.
func (d *demo) lastReason(t *testing.T) string {
	t.Helper()
	return d.kubectl(t, "get", "dlock/"+networkName, "-o", "jsonpath={.status.previous[0].reason}")
}

// pluginViews compares the commands that only read.
func pluginViews(t *testing.T, d *demo) {
	d.scene(t, "kubectl rollcall status, verify and doctor agree", func(t *testing.T) string {
		n := d.resource(t)
		// The counts are live, and a validator on a busy machine misses a block now and then.
		counts := fmt.Sprintf("%[1]d desired, %[1]d running, %[1]d in consensus, %[1]d signing, 0 jailed", n.Spec.Validators)
		eventually(t, runLimit, counts, func(context.Context) (bool, string) {
			out, code := d.rollcall(t, "status")
			require.Zero(t, code, out)
			return strings.Contains(out, counts), out
		})
		out, code := d.rollcall(t, "status", "-o", "json")
		require.Zero(t, code, out)
		var p struct{ Network v1alpha1.ValidatorNetwork }
		require.NoError(t, json.Unmarshal([]byte(out), &p))
		require.Equal(t, n.Status.Roster, p.Network.Status.Roster)

		out, code = d.rollcall(t, "verify")
		require.Zero(t, code, out)
		require.Len(t, regexp.MustCompile(`(?m)^validator-\d+ +Bonded +yes`).FindAllString(out, -1), int(n.Spec.Validators), out)
		out, code = d.rollcall(t, "doctor")
		require.Zero(t, code, out)
		require.NotContains(t, out, "  failed  ")
		return fmt.Sprintf("%d checks of the doctor are green", strings.Count(out, " ok "))
	})

	d.scene(t, "the board shows who signs with the narrow right to the nodes, and names it when it is missing", func(t *testing.T) string { return theBoard(t, d) })

}

// doctorFindings breaks one thing after another, and doctor must name each.
func doctorFindings(t *testing.T, d *demo) {
	d.at(t, 6)
	d.scene(t, "the watcher serves the same board", func(t *testing.T) string { return watchersBoard(t, d) })
	for _, b := range breakages {
		d.scene(t, "doctor: "+b.name, func(t *testing.T) string {
			mend := b.cause(t, d)
			defer mend()
			var out string
			eventually(t, time.Minute, "the doctor's word", func(context.Context) (bool, string) {
				var code int
				out, code = d.rollcall(t, "doctor")
				return code == 2 && regexp.MustCompile(b.says).MatchString(out), out
			})
			return clip(regexp.MustCompile(b.says).FindString(out))
		})
	}
	d.scene(t, "doctor: all is mended", func(t *testing.T) string {
		eventually(t, 3*time.Minute, "green", func(context.Context) (bool, string) {
			out, code := d.rollcall(t, "doctor")
			return code == 0, out
		})
		return "all green again"
	})
}

func pluginScaling(t *testing.T, d *demo) {
	d.scene(t, "kubectl rollcall scale is interrupted: not 0, and the run goes on", func(t *testing.T) string { return left(t, d) })
	d.scene(t, "kubectl rollcall plan and scale take 5 validators to 6", func(t *testing.T) string {
		d.at(t, 5)
		before, height, runs := d.facts(t), d.chain().heightNow(t), d.kubectl(t, "get", "workflows", "-o", "name")
		out, code := d.rollcall(t, "plan", "6")
		require.Zero(t, code, out)
		require.Contains(t, out, "Plan: scale-up from 5 to 6 validators")
		d.requireUnchanged(t, before)
		require.Equal(t, runs, d.kubectl(t, "get", "workflows", "-o", "name"), "a look needs no workflow")

		out, code = d.rollcall(t, "scale", "6", "--reason", "more capacity")
		require.Zero(t, code, out)
		for _, step := range []string{"acquire-lock", "wait-ready", "stake", "verify-consensus", "release-lock"} {
			require.Regexp(t, `(?m)^  `+step+` `, out, "what each step says")
		}
		seen := d.requireSigning(t, 6) + "; " + d.sent(t, height, 1)

		out, code = d.rollcall(t, "history")
		require.Zero(t, code, out)
		require.Regexp(t, `scale-up +6 +Succeeded`, strings.Split(out, "\n")[1])
		return seen
	})
}

// left interrupts the plugin while it follows a run.
func left(t *testing.T, d *demo) string {
	d.at(t, 5)
	before := d.chain().heightNow(t)
	out, code := d.command(t, "timeout", append([]string{"--signal=INT", "--preserve-status", "8", "kubectl"}, pluginArgs("scale", "6")...)...)
	require.Equal(t, 130, code, out)
	advice := regexp.MustCompile(`stopped following workflow \S+, which continues\s+next: +kubectl (rollcall follow workflow/.*)`).FindStringSubmatch(out)
	require.NotNil(t, advice, out)
	d.ok(t, "kubectl", strings.Fields(advice[1])...)
	return "130; " + d.requireSigning(t, 6) + "; " + d.sent(t, before, 1)
}

// breakage is something that is wrong, and what the doctor must say of it.
type breakage struct {
	name, says string
	cause      func(t *testing.T, d *demo) (mend func())
}

// without deletes an object, and makes it again to mend.
func without(object string) func(*testing.T, *demo) func() {
	return func(t *testing.T, d *demo) func() {
		var o map[string]any
		require.NoError(t, json.Unmarshal([]byte(d.kubectl(t, "get", object, "-o", "json")), &o))
		meta := o["metadata"].(map[string]any)
		for _, k := range []string{"uid", "resourceVersion", "creationTimestamp", "managedFields", "generation"} {
			delete(meta, k)
		}
		d.kubectl(t, "delete", object)
		return func() { d.create(t, o) }
	}
}

// patched changes an object, and changes it back to mend.
func patched(object string, broken, whole any, kind ...string) func(*testing.T, *demo) func() {
	return func(t *testing.T, d *demo) func() {
		change := func(p any) {
			b, err := json.Marshal(p)
			require.NoError(t, err)
			d.kubectl(t, append([]string{"patch", object, "-p", string(b)}, kind...)...)
		}
		change(broken)
		return func() { change(whole) }
	}
}

var breakages = []breakage{
	{"a Secret is missing", `keys +failed +Secret validator-1-keys: .*not found`, without("secret/validator-1-keys")},
	{"a Secret is malformed", `keys +failed +.*validator-2-keys`, func(t *testing.T, d *demo) func() {
		mend := without("secret/validator-2-keys")(t, d)
		d.create(t, map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "validator-2-keys"},
			"stringData": map[string]any{"priv_validator_key.json": "{}", "operator.mnemonic": "not words"}})
		return func() { d.kubectl(t, "delete", "secret/validator-2-keys"); mend() }
	}},
	{"the service account is missing", `permissions +failed +ServiceAccount rollcall-demo/rollcall does not exist`, without("serviceaccount/rollcall")},
	{"the service account lacks its role", `permissions +failed +ServiceAccount rollcall lacks permission to .*patch validatornetworks`, without("rolebinding/rollcall")},
	{"a workflow template is missing", `workflow templates +failed +WorkflowTemplate scale-down: .*not found`, without("workflowtemplate/scale-down")},
	{"images are mixed", `image +failed +versions are mixed: .*old`, patched("cronjob/verify",
		m{"spec": m{"jobTemplate": m{"spec": m{"template": m{"spec": m{"containers": []any{m{"name": "run", "image": "local.test/rollcall:old"}}}}}}}},
		m{"spec": m{"jobTemplate": m{"spec": m{"template": m{"spec": m{"containers": []any{m{"name": "run", "image": "local.test/rollcall:dev"}}}}}}}})},
	{"the RPC is elsewhere", `nodes' RPC +failed +validator-0 does not respond on port 26000`, patched("vnet/"+networkName,
		m{"spec": m{"chain": m{"rpc": "http://{pod}.validator.{namespace}:26000"}}}, m{"spec": m{"chain": m{"rpc": "http://{pod}.validator.{namespace}:26657"}}}, "--type=merge")},
	{"the StatefulSet has another name", `validators' pods +failed +.*nobody does not exist`, patched("vnet/"+networkName,
		m{"spec": m{"workload": m{"statefulSet": "nobody"}}}, m{"spec": m{"workload": m{"statefulSet": statefulSet}}}, "--type=merge")},
	{"a hand has scaled", `validators' pods +failed +StatefulSet validator is scaled to 7, but the desired count is 6`, func(t *testing.T, d *demo) func() {
		d.scaleSet(t, 7)
		return func() { d.scaleSet(t, 6) }
	}},
	{"Argo's controller is away", `Argo +failed +workflow .* no controller has started it`, func(t *testing.T, d *demo) func() {
		d.ok(t, "kubectl", "-n", "argo", "scale", "deployment/workflow-controller", "--replicas=0")
		d.ok(t, "kubectl", "-n", "argo", "wait", "--for=delete", "pod", "-l", "app=workflow-controller", "--timeout=1m")
		w := d.submit(t, "scale-up", 6, "network="+networkName)
		return func() {
			d.ok(t, "kubectl", "-n", "argo", "scale", "deployment/workflow-controller", "--replicas=1")
			require.Equal(t, "Succeeded", w.wait(t).phase)
		}
	}},
	{"a dead run holds the lock", `lock +failed +.*no longer exists`, func(t *testing.T, d *demo) func() {
		w := d.submit(t, "scale-up", 7, "network="+networkName, "lockWait=0s")
		d.untilHeld(t, w, nil)
		d.killWorkflow(t, w)
		return func() { d.at(t, 7) }
	}},
}

// killWorkflow kills all that a workflow runs, and deletes it with its pods: nobody
// gets to end well.
func (d *demo) killWorkflow(t *testing.T, w workflow) {
	t.Helper()
	signal := func(s syscall.Signal) {
		for pid := range processes(w, "") {
			_ = syscall.Kill(pid, s) // or it has just ended
		}
	}
	// The workflow goes before its processes do, or Argo would try it again in between.
	signal(syscall.SIGSTOP)
	d.kubectl(t, "delete", "workflow", w.name, "--wait=true")
	signal(syscall.SIGKILL)
	zero := int64(0)
	require.NoError(t, d.kube.CoreV1().Pods(namespace).DeleteCollection(request(t), metav1.DeleteOptions{GracePeriodSeconds: &zero},
		metav1.ListOptions{LabelSelector: "workflows.argoproj.io/workflow=" + w.name}))
	eventually(t, time.Minute, "the end of its pods", func(ctx context.Context) (bool, string) {
		l, err := d.kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "workflows.argoproj.io/workflow=" + w.name})
		if err != nil {
			return false, err.Error()
		}
		for _, p := range l.Items {
			if p.Status.Phase == corev1.PodRunning {
				return false, p.Name + " runs"
			}
		}
		return true, ""
	})
}

// create makes an object.
func (d *demo) create(t *testing.T, o map[string]any) {
	t.Helper()
	d.write(t, "create", o)
}

// write gives an object to a command of kubectl.
func (d *demo) write(t *testing.T, command string, o map[string]any) {
	t.Helper()
	b, err := json.Marshal(o)
	require.NoError(t, err)
	file := filepath.Join(folder(t), "object.json")
	require.NoError(t, os.WriteFile(file, b, 0o600))
	d.kubectl(t, command, "-f", file)
}

// folder is a folder for the test's files. t.TempDir has the test's name in its
// path, and kubectl takes a comma in a path for the end of it.
func folder(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "rollcall-e2e-") //nolint:usetesting // see above
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}
