//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// mainStory takes the network from the demo's 5 to 7, to 4, to 5, to 6 and to 7 again,
// by the commands of the demo's tutorial as far as they go.
func mainStory(t *testing.T, d *demo) {
	d.watched(t) // as after make demo
	readme := quickStart(t, d)
	addresses := map[int]string{} // consensus addresses by ordinal, the first time

	d.scene(t, "argo submit --log takes 5 validators to 7", func(t *testing.T) string {
		d.at(t, 5)
		before := d.chain().heightNow(t)
		start := time.Now()
		w := readme.submit(t, d, "argo submit --log workflows/scale-up.yaml -p validators=7")
		w.wait(t).succeeded(t)
		const proof = `verified at height \d+: 7 validators signed 5 (?:blocks in a row|recent blocks)` // a busy host has late votes
		w.requireLog(t, readme.last, `Plan: scale-up from 5 to 7.*validator-6 staked.*`+proof+`.*lock released`)
		w.requireOutputs(t, "succeeded", proof)
		for _, e := range d.resource(t).Status.Roster {
			addresses[int(e.Ordinal)] = e.Address
		}
		return fmt.Sprintf("%s; %s; %s", d.requireSigning(t, 7), d.sent(t, before, 2), time.Since(start).Round(time.Second))
	})

	d.scene(t, "7 again succeeds, sends nothing, changes nothing", func(t *testing.T) string {
		d.at(t, 7)
		before, height := d.facts(t), d.chain().heightNow(t)
		readme.submit(t, d, "argo submit --log workflows/scale-up.yaml -p validators=7").wait(t).succeeded(t)
		d.requireUnchanged(t, before)
		d.requireFree(t, networkName)
		return fmt.Sprintf("%s; StatefulSet, spec, roster, pods and account sequences as before", d.sent(t, height, 0))
	})

	d.scene(t, "scale-down to 4: the chain goes on, validators leave before their pods", func(t *testing.T) string {
		d.at(t, 7)
		return scaleDownSafely(t, d, readme)
	})

	d.scene(t, "3 is refused", func(t *testing.T) string {
		d.at(t, 4)
		before := d.facts(t)
		w := readme.submit(t, d, "argo submit --log --wait workflows/scale-down.yaml -p validators=3")
		o := w.wait(t)
		w.requireLog(t, readme.last, `error: [^\n]*minimum.*next: `)
		require.Equal(t, "Failed", o.phase)
		d.requireUnchanged(t, before)
		return clip(o.message)
	})

	d.scene(t, "kubectl rollcall scale takes 4 validators to 5", func(t *testing.T) string {
		for _, command := range []string{"kubectl get vnet,dlock", "kubectl describe vnet demo", "kubectl rollcall status"} {
			out, code := readme.run(t, d, command)
			require.Zero(t, code, out)
		}
		d.at(t, 4)
		before := d.chain().heightNow(t)
		out, code := readme.run(t, d, `kubectl rollcall scale 5 --reason "quieter"`)
		require.Zero(t, code, out)
		require.Regexp(t, `(?s)Plan: .*validator-4 staked.*verified at height`, out)
		require.LessOrEqual(t, strings.Count(out, "\n")-strings.Count(out, " waiting: "), 9, "lines besides the waits, whose number depends on the host:\n%s", out)
		return d.requireSigning(t, 5) + "; " + d.sent(t, before, 1)
	})

	d.scene(t, "the watcher stakes a node that kubectl has started", func(t *testing.T) string {
		d.at(t, 5)
		before := d.chain().heightNow(t)
		for _, command := range []string{
			"kubectl scale statefulset validator --replicas=6", "kubectl wait vnet demo --for=jsonpath={.status.signing}=6 --timeout=3m",
		} {
			out, code := readme.run(t, d, command)
			require.Zero(t, code, out)
		}
		d.settled(t)
		readme.finish(t, d)
		return d.requireSigning(t, 6) + "; " + d.sent(t, before, 1)
	})

	d.scene(t, "argo submit --from workflowtemplate, up to 7 again: the same keys sign again", func(t *testing.T) string {
		d.at(t, 6)
		before := d.chain().heightNow(t)
		w := d.named(t, d.ok(t, "argo", "submit", "-n", namespace, "--wait", "-o", "name",
			"--from", "workflowtemplate/scale-up", "-p", "validators=7"))
		w.wait(t).succeeded(t)
		seen := d.requireSigning(t, 7)
		for _, e := range d.resource(t).Status.Roster {
			if a := addresses[int(e.Ordinal)]; a != "" {
				require.Equal(t, a, e.Address, "consensus address of validator %d", e.Ordinal)
			}
		}
		return seen + " with the addresses of before; " + d.sent(t, before, 1)
	})
}

func dryRunWorkflow(t *testing.T, d *demo) {
	d.scene(t, "a dry run prints the plan, changes nothing and takes no lock", func(t *testing.T) string {
		d.at(t, 7)
		before, height := d.facts(t), d.chain().heightNow(t)
		lock, err := d.lock(request(t), networkName)
		require.NoError(t, err)
		o := d.run(t, "scale-down", 4, "dryRun=true").succeeded(t)
		d.requireUnchanged(t, before)
		after, err := d.lock(request(t), networkName)
		require.NoError(t, err)
		require.Equal(t, lock, after, "the lock was touched")
		plan := o.step(t, "plan")
		require.Contains(t, plan.Message, "from 7 to 4")
		return plan.Message + "; " + d.sent(t, height, 0)
	})
}

