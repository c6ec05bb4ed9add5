//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// fewestScaleRounds gives a median even with -rounds 1: one block more or less changes a ratio by a tenth.
const fewestScaleRounds = 5

// benchScale compares the ways to scale a default devnet on a stock Argo with a script that waits for the same proof.
func (d *demo) benchScale(t *testing.T) {
	d.useStockArgo(t)
	d.replaceWithDevnet(t)
	byJob := func(to int) time.Duration { return d.byPlugin(t, to, "--without-argo") }
	byJob(5) // the script reads the new validator's address from the roster
	byJob(4)

	took := map[string][]time.Duration{}
	measure := func(name string, to int, scale func(to int) time.Duration) {
		took[name] = append(took[name], scale(to))
	}
	byScript := func(to int) time.Duration {
		careful, _ := d.byHand(t, to)
		return careful
	}
	for range max(*rounds, fewestScaleRounds) {
		measure("script up", 5, byScript)
		measure("script down", 4, byScript)
		d.untilSilent(t, 4)
		measure("Job up", 5, byJob)
		measure("Job down", 4, byJob)
		measure("Job up again", 5, byJob)
		measure("argo down", 4, func(to int) time.Duration { return d.bySubmit(t, to) })
		measure("argo up", 5, func(to int) time.Duration { return d.bySubmit(t, to) })
		byJob(4)
		d.replicas(t, 5)
		d.kubectl(t, "rollout", "status", "statefulset/"+statefulSet)
		measure("Job up, running", 5, byJob)
		byJob(4)
	}

	bench.Report(t, bench.AtMost("a block of a default devnet", bench.Time, d.blockInterval(t).Seconds(), 1.1, "s", "mean of 20"))
	seconds := func(title, name string, goal float64) {
		bench.Report(t, bench.AtMost(title, bench.Time, median(took[name]), goal, "s", list(took[name])))
	}
	ratio := func(title, name, base string, goal float64) {
		bench.Report(t, bench.AtMost(title, bench.Time, median(took[name])/median(took[base]), goal, "times",
			fmt.Sprintf("%s s and %s s", list(took[name]), list(took[base]))))
	}
	seconds("4 to 5 by argo submit, on a stock Argo", "argo up", 23)
	seconds("5 to 4 by argo submit, on a stock Argo", "argo down", 18)
	ratio("4 to 5 by a Job, over the script", "Job up", "script up", 1.1)
	ratio("5 to 4 by a Job, over the script", "Job down", "script down", 1.15)
	ratio("4 to 5 just after a scale-down, over the first", "Job up again", "Job up", 1.1)
	ratio("4 to 5 with a running node, over the script with a new node", "Job up, running", "script up", 0.8)
}

// useStockArgo gives Argo's controller its default requeue time until the test ends.
func (d *demo) useStockArgo(t *testing.T) {
	t.Helper()
	const controller = "deployment/workflow-controller"
	d.ok(t, "kubectl", "-n", "argo", "set", "env", controller, "DEFAULT_REQUEUE_TIME-")
	d.ok(t, "kubectl", "-n", "argo", "rollout", "status", controller, "--timeout=2m")
	t.Cleanup(func() {
		require.NoError(t, runScript(context.WithoutCancel(t.Context()), "kubectl -n argo rollout undo "+controller))
	})
}

// replaceWithDevnet replaces the demo with a default devnet in its namespace. It has no reconcile, which would race with the script.
func (d *demo) replaceWithDevnet(t *testing.T) {
	t.Helper()
	d.ok(t, "kubectl", "delete", "namespace", namespace)
	d.ok(t, "sh", "-c", `kubectl rollcall new devnet --chain demo-chain --name "$0" --without-reconcile --image "$1" --node-image "$1" --rollcall-image "$2" |
		kubectl apply -f -`, namespace, chainImage, rollcallImage)
	d.objectName = namespace // a devnet and its namespace have one name
	d.settledChain(t, 4)
}

// blockInterval returns the mean time between the next blocks of the idle network.
func (d *demo) blockInterval(t *testing.T) time.Duration {
	t.Helper()
	const blocks = 20
	d.later(t, 1)
	return timeOf(func() { d.later(t, blocks) }) / blocks
}

func scaleTitle(to int) string { return map[int]string{5: "4 to 5", 4: "5 to 4"}[to] }

// untilSilent waits until the n members sign, and no other key has signed for so long that
// Rollcall starts its pod at once.
func (d *demo) untilSilent(t *testing.T, n int) {
	t.Helper()
	observe.Until(t, runLimit, lookEvery, "silence of the removed validators", func(ctx context.Context) error {
		return d.chain().Lately(ctx, silence, func(c chainview.Commit) bool { return c.Members == n })
	})
	d.settledChain(t, n)
}

