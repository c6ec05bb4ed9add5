//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// Real nodes follow their pods across real upgrades: a proposal, votes, and a program that
// can't run the block at the height.
func TestUpgrade(t *testing.T) {
	kubetest.Start(t) // first: it needs both processors while it starts
	t.Run("one StatefulSet", func(t *testing.T) {
		w, n := upgradeable(t, setup{})
		first := w.upgrade(t, n, "v2")

		t.Run("what is over isn't done again", func(t *testing.T) {
			before := w.pods(t, 4)
			e := w.must(t, "run", "again", map[string]string{"OPERATION": "upgrade", "HEIGHT": strconv.FormatInt(first, 10)})
			require.Contains(t, e.stdout, "Nothing to do.")
			e = w.run(t, "run", "later", map[string]string{"OPERATION": "upgrade", "HEIGHT": strconv.FormatInt(first, 10), "IMAGE": "chain:v3"})
			e.is(t, 2, fmt.Sprintf("has already passed the upgrade at height %d", first))
			require.Zero(t, changed(before, w.pods(t, 4)))
		})

		height := n.VoteForUpgrade("v3", voteBlocks)
		t.Run("no new template comes to the validators by itself before it", func(t *testing.T) {
			w.patchNetwork(t, `{"spec":{"drift":{"roll":true}}}`)
			w.annotate(t, "version", "3")
			before := w.pods(t, 4)
			e := w.reconciler(t)(nil)
			require.Equal(t, "reported", e.message.Outputs["outcome"], e.log)
			require.Contains(t, e.message.Message, fmt.Sprintf(`deferred until after upgrade "v3" at height %d`, height))
			require.Zero(t, changed(before, w.pods(t, 4)))
		})
		t.Run("a wrong image stays, and is mended while the chain stands", func(t *testing.T) {
			e := w.run(t, "run", "missing", map[string]string{"OPERATION": "upgrade", "IMAGE": missingImage, "TROUBLE_AFTER": "1s"})
			e.is(t, 6, fmt.Sprintf(`after upgrade "v3" at height %d`, height), "ErrImagePull: not found")
			require.Equal(t, missingImage, w.pod(t, 0).Spec.Containers[0].Image, "nothing is put back")
		})
		t.Run("reconcile ends the upgrade of a killed run", func(t *testing.T) {
			env := map[string]string{"OPERATION": "upgrade", "IMAGE": "chain:v3", "RUN_KIND": "Pod", "RUN_NAME": "gone"}
			p := w.start(t, "run", "killed", env)
			p.await(t, "replacing 4 pods")
			p.kill(t)
			e := w.reconciler(t)(nil) // which isn't told the image
			require.Equal(t, "repaired", e.message.Outputs["outcome"], e.log)
			require.Contains(t, e.stdout, "upgrade by tester ended unexpectedly in step roll")
			w.requireUpgraded(t, "chain:v3")
		})
	})
	t.Run("programs that change by themselves are watched", func(t *testing.T) {
		w, n := upgradeable(t, setup{pod: &corev1.PodSpec{Containers: []corev1.Container{
			{Name: "node", Image: "chain:both", Command: []string{"cosmovisor", "run", "start"}},
		}}})
		height := n.VoteForUpgrade("v2", voteBlocks)
		changeByThemselves(t, n, "v2")
		before := w.pods(t, 4)
		e := w.must(t, "run", "watch", map[string]string{"OPERATION": "upgrade"})
		require.Contains(t, e.stdout, "Image: chain:both switches to the new binary itself; no pod is replaced")
		require.Contains(t, e.log, "4 validators sign with the new binary")
		require.Greater(t, n.Height(0), height)
		require.Zero(t, changed(before, w.pods(t, 4)))
		w.requireUpgraded(t, "chain:both")
	})
	t.Run("a StatefulSet for each", func(t *testing.T) {
		w, n := upgradeable(t, setup{names: people[:5], network: func(spec map[string]any) {
			spec["workload"] = map[string]any{"statefulSet": "{name}-node", "names": []any{"alice", "bob", "carol", "dave"}}
			spec["keys"] = map[string]any{"secret": "{name}-keys"}
		}})
		w.upgrade(t, n, "v2")
	})
}

// changeByThemselves does to each node what cosmovisor does to its own: when the old program has
// written that it stops for an upgrade, the new one starts in its place.
func changeByThemselves(t *testing.T, n *localnet.Network, upgrade string) {
	t.Helper()
	var all sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(func() { stop(); all.Wait() })
	for i := range 4 {
		all.Go(func() {
			note := filepath.Join(n.Node(i).Home, "data", "upgrade-info.json")
			for ctx.Err() == nil {
				if _, err := os.Stat(note); err == nil {
					n.EndNode(i)
					n.UseVersion(i, upgrade)
					n.StartNode(i)
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
}

// voteBlocks is how far ahead an upgrade is proposed: the vote takes 10 seconds, and sending
// it as long on a busy machine.
const voteBlocks = 120

func upgradeable(t *testing.T, s setup) (*world, *localnet.Network) {
	t.Helper()
	w, n, _ := worldOn(t, localnet.Options{}, s)
	n.WaitHeight(0, 12)
	nodesOfPods(t, w, n, 4)
	return w, n
}

// upgrade has the chain vote for an upgrade, and brings it to the validators.
func (w *world) upgrade(t *testing.T, n *localnet.Network, name string) (height int64) {
	t.Helper()
	refuse := func(says string, more map[string]string) {
		env := map[string]string{"OPERATION": "upgrade"}
		maps.Copy(env, more)
		e := w.run(t, "run", "refused", env)
		e.is(t, 2, says)
	}
	image := map[string]string{"IMAGE": "chain:" + name}
	refuse("the chain has no upgrade planned", image)
	height = n.VoteForUpgrade(name, voteBlocks)
	refuse("there is nothing to deploy for upgrade", nil)
	refuse(fmt.Sprintf(`the chain plans upgrade %q at height %d, not at 5`, name, height), map[string]string{"HEIGHT": "5"})

	before := w.pods(t, 4)
	p := w.start(t, "run", "upgrade", map[string]string{"OPERATION": "upgrade", "IMAGE": "chain:" + name})
	p.await(t, fmt.Sprintf("to stop at height %d", height))
	require.Zero(t, changed(before, w.pods(t, 4)), "nobody goes before the height")
	e := p.succeeds(t)
	require.Equal(t, 1, strings.Count(e.stdout, fmt.Sprintf("Plan: upgrade %q at height %d", name, height)), e.stdout)
	require.Contains(t, e.stdout, "Image: none -> chain:"+name+"; 4 pods are replaced concurrently")
	require.Equal(t, 4, changed(before, w.pods(t, 4)))
	w.requireUpgraded(t, "chain:"+name)
	for line := range strings.Lines(e.log) {
		if strings.Contains(line, "longest gap") {
			t.Log(line)
		}
	}
	return height
}

func (w *world) requireUpgraded(t *testing.T, image string) {
	t.Helper()
	for i := range 4 {
		require.Equal(t, image, w.pod(t, i).Spec.Containers[0].Image)
	}
	require.EqualValues(t, 4, w.network(t).Status.Signing)
	w.requireFreeLock(t)
}