// sent checks how many transactions the chain took in since a height.
func (d *demo) sent(t *testing.T, since int64, want int64) string {
	t.Helper()
	n := d.chain().txs(t, since)
	require.Equal(t, want, n, "transactions in blocks after %d", since)
	if n == 1 {
		return "1 transaction"
	}
	return fmt.Sprintf("%d transactions", n)
}

// requireSigning checks what an operation that succeeded leaves behind.
func (d *demo) requireSigning(t *testing.T, n int) string {
	t.Helper()
	seen := d.requireConverged(t, n)
	require.Equal(t, v1alpha1.OperationSucceeded, d.resource(t).Status.LastOperation.Phase)
	return seen
}

// requireConverged checks, on the chain and in the record, that exactly the first
// n validators of the deployment are in consensus and sign.
func (d *demo) requireConverged(t *testing.T, n int) string {
	t.Helper()
	d.requireFree(t, networkName)
	record := d.resource(t)
	require.EqualValues(t, n, record.Spec.Validators)
	require.EqualValues(t, n, record.Status.Bonded)
	require.EqualValues(t, n, *d.set(t).Spec.Replicas)

	head := d.chain().heightNow(t)
	set := d.chain().validators(t, head)
	require.Len(t, set, n, "consensus set at height %d", head)
	signed := map[string]int{}
	const window = 5
	for h := head - window; h < head; h++ {
		for _, a := range d.chain().signers(t, h) {
			signed[a]++
		}
	}
	for _, e := range record.Status.Roster {
		if int(e.Ordinal) < n {
			require.Contains(t, set, e.Address, "validator %d at height %d", e.Ordinal, head)
			require.NotZero(t, signed[e.Address], "validator %d signed none of %d blocks up to %d", e.Ordinal, window, head)
		} else {
			require.NotContains(t, set, e.Address, "validator %d at height %d", e.Ordinal, head)
		}
	}
	return fmt.Sprintf("%d validators in the set at height %d, all sign", n, head)
}

// scaleDownSafely goes from 7 to 4 and checks the order of things on the chain's
// own clock.
func scaleDownSafely(t *testing.T, d *demo, readme *session) string {
	leaving := map[string]string{} // pod: consensus address
	for _, e := range d.resource(t).Status.Roster {
		if e.Ordinal >= 4 && e.Ordinal < 7 {
			leaving[fmt.Sprintf("%s-%d", statefulSet, e.Ordinal)] = e.Address
		}
	}
	require.Len(t, leaving, 3)
	heights := d.watchHeights(t)
	begin := time.Now()
	o := readme.submit(t, d, "argo submit --log workflows/scale-down.yaml -p validators=4").wait(t)
	heights.stop()
	require.Equal(t, "Succeeded", o.phase, o.message)

	require.Zero(t, heights.fails, "the chain didn't answer: %v", heights.err)
	d.requireQuorumKept(t, heights.from)
	blocks := d.chain().blocks(t, heights.from, heights.last)
	pause := longestPause(blocks)

	var order []string
	for pod, address := range leaving {
		stopped := d.logs.stoppedAt(t, pod)
		require.True(t, stopped.After(begin.Add(-time.Second)), "pod %s was stopped at %s, before the run", pod, stopped)
		at, err := heightAt(blocks, stopped)
		require.NoError(t, err)
		left := d.chain().firstOut(t, address, heights.from, heights.last)
		require.Less(t, left, at, "%s left the set at height %d, its pod was stopped at %d", pod, left, at)
		order = append(order, fmt.Sprintf("%s left at %d, stopped at %d", pod, left, at))
	}
	slices.Sort(order)
	requireOrder(t, d, o.name)
	return fmt.Sprintf("longest pause %.1f s (from outside %.1f s) in %d blocks; %s; %s",
		pause.Seconds(), heights.gap.Seconds(), len(blocks), strings.Join(order, ", "), d.requireSigning(t, 4))
}

// requireOrder checks the story that the events of a scale-down tell: unstaked,
// then scaled, then proven to stay out of consensus.
func requireOrder(t *testing.T, d *demo, run string) {
	t.Helper()
	at := map[string]time.Time{}
	for _, reason := range []string{"Unstaked", "Verified", "Scaled"} {
		l, err := d.kube.CoreV1().Events(namespace).List(request(t), metav1.ListOptions{FieldSelector: "involvedObject.kind=ValidatorNetwork,reason=" + reason})
		require.NoError(t, err)
		for _, e := range l.Items {
			if e.ReportingInstance == run && e.EventTime.After(at[reason]) {
				at[reason] = e.EventTime.Time
			}
		}
		require.False(t, at[reason].IsZero(), "no event %s of %s", reason, run)
	}
	require.True(t, at["Unstaked"].Before(at["Scaled"]), "%v", at)
	require.True(t, at["Scaled"].Before(at["Verified"]), "%v", at)
}
