//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// benchBatches compares a roll of 13 validators in the largest safe batches with one at a time.
func (d *demo) benchBatches(t *testing.T) {
	const validators = 13
	d.at(t, validators)
	from := d.chain().heightNow(t)
	roll := func(atOnce string) float64 {
		d.settledChain(t, validators)
		return timeOf(func() { d.ok(t, "kubectl", pluginArgs("roll", "--at-once", atOnce)...) }).Seconds()
	}
	auto, single := roll("auto"), roll("1")
	bench.Report(t, bench.AtMost("roll of 13 with --at-once auto, over one at a time", bench.Time, auto/single, 0.5, "times", fmt.Sprintf("%.1f s and %.1f s", auto, single)))
	d.benchFaults(t, "the rolls of 13", from)
}

// benchRolls compares a roll of 4 with a hand that has Kubernetes restart one after another,
// the next when the last one signs.
func (d *demo) benchRolls(t *testing.T) {
	d.at(t, 4)
	first := d.chain().heightNow(t)
	var took, byHand, gap, gapByHand []time.Duration
	var pace float64
	for range *rounds {
		d.settledChain(t, 4)
		from := d.chain().heightNow(t)
		byHand = append(byHand, d.rollByHand(t, 4))
		blocks := d.chain().blocks(t, from, d.chain().heightNow(t))
		gapByHand = append(gapByHand, longestPause(blocks))

		d.settledChain(t, 4)
		from = d.chain().heightNow(t)
		took = append(took, d.timedRoll(t))
		blocks = d.chain().blocks(t, from, d.chain().heightNow(t))
		gap = append(gap, longestPause(blocks))
		pace = medianPause(blocks)
	}
	bench.Report(t, bench.AtMost("roll of 4 over a hand that waits for the proof", bench.Time, median(took)/median(byHand), 1.25, "times",
		fmt.Sprintf("medians %.1f s and %.1f s; by run: %s; by hand: %s", median(took), median(byHand), list(took), list(byHand))))
	bench.Report(t, bench.AtMost("longest gap between blocks in a roll over that by hand", bench.Time, median(gap)/median(gapByHand), 1.1, "times",
		fmt.Sprintf("by run: %s s; by hand: %s s", list(gap), list(gapByHand))))
	bench.Report(t, bench.AtMost("longest gap between blocks in a roll", bench.Time, slices.Max(gap).Seconds()/pace, 4, "block times",
		fmt.Sprintf("%s s, with a block every %.2f s", list(gap), pace)))
	d.settledChain(t, 4)
	silent := d.rollWithOneSilent(t)
	bench.Report(t, bench.AtMost("the same, with a validator that was ready and silent before", bench.Time, silent.Seconds()/pace, 4, "block times",
		fmt.Sprintf("%.1f s", silent.Seconds())))
	d.benchFaults(t, "the rolls of 4", first)
}

// medianPause is the time between two blocks, in seconds.
func medianPause(blocks []chainview.Block) float64 {
	var all []time.Duration
	for i := 1; i < len(blocks); i++ {
		all = append(all, blocks[i].Time.Sub(blocks[i-1].Time))
	}
	return median(all)
}

// timedRoll restarts all validators by a workflow, from argo submit to Succeeded.
func (d *demo) timedRoll(t *testing.T) time.Duration {
	t.Helper()
	start := time.Now()
	w := d.submitNamed(t, "roll", "")
	o := w.wait(t).succeeded(t)
	return w.submitted.Sub(start) + o.took
}

// partition lets Kubernetes bring the present template to the validators from an ordinal on.
func (d *demo) partition(t *testing.T, from int) {
	t.Helper()
	_, err := d.kube.AppsV1().StatefulSets(namespace).Patch(request(t), statefulSet, types.MergePatchType,
		fmt.Appendf(nil, `{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":%d}}}}`, from), metav1.PatchOptions{})
	require.NoError(t, err)
}

// rollByHand restarts n validators, from the highest ordinal down.
func (d *demo) rollByHand(t *testing.T, n int) time.Duration {
	t.Helper()
	d.partition(t, n)
	proof := int(d.resource(t).Spec.Safety.SignedBlocks)
	start := time.Now()
	d.kubectl(t, "rollout", "restart", "statefulset/"+statefulSet)
	for ordinal := n - 1; ordinal >= 0; ordinal-- {
		before := d.podNow(t, ordinal)
		d.partition(t, ordinal)
		d.signsAgain(t, ordinal, n, before, proof)
	}
	return time.Since(start)
}

func (d *demo) podNow(t *testing.T, ordinal int) types.UID {
	t.Helper()
	p, err := d.kube.CoreV1().Pods(namespace).Get(request(t), roster.PodName(statefulSet, ordinal), metav1.GetOptions{})
	require.NoError(t, err)
	return p.UID
}

// signsAgain waits until one of n validators has another pod, which is ready and has signed so
// many blocks in a row since.
func (d *demo) signsAgain(t *testing.T, ordinal, n int, before types.UID, proof int) {
	t.Helper()
	address, witness := d.address(t, ordinal), d.chainAt(roster.PodName(statefulSet, (ordinal+1)%n))
	var next int64 // height to look at
	signed := 0
	eventuallyEvery(t, 100*time.Millisecond, runLimit, "signatures of "+roster.PodName(statefulSet, ordinal), func(ctx context.Context) (bool, string) {
		p, err := d.kube.CoreV1().Pods(namespace).Get(ctx, roster.PodName(statefulSet, ordinal), metav1.GetOptions{})
		if err != nil || p.UID == before || !workload.IsReady(p) {
			return false, fmt.Sprint("no new pod that is ready: ", err)
		}
		head, err := witness.Height(ctx)
		if err != nil {
			return false, err.Error()
		}
		if next == 0 {
			next = head + 1
		}
		for ; next < head; next++ {
			signed++
			if !slices.Contains(witness.signers(t, next), address) {
				signed = 0
			}
		}
		return signed >= proof, fmt.Sprintf("%d of %d blocks", signed, proof)
	})
}

