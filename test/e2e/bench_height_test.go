//go:build e2e

package e2e

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

var oldHeight = flag.Int64("height", 5000, "the height of the old chain in bench-height")

// agedNamespace has a devnet of two validators. Each block needs both, so neither is jailed at any pace.
const agedNamespace = "aged"

// agedValidators allows three scale-ups in each of two ways, and one more. It is the devnet's --accounts.
const agedValidators = 9

// fastBlocks makes dozens of blocks a second.
const fastBlocks = `consensus.timeout_commit = "1ms"
consensus.peer_gossip_sleep_duration = "1ms"
p2p.flush_throttle_timeout = "1ms"
`

// benchHeight adds validators to a devnet while it is new, and again when it is old.
func benchHeight(t *testing.T, d *demo) {
	d.ok(t, "kubectl", "delete", "namespace", namespace) // the demo's nodes would share the CPUs
	manifest := filepath.Join(t.TempDir(), "devnet.yaml")
	d.ok(t, "sh", "-c", `kubectl rollcall new devnet --chain demo-chain --name "$0" --validators 2 --accounts 9 --without-reconcile \
		--image local.test/rollcall-demo-chain:dev --rollcall-image local.test/rollcall:dev --node-image local.test/rollcall-demo-chain:dev >"$1"`, agedNamespace, manifest)
	d.ok(t, "kubectl", "apply", "-f", manifest)
	d.awaitAgedHeight(t, 15)

	newChain := d.addOneByOne(t)
	d.ok(t, "kubectl", "rollcall", "-n", agedNamespace, "scale", "2")
	for ordinal := 2; ordinal < agedValidators-1; ordinal++ { // the last validator keeps its volume
		d.ok(t, "kubectl", "-n", agedNamespace, "delete", "pvc", fmt.Sprint("data-validator-", ordinal))
	}
	d.ageChain(t)
	oldChain := d.addOneByOne(t)

	compare := func(what string, onOld, onNew []time.Duration) {
		bench.Report(t, bench.AtMost(fmt.Sprintf("%s at height %d, over a new chain", what, *oldHeight), bench.Time,
			median(onOld)/median(onNew), 1.3, "times", fmt.Sprintf("%s s and %s s", list(onOld), list(onNew))))
	}
	compare("one more validator by argo submit", oldChain.bySubmit, newChain.bySubmit)
	compare("one more validator by the plugin", oldChain.byPlugin, newChain.byPlugin)
	compare("a validator with an outdated volume by the plugin", oldChain.last, newChain.last)
}

// scaleUps are the durations of adding one validator at a time.
type scaleUps struct {
	byPlugin, bySubmit []time.Duration
	last               []time.Duration // by the plugin
}

// addOneByOne scales from 2 validators to agedValidators, by the plugin and by argo submit in turn.
func (d *demo) addOneByOne(t *testing.T) (took scaleUps) {
	t.Helper()
	run := func(name string, args ...string) time.Duration {
		return timeOf(func() { t.Log(d.ok(t, name, args...)) })
	}
	byPlugin := func(to int) time.Duration {
		return run("kubectl", "rollcall", "-n", agedNamespace, "scale", strconv.Itoa(to))
	}
	for to := 3; to < agedValidators; to += 2 {
		took.byPlugin = append(took.byPlugin, byPlugin(to))
		took.bySubmit = append(took.bySubmit,
			run("argo", "submit", "-n", agedNamespace, "--wait", "--from", "workflowtemplate/scale-up", "-p", fmt.Sprint("validators=", to+1)))
	}
	took.last = []time.Duration{byPlugin(agedValidators)}
	return took
}

// ageChain lets the chain run without pauses up to oldHeight, and then restores its settings.
func (d *demo) ageChain(t *testing.T) {
	t.Helper()
	restartWith := func(config string) (previous string) {
		configMaps := d.kube.CoreV1().ConfigMaps(agedNamespace)
		settings, err := configMaps.Get(request(t), "chain-settings", metav1.GetOptions{})
		require.NoError(t, err)
		previous, settings.Data["config.toml"] = settings.Data["config.toml"], config
		_, err = configMaps.Update(request(t), settings, metav1.UpdateOptions{})
		require.NoError(t, err)
		d.ok(t, "kubectl", "-n", agedNamespace, "delete", "pod", "validator-0", "validator-1")
		return previous
	}
	usual := restartWith(fastBlocks)
	d.awaitAgedHeight(t, *oldHeight)
	restartWith(usual)
	// Rollcall measures the block interval on the latest blocks.
	d.awaitAgedHeight(t, d.awaitAgedHeight(t, *oldHeight)+silence)
}

// awaitAgedHeight waits until the devnet has reached a height, and returns its height.
func (d *demo) awaitAgedHeight(t *testing.T, height int64) (reached int64) {
	t.Helper()
	const slowestBlock = 200 * time.Millisecond // of fastBlocks, on a busy host
	node := chainview.InPod(d.kube.CoreV1().Pods(agedNamespace), "validator-0")
	eventuallyEvery(t, time.Second, runLimit+time.Duration(height)*slowestBlock, "blocks", func(ctx context.Context) (bool, string) {
		var err error
		reached, err = node.Height(ctx)
		return err == nil && reached >= height, fmt.Sprintf("block %d of %d (%v)", reached, height, err)
	})
	return reached
}