// submittedRun matches the plugin's first line.
var submittedRun = regexp.MustCompile(`(?m)^(workflow|job) (\S+): `)

// byPlugin scales with the plugin, and reports where the time went.
func (d *demo) byPlugin(t *testing.T, to int, flags ...string) time.Duration {
	t.Helper()
	start := time.Now()
	args := withDetails(append([]string{"scale", strconv.Itoa(to)}, flags...))
	out := d.ok(t, "kubectl", append([]string{"rollcall", "-n", namespace}, args...)...)
	end := time.Now()

	name := submittedRun.FindStringSubmatch(out)
	require.NotNil(t, name, out)
	d.reportSteps(t, runs.Run{Kind: name[1], Name: name[2]}, to, start, end)
	return end.Sub(start)
}

// bySubmit scales with argo submit, and reports where the time went.
func (d *demo) bySubmit(t *testing.T, to int) time.Duration {
	t.Helper()
	start := time.Now()
	w := d.submit(t, map[int]string{5: "scale-up", 4: "scale-down"}[to], to, "network="+d.objectName)
	end := w.submitted.Add(w.wait(t).succeeded(t).took)
	d.reportSteps(t, runs.Run{Kind: "workflow", Name: w.name}, to, start, end)
	return end.Sub(start)
}

// reportSteps divides a run's duration among its steps, by the times in its log.
func (d *demo) reportSteps(t *testing.T, run runs.Run, to int, start, end time.Time) {
	t.Helper()
	pods := d.pods(t, run.PodSelector())
	require.Len(t, pods, 1, "attempts")
	var parts []string
	previous := start
	part := func(what string, until time.Time) {
		parts, previous = append(parts, fmt.Sprintf("%s %.1f", what, until.Sub(previous).Seconds())), until
	}
	prefix := "pod start and "
	for _, c := range pods[0].Spec.Containers {
		for _, e := range stepResults(c.Name, d.log(t, namespace, pods[0].Name, c.Name)) {
			part(prefix+e.Step, e.Time)
			prefix = ""
		}
	}
	part("exit", end)
	bench.Report(t, bench.Figure{
		Name: fmt.Sprintf("%s by %s %s", scaleTitle(to), run.Kind, run.Name), Kind: bench.Time, Value: end.Sub(start).Seconds(), Unit: "s", Detail: strings.Join(parts, ", "),
	})
}

// stepEntry is a line of a step's log.
type stepEntry struct {
	Time time.Time
	Step string
	Done int // the step's number, in the entry with its result; only the container "run" logs it
}

// stepResults returns the last entry of each step in a container's log.
func stepResults(container, log string) (results []stepEntry) {
	for line := range strings.Lines(log) {
		var e stepEntry
		switch {
		case json.Unmarshal([]byte(line), &e) != nil:
		case e.Done > 0:
			results = append(results, e)
		case e.Step == container && container != "run":
			results = []stepEntry{e}
		}
	}
	return results
}

// byHand takes 4 validators to 5, or back. It returns how long that took with the
// wait for the same proof as Rollcall's, and without: up to the new one's first
// signature, or stopping the old one's pod as soon as it left.
func (d *demo) byHand(t *testing.T, to int) (careful, hasty time.Duration) {
	t.Helper()
	proof := int64(d.resource(t).Spec.Safety.SignedBlocks)
	start := time.Now()
	if to == 5 {
		d.replicas(t, 5)
		d.synced(t, 4)
		d.tx(t, 4, "stake")
		hasty = d.firstSignature(t, 4).Sub(start)
		d.later(t, proof-1)
		return time.Since(start), hasty
	}
	address := d.address(t, 4)
	d.tx(t, 4, "unstake")
	eventuallyEvery(t, 100*time.Millisecond, runLimit, "leaving the set", func(context.Context) (bool, string) {
		_, in := d.chain().validators(t, d.chain().heightNow(t))[address]
		return !in, "still in it"
	})
	left := time.Now()
	d.later(t, proof)
	waited := time.Since(left)
	d.replicas(t, 4)
	d.untilGone(t, 4)
	careful = time.Since(start)
	return careful, careful - waited
}

func (d *demo) untilGone(t *testing.T, ordinal int) {
	t.Helper()
	eventuallyEvery(t, 100*time.Millisecond, runLimit, "the pod's end", func(ctx context.Context) (bool, string) {
		_, err := d.kube.CoreV1().Pods(namespace).Get(ctx, roster.PodName(statefulSet, ordinal), metav1.GetOptions{})
		return statusOf(err).Code == 404, fmt.Sprint(err)
	})
}
