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

// scaleWay is one way to go from 4 validators to 5 and back.
type scaleWay struct {
	name  string
	scale func(to int) time.Duration
	goals map[int]float64 // by the target count, as a ratio to the baseline
	took  map[int][]time.Duration
}

// fewestScaleRounds gives a median even with -rounds 1: one block more or less changes a ratio by a tenth.
const fewestScaleRounds = 3

// benchScale compares each way to scale with the baseline that waits for the same proof.
func (d *demo) benchScale(t *testing.T) {
	d.at(t, 4)
	withoutProof := map[int][]time.Duration{}
	baseline := &scaleWay{scale: func(to int) time.Duration {
		careful, hasty := d.byHand(t, to)
		withoutProof[to] = append(withoutProof[to], hasty)
		return careful
	}}
	ways := []*scaleWay{
		{name: "the plugin with a workflow", goals: map[int]float64{5: 1.4, 4: 1.5}, scale: func(to int) time.Duration { return d.byPlugin(t, to) }},
		{name: "the plugin with a Job", goals: map[int]float64{5: 1.2}, scale: func(to int) time.Duration { return d.byPlugin(t, to, "--without-argo") }},
		{name: "argo submit", goals: map[int]float64{5: 1.7, 4: 2.2}, scale: func(to int) time.Duration { return d.bySubmit(t, to) }},
	}
	for range max(*rounds, fewestScaleRounds) {
		for _, way := range append([]*scaleWay{baseline}, ways...) {
			if way.took == nil {
				way.took = map[int][]time.Duration{}
			}
			d.untilSilent(t, 4)
			way.took[5] = append(way.took[5], way.scale(5))
			d.settledChain(t, 5)
			way.took[4] = append(way.took[4], way.scale(4))
		}
	}
	for _, way := range ways {
		for _, to := range []int{5, 4} {
			took, base := way.took[to], baseline.took[to]
			f := bench.Figure{
				Name: fmt.Sprintf("%s by %s, over the baseline", scaleTitle(to), way.name), Kind: bench.Time, Value: median(took) / median(base), Unit: "times",
				Detail: fmt.Sprintf("%s s; baseline %s s, or %s s without the proof", list(took), list(base), list(withoutProof[to])),
			}
			if goal, has := way.goals[to]; has {
				f.Goal = &goal
			}
			bench.Report(t, f)
		}
	}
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
	out := d.ok(t, "kubectl", pluginArgs(append([]string{"scale", strconv.Itoa(to)}, flags...)...)...)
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
	w := d.submit(t, map[int]string{5: "scale-up", 4: "scale-down"}[to], to, "network="+networkName)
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
