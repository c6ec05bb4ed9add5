//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func scaleWithMissingImage(t *testing.T, d *demo) {
	d.scene(t, "an image that is missing is taken back soon", func(t *testing.T) string { return takeBackMissingImage(t, d) })
}

// lateResources delays or evicts what a run needs, on the real kubelet.
func lateResources(t *testing.T, d *demo) {
	d.scene(t, "a volume that comes 90 s late is waited for", func(t *testing.T) string { return lateVolume(t, d) })
	d.scene(t, "the run's own pod is evicted by the kubelet: the run goes on by itself", func(t *testing.T) string { return evicted(t, d) })
	d.scene(t, "a container that fails four times first is waited for", func(t *testing.T) string { return failsFirst(t, d) })
	d.scene(t, "an Argo controller with an instance id", func(t *testing.T) string { return instanceID(t, d) })
}

// withoutVolume gives a new validator a claim that nobody serves, until come is called.
func (d *demo) withoutVolume(t *testing.T, ordinal int) (come func()) {
	t.Helper()
	claim := fmt.Sprintf("data-%s-%d", statefulSet, ordinal)
	d.kubectl(t, "delete", "pvc", claim, "--ignore-not-found")
	d.create(t, m{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": m{"name": claim}, "spec": m{
		"storageClassName": "none", "accessModes": []string{"ReadWriteOncePod"}, "resources": m{"requests": m{"storage": "1Gi"}},
	}})
	return func() { d.kubectl(t, "delete", "pvc", claim) } // the StatefulSet makes a proper one
}

func lateVolume(t *testing.T, d *demo) string {
	const late = 90 * time.Second
	d.at(t, 5)
	come := d.withoutVolume(t, 5)
	w := d.submit(t, "scale-up", 6, "network="+networkName)
	eventually(t, runLimit, "the volume's time", func(ctx context.Context) (bool, string) {
		p, err := d.kube.CoreV1().Pods(namespace).Get(ctx, statefulSet+"-5", metav1.GetOptions{})
		if err != nil {
			return false, err.Error()
		}
		return time.Since(p.CreationTimestamp.Time) > late, "it is waited for"
	})
	log := d.log(t, namespace, d.podOf(t, w), "wait-ready")
	require.Contains(t, log, fmt.Sprintf("pod %s-5 cannot be scheduled", statefulSet), "the scheduler's own reason")
	come()
	o := w.wait(t).succeeded(t)
	return fmt.Sprintf("%s after %s", d.requireSigning(t, 6), o.took.Round(time.Second))
}

// evicted lets a run's pod use more of its machine's disk than it may, while it waits for
// a volume.
func evicted(t *testing.T, d *demo) string {
	d.at(t, 5)
	height := d.chain().heightNow(t)
	come := d.withoutVolume(t, 5)
	// A limit for the volume that Argo gives to all containers, beside what the template
	// says of pods; Argo's executor alone has some hundred megabytes there.
	const limit, much = "600Mi", 700 << 20
	patch := d.kubectl(t, "get", "workflowtemplate", "scale-up", "-o", "jsonpath={.spec.podSpecPatch}") +
		"\nvolumes: [{name: var-run-argo, emptyDir: {sizeLimit: " + limit + "}}]\n"
	name := fmt.Sprintf("evicted-%d", time.Now().UnixMilli())
	d.create(t, m{"apiVersion": "argoproj.io/v1alpha1", "kind": "Workflow", "metadata": m{"name": name}, "spec": m{
		"workflowTemplateRef": m{"name": "scale-up"}, "podSpecPatch": patch,
		"arguments": m{"parameters": []m{{"name": "validators", "value": "6"}, {"name": "network", "value": networkName}}},
	}})
	w := d.named(t, name)
	d.untilHeld(t, w, []string{"wait-ready"})
	pid, pod := process(w, "release-lock") // it waits for its turn all the while
	require.NotZero(t, pid, "the run has no process")
	file, err := os.Create(fmt.Sprintf("/proc/%d/root/var/run/argo/filler", pid))
	require.NoError(t, err)
	require.NoError(t, syscall.Fallocate(int(file.Fd()), 0, 0, much))
	require.NoError(t, file.Close())
	var why string
	eventually(t, runLimit, "the eviction", func(ctx context.Context) (bool, string) {
		p, err := d.kube.CoreV1().Pods(namespace).Get(ctx, pod, metav1.GetOptions{})
		if err != nil {
			return false, err.Error()
		}
		why = p.Status.Message
		return p.Status.Reason == "Evicted", string(p.Status.Phase)
	})
	come()
	w.wait(t).succeeded(t)
	out := d.ok(t, "kubectl", pluginArgs("follow", name)...)
	t.Log(out)
	require.Contains(t, out, "verified at height", "the retry's proof, although the evicted pod has lost its logs")
	return fmt.Sprintf("%s; %s; %s in all", clip(why), d.requireSigning(t, 6), d.sent(t, height, 1))
}

