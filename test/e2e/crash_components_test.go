//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/cosmos/go-bip39"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// outsideParts breaks what a run stands on while its transaction is on its way.
func (d *demo) outsideParts(t *testing.T) {
	for _, c := range []struct {
		name   string
		strike func(t *testing.T, w workflow)
	}{
		{"the API server is killed", func(t *testing.T, _ workflow) { d.killAPIServer(t) }},
		{"the node's kubelet is restarted", func(t *testing.T, _ workflow) { d.component(t, "restart", "kubelet") }},
		{"Argo's controller is deleted", func(t *testing.T, _ workflow) {
			d.ok(t, "kubectl", "-n", "argo", "delete", "pod", "-l", "app=workflow-controller", "--wait=false")
		}},
		{"the run's pod is evicted", func(t *testing.T, w workflow) {
			require.NoError(t, d.evict(request(t), d.podOf(t, w)))
		}},
	} {
		d.scene(t, c.name+" in the middle of stake", func(t *testing.T) string {
			d.at(t, 4)
			height := d.chain().heightNow(t)
			w := d.submit(t, "scale-up", 5, "lockWait=0s", "network="+networkName)
			d.untilHeld(t, w, []string{"stake", "verify-consensus"})
			start := time.Now()
			c.strike(t, w)
			w.wait(t).succeeded(t)
			seen := fmt.Sprintf("the run succeeded %s after it", time.Since(start).Round(time.Second))
			return fmt.Sprintf("%s; %s; %s", seen, d.requireSigning(t, 5), d.sent(t, height, 1))
		})
	}
}

// claims checks that a scale-down keeps the claim under either retention policy.
func (d *demo) claims(t *testing.T) {
	claim := fmt.Sprintf("data-%s-4", statefulSet)
	uid := func(t *testing.T) string {
		return d.kubectl(t, "get", "pvc", claim, "--ignore-not-found", "-o", "jsonpath={.metadata.uid}")
	}
	policy := func(t *testing.T, whenScaled string) {
		d.patch(t, "statefulset/"+statefulSet, m{"spec": m{"persistentVolumeClaimRetentionPolicy": m{"whenScaled": whenScaled}}})
	}
	for _, whenScaled := range []string{"Retain", "Delete"} {
		d.scene(t, "claims when scaled down: "+whenScaled, func(t *testing.T) string {
			policy(t, whenScaled)
			defer policy(t, "Retain")
			d.at(t, 5)
			before := uid(t)
			require.NotEmpty(t, before)
			d.at(t, 4)
			d.at(t, 5)
			require.Equal(t, before, uid(t), "the claim has the signing state")
			return d.requireSigning(t, 5)
		})
	}
}

// component acts on a part of the embedded cluster.
func (d *demo) component(t *testing.T, action, name string) {
	t.Helper()
	d.ok(t, "cluster", "--name", clusterName(), action, name)
}

// killAPIServer kills it and waits until it is there again.
func (d *demo) killAPIServer(t *testing.T) {
	t.Helper()
	d.component(t, "kill", "kube-apiserver")
	eventually(t, runLimit, "the API server", func(ctx context.Context) (bool, string) {
		_, err := d.readResource(ctx, networkName)
		return err == nil, fmt.Sprint(err)
	})
}

// partialFailure leaves one of three new validators without funds.
func (d *demo) partialFailure(t *testing.T) {
	d.scene(t, "three to stake and one without funds: the plan refuses, the next run stakes all three", func(t *testing.T) string {
		d.at(t, 4)
		height := d.chain().heightNow(t)
		poor := d.strangersKey(t, 5)
		o := d.run(t, "scale-up", 7, "lockWait=0s", "network="+networkName)
		require.Equal(t, "Failed", o.phase)
		f := o.failure(t)
		require.Equal(t, "plan", f.Step, f.Message)
		require.Equal(t, 7, f.ExitCode, f.Message)
		require.Contains(t, f.Message, "validator-5: insufficient funds")
		first := d.sent(t, height, 0)
		poor()
		d.run(t, "scale-up", 7, "lockWait=0s", "network="+networkName).succeeded(t)
		return fmt.Sprintf("%s, then: %s; %s; %s in all", first, clip(f.Message), d.requireSigning(t, 7), d.sent(t, height, 3))
	})
}

// neverStarts gives one of two new validators a volume that never comes.
func (d *demo) neverStarts(t *testing.T) {
	d.scene(t, "two to start and one that can't: the other is staked, the pod is taken back", func(t *testing.T) string {
		d.at(t, 7)
		height := d.chain().heightNow(t)
		defer d.withoutVolume(t, 8)()
		o := d.run(t, "scale-up", 9, "lockWait=0s", "network="+networkName, "readyTimeout=90s")
		require.Equal(t, "Failed", o.phase)
		f := o.failure(t)
		require.Equal(t, "stake", f.Step, f.Message)
		require.Equal(t, 6, f.ExitCode, f.Message)
		require.Contains(t, f.Message, fmt.Sprintf("validator-8 failed to start: still failing after 1m30s: pod %s-8 cannot be scheduled", statefulSet))
		sent := d.sent(t, height, 1)
		after := d.facts(t)
		require.EqualValues(t, 8, after.Replicas)
		require.EqualValues(t, 8, after.Network.Validators)
		d.run(t, "scale-up", 8, "lockWait=0s", "network="+networkName).succeeded(t)
		return fmt.Sprintf("%s: %s; then %s; %s in all", sent, clip(f.Message), d.requireSigning(t, 8), d.sent(t, height, 1))
	})
}

// strangersKey gives a validator the operator's key of an account that has
// nothing, and returns how to give it back its own.
func (d *demo) strangersKey(t *testing.T, ordinal int) func() {
	t.Helper()
	name := fmt.Sprintf("%s-%d-keys", statefulSet, ordinal)
	s, err := d.kube.CoreV1().Secrets(namespace).Get(request(t), name, metav1.GetOptions{})
	require.NoError(t, err)
	entropy, err := bip39.NewEntropy(256)
	require.NoError(t, err)
	mnemonic, err := bip39.NewMnemonic(entropy)
	require.NoError(t, err)
	mend := without("secret/"+name)(t, d)
	data := maps.Clone(s.Data)
	data["operator.mnemonic"] = []byte(mnemonic)
	b, err := json.Marshal(data) // as base64
	require.NoError(t, err)
	d.create(t, m{"apiVersion": "v1", "kind": "Secret", "metadata": m{"name": name}, "data": json.RawMessage(b)})
	return func() { d.kubectl(t, "delete", "secret", name); mend() }
}