// rollWithOneSilent restarts all while one validator is ready, and doesn't sign. It returns the
// longest time without a block.
func (d *demo) rollWithOneSilent(t *testing.T) time.Duration {
	t.Helper()
	from := d.silence(t, 3)
	d.timedRoll(t)
	d.settledChain(t, 4)
	return longestPause(d.chain().blocks(t, from, d.chain().heightNow(t)))
}

// benchUpgrades compares the halt at an upgrade's height with that under a script. One halt varies by several seconds, because a
// restarted node dials its peers after a random delay, and again five seconds later if they were not up yet.
func (d *demo) benchUpgrades(t *testing.T) {
	const each = 3
	d.at(t, 4)
	d.settledChain(t, 4)
	from := d.chain().heightNow(t)
	var upgrades []string
	var halts, reactions [2][]time.Duration
	for i := range 2 * each {
		upgrades = append(upgrades, fmt.Sprint("v", i+2))
		side := i / each
		image, height := d.plannedRelease(t, strings.Join(upgrades, " "), []int64{blocksForVote + blocksForWorkflow, blocksForVote}[side])
		deleted := d.firstDeletion(t)
		if side == 0 {
			d.ok(t, "kubectl", "rollcall", "-n", namespace, "upgrade", image)
		} else {
			d.upgradeByScript(t, image, height)
		}
		halts[side] = append(halts[side], d.stood(t, height))
		committed := d.chain().blocks(t, height+1, height+1)[0].Time // a header has the time of the previous commit
		reactions[side] = append(reactions[side], (<-deleted).Sub(committed))
	}
	bench.Report(t, bench.AtMost("time without a block in an upgrade, over the baseline", bench.Time, median(halts[0])/median(halts[1]), 1.1, "times",
		fmt.Sprintf("medians of %s s and %s s; of that, until the first deletion: %s s and %s s",
			list(halts[0]), list(halts[1]), list(reactions[0]), list(reactions[1]))))
	d.benchFaults(t, "the upgrades", from)
}

const validatorPods = "app.kubernetes.io/component=validator"

func (d *demo) upgradeByScript(t *testing.T, image string, height int64) {
	t.Helper()
	d.patch(t, "statefulset/"+statefulSet, m{"spec": m{"updateStrategy": m{"type": "OnDelete", "rollingUpdate": nil}}})
	eventuallyEvery(t, 100*time.Millisecond, runLimit, "the upgrade's height", func(ctx context.Context) (bool, string) {
		h, err := d.chain().Height(ctx)
		return err == nil && h == height, fmt.Sprintf("height %d (%v)", h, err)
	})
	d.kubectl(t, "set", "image", "statefulset/"+statefulSet, d.set(t).Spec.Template.Spec.Containers[0].Name+"="+image)
	d.kubectl(t, "delete", "pods", "-l", validatorPods, "--wait=false")
}

// firstDeletion delivers the time at which the next pod of a validator is deleted.
func (d *demo) firstDeletion(t *testing.T) <-chan time.Time {
	t.Helper()
	events, err := d.kube.CoreV1().Pods(namespace).Watch(t.Context(), metav1.ListOptions{LabelSelector: validatorPods})
	require.NoError(t, err)
	at := make(chan time.Time, 1)
	go func() {
		defer close(at)
		defer events.Stop()
		for e := range events.ResultChan() {
			if pod, ok := e.Object.(metav1.Object); ok && pod.GetDeletionTimestamp() != nil {
				at <- time.Now()
				return
			}
		}
	}()
	return at
}

// How many one-second blocks an upgrade's preparation takes: the vote lasts 10 seconds, and the
// workflow starts three pods in turn.
const (
	blocksForVote     = 25
	blocksForWorkflow = 25
)

// plannedRelease brings the image of a program to the machine, and has the chain vote for the
// last of its upgrades.
func (d *demo) plannedRelease(t *testing.T, upgrades string, blocksAhead int64) (image string, height int64) {
	t.Helper()
	image = d.release(t, upgrades)
	height = d.chain().heightNow(t) + blocksAhead
	d.vote(t, upgrades[strings.LastIndexByte(upgrades, ' ')+1:], height)
	return image, height
}

// stood is how long the chain was without a block at a height. It waits until all sign again.
func (d *demo) stood(t *testing.T, height int64) time.Duration {
	t.Helper()
	eventually(t, runLimit, "blocks after the upgrade", func(ctx context.Context) (bool, string) {
		h, err := d.chain().Height(ctx)
		return err == nil && h > height+10, fmt.Sprintf("height %d (%v)", h, err)
	})
	d.settledChain(t, 4)
	return longestPause(d.chain().blocks(t, height-1, height+10))
}

// benchFaults counts what restarts must never cause, since a height at which all was well.
func (d *demo) benchFaults(t *testing.T, during string, from int64) {
	t.Helper()
	head := d.chain().heightNow(t)
	now, jailed, slashed, double := d.chain().validators(t, head), 0, 0, 0
	for address, power := range d.chain().validators(t, from) {
		switch is, in := now[address]; {
		case !in:
			jailed++
		case is < power:
			slashed++
		}
	}
	for _, b := range d.chain().blocks(t, from, head) {
		if b.Evidence {
			double++
		}
	}
	bench.Report(t, bench.AtMost("jailed, slashed, and double signatures in "+during, bench.Count, float64(jailed+slashed+double), 0, "",
		fmt.Sprintf("%d, %d and %d in %d blocks", jailed, slashed, double, head-from)))
}
