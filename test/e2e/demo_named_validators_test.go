//go:build e2e

package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// namedValidators takes out, replaces and restarts validators by name.
func namedValidators(t *testing.T, d *demo) {
	d.at(t, 5)
	d.scene(t, "roll restarts a validator, and blocks go on", func(t *testing.T) string {
		return d.roll(t, statefulSet+"-2", 1)
	})
	d.scene(t, "remove takes out the second of five, and its pod runs on", func(t *testing.T) string {
		second := statefulSet + "-1"
		o := d.runNamed(t, "remove", second)
		record := d.resource(t)
		require.Equal(t, []string{second}, record.Spec.Retired)
		require.EqualValues(t, 4, record.Status.Signing)
		head := d.chain().heightNow(t)
		require.NotContains(t, d.chain().signers(t, head-1), record.Status.Roster[1].Address)
		require.EqualValues(t, 5, *d.set(t).Spec.Replicas, "one StatefulSet can't leave out an ordinal")
		return fmt.Sprintf("4 sign; %s", o.took.Round(1e9))
	})
	d.scene(t, "replace brings in another one before the first leaves", func(t *testing.T) string {
		o := d.runNamed(t, "replace", statefulSet+"-3")
		record := d.resource(t)
		require.EqualValues(t, 4, record.Status.Signing)
		require.True(t, record.Status.Roster[5].Signing)
		require.False(t, record.Status.Roster[3].Signing)
		return fmt.Sprintf("4 sign, among them %s-5; %s", statefulSet, o.took.Round(1e9))
	})
	d.scene(t, "who was taken out comes back", func(t *testing.T) string {
		d.patch(t, "vnet/"+networkName, m{"spec": m{"retired": []string{}}})
		require.Equal(t, "Succeeded", d.run(t, "scale-up", 6, "network="+networkName).phase)
		d.at(t, 5)
		require.Equal(t, "Succeeded", d.run(t, "scale-up", 5, "network="+networkName).phase)
		return d.requireSigning(t, 5)
	})
}

// runNamed runs an operation on validators by name, which must succeed.
func (d *demo) runNamed(t *testing.T, operation, names string) outcome {
	t.Helper()
	return d.submitNamed(t, operation, names).wait(t).succeeded(t)
}

func (d *demo) submitNamed(t *testing.T, operation, names string) workflow {
	t.Helper()
	return d.named(t, d.ok(t, "argo", "submit", "-n", namespace, "-o", "name", "workflows/"+operation+".yaml",
		"-p", "names="+names, "-p", "network="+networkName, "-p", "user=e2e"))
}

// running are the validators' pods, all of which must run.
func (d *demo) running(t *testing.T) map[types.UID]bool {
	t.Helper()
	all := map[types.UID]bool{}
	for _, p := range d.pods(t, "app.kubernetes.io/component=validator") {
		require.Equal(t, corev1.PodRunning, p.Status.Phase)
		all[p.UID] = true
	}
	return all
}

// fresh is how many of the validators' pods weren't there before.
func (d *demo) fresh(t *testing.T, before map[types.UID]bool) (n int) {
	t.Helper()
	for uid := range d.running(t) {
		if !before[uid] {
			n++
		}
	}
	return n
}

// roll restarts validators, and checks that these and no others have new pods.
func (d *demo) roll(t *testing.T, names string, restarts int) string {
	t.Helper()
	before, from := d.running(t), d.chain().heightNow(t)
	o := d.runNamed(t, "roll", names)
	require.Equal(t, restarts, d.fresh(t, before))
	pause := longestPause(d.chain().blocks(t, from, d.chain().heightNow(t)))
	d.requireQuorumKept(t, from)
	return fmt.Sprintf("longest pause %.1f s; %s; %s", pause.Seconds(), o.took.Round(1e9), d.requireSigning(t, 5))
}