// failsFirst kills a new validator's node four times, as soon as it starts.
func failsFirst(t *testing.T, d *demo) string {
	const failures = 4
	d.at(t, 5)
	w := d.submit(t, "scale-up", 6, "network="+networkName)
	pod := statefulSet + "-5"
	var restarts, kills int32
	eventuallyEvery(t, seekEvery, runLimit, "its failures", func(ctx context.Context) (bool, string) {
		p, err := d.kube.CoreV1().Pods(namespace).Get(ctx, pod, metav1.GetOptions{})
		if err != nil {
			return false, err.Error()
		}
		for _, c := range p.Status.ContainerStatuses {
			restarts = c.RestartCount
			if c.State.Running == nil || restarts < kills || kills == failures {
				continue // it may be an old word of a container that is dead already
			}
			for _, pid := range nodesOf(pod) {
				if syscall.Kill(pid, syscall.SIGKILL) == nil {
					kills = restarts + 1
				}
			}
		}
		return restarts >= failures, fmt.Sprintf("%d restarts", restarts)
	})
	o := w.wait(t).succeeded(t)
	return fmt.Sprintf("%d restarts; %s after %s", restarts, d.requireSigning(t, 6), o.took.Round(time.Second))
}

// missingImage lets only new validators have an image that isn't there.
func takeBackMissingImage(t *testing.T, d *demo) string {
	d.at(t, 5)
	before, height := d.facts(t), d.chain().heightNow(t)
	node := d.set(t).Spec.Template.Spec.Containers[0]
	image := func(name, policy string) {
		d.kubectl(t, "patch", "statefulset/"+statefulSet, "-p",
			fmt.Sprintf(`{"spec":{"template":{"spec":{"containers":[{"name":%q,"image":%q,"imagePullPolicy":%q}]}}}}`, node.Name, name, policy))
	}
	partition := func(n int) {
		d.patch(t, "statefulset/"+statefulSet, m{"spec": m{"updateStrategy": m{"type": "RollingUpdate", "rollingUpdate": m{"partition": n}}}})
	}
	partition(5)
	image("local.test/nowhere:1", "Never")
	defer func() {
		image(node.Image, string(node.ImagePullPolicy))
		partition(0)
	}()
	o := d.run(t, "scale-up", 6, "network="+networkName, "troubleAfter=10s")
	require.Equal(t, "Failed", o.phase)
	f := o.failure(t)
	require.Equal(t, "wait-ready", f.Step, f.Message)
	require.Equal(t, 6, f.ExitCode, f.Message)
	require.Regexp(t, `validator-5 failed to start: pod \S+, container node: \S*Image\S*: .*nowhere`, f.Message)
	after := d.facts(t)
	require.EqualValues(t, 5, after.Replicas)
	require.EqualValues(t, 5, after.Network.Validators)
	require.Equal(t, before.Pods, after.Pods)
	return fmt.Sprintf("%s after %s: %s", d.sent(t, height, 0), o.took.Round(time.Second), clip(f.Message))
}

// configureArgo sets an entry of the controller's ConfigMap to a JSON value, and restarts the controller.
func (d *demo) configureArgo(t *testing.T, key, value string) {
	t.Helper()
	d.ok(t, "kubectl", "-n", "argo", "patch", "configmap", "workflow-controller-configmap", "--type=merge", "-p", fmt.Sprintf(`{"data":{%q:%s}}`, key, value))
	d.ok(t, "kubectl", "-n", "argo", "rollout", "restart", "deployment/workflow-controller")
	d.ok(t, "kubectl", "-n", "argo", "rollout", "status", "deployment/workflow-controller", "--timeout=2m")
}

// instanceID makes Argo's controller serve only workflows with its own label.
func instanceID(t *testing.T, d *demo) string {
	d.at(t, 5)
	d.configureArgo(t, "instanceID", `"team-a"`)
	defer func() {
		d.configureArgo(t, "instanceID", "null")
		// What is found out from now on is again that there is none.
		n := int(*d.set(t).Spec.Replicas)
		require.Equal(t, "Succeeded", d.run(t, "scale-up", n, "network="+networkName, "dryRun=true").phase)
	}()
	out, code := d.rollcall(t, "scale", "6", "--instanceid=")
	require.Equal(t, 2, code, out)
	require.Contains(t, out, "no Argo controller has picked up workflow")
	require.Contains(t, out, "it was deleted and nothing was changed")
	for _, args := range [][]string{{"scale", "6", "--instanceid=team-a"}, {"scale", "5"}} {
		out, code = d.rollcall(t, args...)
		require.Zero(t, code, out)
	}
	// The plugin ends before Argo does, and no other controller would finish these workflows.
	d.kubectl(t, "wait", "workflows", "-l", "workflows.argoproj.io/controller-instanceid=team-a", "--for=condition=Completed", "--timeout=2m")
	l, err := d.dynamic.Resource(workflowResource).Namespace(namespace).List(request(t), metav1.ListOptions{LabelSelector: "workflows.argoproj.io/controller-instanceid=team-a"})
	require.NoError(t, err)
	require.Len(t, l.Items, 2)
	return "told, given, then found out; " + d.requireSigning(t, 5)
}
