//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// upgradeDemo has the demo's chain vote for an upgrade, and brings it to the validators.
func upgradeDemo(t *testing.T, d *demo) {
	d.at(t, 5)
	d.scene(t, "a new image at the height that was voted for", func(t *testing.T) string {
		image := d.release(t, "v2")
		from := d.chain().heightNow(t)
		height := from + demoVoteBlocks
		d.vote(t, "v2", height)

		plan := d.ok(t, "kubectl", "rollcall", "-n", namespace, "upgrade", image, "--dry-run")
		require.Contains(t, plan, fmt.Sprintf(`Plan: upgrade "v2" at height %d, in `, height))
		require.Contains(t, plan, "5 pods are replaced concurrently")
		// Somebody slips first: no machine has that image, and the validators never hear of it.
		before := d.facts(t)
		d.untilItSays(t, `waiting: pod upgrade-.*, container main: (ErrImagePull|ImagePullBackOff)`, "upgrade", "local.test/nowhere:1")
		d.ok(t, "argo", "terminate", "-n", namespace, "@latest")
		d.requireUnchanged(t, before)

		out := d.upgradeDuringDrains(t, image)
		t.Log(out)
		require.Regexp(t, `try-image +`+image+` runs on Kubernetes node `, out)
		w := d.named(t, d.resource(t).Status.LastOperation.Run.Name)
		w.requireLog(t, d.ok(t, "argo", "logs", "-n", namespace, "--follow", w.name), `find-machines .*try-image.*done at height`)
		w.requireOutputs(t, "succeeded", "upgrade.* done at height")
		require.Contains(t, out, "5 validators sign with the new binary")

		pods, err := d.kube.CoreV1().Pods(namespace).List(request(t), metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=validator"})
		require.NoError(t, err)
		require.Len(t, pods.Items, 5)
		blocks := d.chain().blocks(t, from, d.chain().heightNow(t))
		stopped := blocks[height-blocks[0].Height].Time
		for _, p := range pods.Items {
			require.Equal(t, image, p.Spec.Containers[0].Image)
			t.Logf("%s: made %.0f s after the last block, its node started after %.0f s", p.Name,
				p.CreationTimestamp.Sub(stopped).Seconds(), p.Status.ContainerStatuses[0].State.Running.StartedAt.Sub(stopped).Seconds())
		}
		pause := longestPause(blocks)
		return fmt.Sprintf("%.1f s without a block; %s", pause.Seconds(), d.requireSigning(t, 5))
	})
}

// demoVoteBlocks is how far ahead an upgrade is proposed, in blocks of a second: 10 seconds are the
// vote, and on a busy machine nine commands and three evictions take their time before.
const demoVoteBlocks = 180

// upgradeDuringDrains runs an upgrade that must succeed, and returns the plugin's output. The node
// is cordoned for the image's trial, and the pod that waits for the height is deleted three times.
func (d *demo) upgradeDuringDrains(t *testing.T, image string) string {
	t.Helper()
	const upgrades = "rollcall.dev/operation=upgrade"
	old := map[types.UID]bool{}
	for _, p := range d.pods(t, upgrades) {
		old[p.UID] = true
	}
	// next waits for a new pod of a template that is in the state. Argo puts the template into the pod's name.
	next := func(template string, state func(corev1.Pod) bool) (found corev1.Pod) {
		eventually(t, runLimit, "a pod of template "+template, func(context.Context) (bool, string) {
			for _, p := range d.pods(t, upgrades) {
				if !old[p.UID] && state(p) && strings.Contains(p.Name, "-"+template+"-") {
					found, old[p.UID] = p, true
					return true, ""
				}
			}
			return false, "no such pod"
		})
		return found
	}
	var out string
	var code int
	ended := make(chan error, 1)
	go func() {
		var err error
		out, code, err = d.try(t.Context(), "kubectl", pluginArgs("upgrade", image)...)
		ended <- err
	}()

	node := next("find-machines", func(p corev1.Pod) bool { return p.Spec.NodeName != "" }).Spec.NodeName
	d.kubectl(t, "cordon", node)
	t.Cleanup(func() { d.kubectl(t, "uncordon", node) })
	next("try-image", func(p corev1.Pod) bool { return p.Status.Phase == corev1.PodSucceeded })
	d.kubectl(t, "uncordon", node)
	for range 3 {
		waiting := next("run", func(p corev1.Pod) bool { return p.Status.Phase == corev1.PodRunning })
		d.kubectl(t, "delete", "pod", waiting.Name, "--wait=false")
	}
	require.NoError(t, <-ended)
	require.Zero(t, code, out)
	return out
}

// release brings the image of a program to the machine that is the one for these upgrades.
func (d *demo) release(t *testing.T, upgrades string) (image string) {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "image.tar")
	image = "local.test/rollcall-demo-chain:" + strings.ReplaceAll(upgrades, " ", "-")
	d.ok(t, "images/demo-chain/image.sh", "bin", "--env", "DEMO_CHAIN_UPGRADES="+upgrades, "--tag", image, "--output", archive)
	d.ok(t, "bin/cluster", "--name", clusterName(), "load", archive)
	return image
}

// untilItSays runs the plugin until it has said something, and ends it as Ctrl-C does.
func (d *demo) untilItSays(t *testing.T, pattern string, args ...string) {
	t.Helper()
	said, err := os.Create(filepath.Join(t.TempDir(), "said"))
	require.NoError(t, err)
	c := exec.CommandContext(t.Context(), "kubectl", pluginArgs(args...)...)
	c.Dir, c.Stdout, c.Stderr = d.root, said, said
	require.NoError(t, c.Start())
	eventually(t, time.Minute, pattern, func(context.Context) (bool, string) {
		text, err := os.ReadFile(said.Name())
		return err == nil && regexp.MustCompile(pattern).Match(text), string(text)
	})
	require.NoError(t, c.Process.Signal(syscall.SIGINT))
	require.Error(t, c.Wait(), "the run goes on without it")
}

// vote has four validators vote for an upgrade, by the chain's own command line.
func (d *demo) vote(t *testing.T, name string, height int64) {
	t.Helper()
	d.audit.plannedHalts = append(d.audit.plannedHalts, height)
	voters := []int{0, 1, 2, 3}
	w := d.wallet(t, voters...)
	d.proposals++
	proposal := strconv.Itoa(d.proposals)
	require.NoError(t, w.send(t.Context(), 0, "tx", "upgrade", "software-upgrade", name, "--title", name, "--summary", name, "--deposit", "10000000stake",
		"--upgrade-height", strconv.FormatInt(height, 10), "--no-validate"))
	eventually(t, time.Minute, "the proposal", func(ctx context.Context) (bool, string) {
		err := w.run(ctx, "", "query", "gov", "proposal", proposal, "--node", w.node)
		return err == nil, fmt.Sprint(err)
	})
	for _, i := range voters {
		require.NoError(t, w.send(t.Context(), i, "tx", "gov", "vote", proposal, "yes"))
	}
	eventually(t, time.Minute, "the vote's end", func(context.Context) (bool, string) {
		out, _ := d.command(t, "kubectl", "rollcall", "-n", namespace, "upgrade", "--dry-run")
		return strings.Contains(out, fmt.Sprintf("upgrade %q at height %d", name, height)), out
	})
}
