//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// reapplyManifests applies the demo's own manifests again while five validators run. The manifests
// specify 4 validators, and add the watcher to a network that has none.
func reapplyManifests(stands time.Duration) func(*testing.T, *demo) {
	return func(t *testing.T, d *demo) { d.reapplyManifests(t, stands) }
}

func (d *demo) reapplyManifests(t *testing.T, stands time.Duration) {
	d.at(t, 5)
	t.Cleanup(func() { d.unwatched(t) })
	d.settled(t)
	const again = "kubectl kustomize manifests/overlays/demo | kubectl apply --server-side --force-conflicts -f -"

	d.scene(t, "an old manifest that is applied again stops and unstakes nobody", func(t *testing.T) string {
		pods, height := d.facts(t).Pods, d.chain().heightNow(t)
		doctor, _ := d.rollcall(t, "doctor")
		require.Regexp(t, `drift repair +warning +nothing reconciles network demo`, doctor)
		for range 2 { // as a tool does at every sync
			d.ok(t, "bash", "-o", "pipefail", "-c", again)
		}
		d.kubectl(t, "get", "cronjob/reconcile")
		d.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout=2m")
		doctor, _ = d.rollcall(t, "doctor")
		require.NotContains(t, doctor, "drift repair")
		d.kubectl(t, "wait", "--for=condition=Ready", "vnet/"+networkName, "--timeout=2m")
		until := time.Now().Add(stands)
		eventuallyEvery(t, 5*time.Second, stands+time.Minute, "the end of the time to stand", func(context.Context) (bool, string) {
			require.Equal(t, pods, d.facts(t).Pods, "the same pods")
			require.EqualValues(t, 5, *d.set(t).Spec.Replicas)
			require.EqualValues(t, 5, d.resource(t).Spec.Wanted)
			return time.Now().After(until), "it goes on"
		})
		require.Zero(t, d.chain().txs(t, height), "no transaction")
		head := d.chain().heightNow(t)
		require.Len(t, d.chain().signers(t, head-1), 5)
		require.Contains(t, d.ok(t, "kubectl", "rollcall", "-n", namespace, "status"), "kubectl specifies 4 validators, but the desired count is 5")
		return fmt.Sprintf("all five sign block %d, %s later", head-1, stands)
	})

	d.scene(t, "a changed manifest does what it says", func(t *testing.T) string {
		d.ok(t, "bash", "-o", "pipefail", "-c", "kubectl kustomize manifests/overlays/demo | sed 's/^  validators: 4$/  validators: 6/' | kubectl apply --server-side --force-conflicts -f -")
		d.awaitConverged(t, runLimit, 6)
		seen := d.requireSigning(t, 6)
		d.ok(t, "bash", "-o", "pipefail", "-c", again) // 4 is a change now
		d.awaitConverged(t, runLimit, 4)
		return seen + "; and back: " + d.requireSigning(t, 4)
	})
}
