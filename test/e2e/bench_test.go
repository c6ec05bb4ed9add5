//go:build e2e

package e2e

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/steps"
	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// rounds is how often what is compared is repeated; medians are reported.
var rounds = flag.Int("rounds", 1, "how often a benchmark repeats a comparison")

// silence is how many blocks a key must have been silent before Rollcall starts its
// pod again. A hand doesn't wait for that; both are given it before their time runs.
const silence = 22

// benchImage reads what building the image printed.
func (d *demo) benchImage(t *testing.T) {
	raw, err := os.ReadFile(filepath.Join(d.root, "out", "rollcall.image"))
	require.NoError(t, err)
	m := regexp.MustCompile(`compressed_bytes=(\d+)`).FindSubmatch(raw)
	require.NotNil(t, m, "%s", raw)
	size, err := strconv.ParseFloat(string(m[1]), 64)
	require.NoError(t, err)
	bench.Report(t, bench.AtMost("the image of all steps", bench.Size, size/1e6, 15, "MB", "compressed, as it is pulled"))
}

// replicas scales the StatefulSet by one request.
func (d *demo) replicas(t *testing.T, n int) {
	t.Helper()
	// As kubectl scale does: the number in an applied manifest counts for nothing.
	_, err := d.kube.AppsV1().StatefulSets(namespace).Patch(request(t), statefulSet, types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, n), metav1.PatchOptions{}, "scale")
	require.NoError(t, err)
}

// byRun scales by a workflow, from argo submit to Succeeded.
func (d *demo) byRun(t *testing.T, to int) time.Duration {
	t.Helper()
	operation := "scale-up"
	if to < int(*d.set(t).Spec.Replicas) {
		operation = "scale-down"
	}
	return d.timed(t, operation, to)
}

func (d *demo) timed(t *testing.T, operation string, to int) time.Duration {
	t.Helper()
	start := time.Now()
	w := d.submit(t, operation, to, "network="+networkName)
	o := w.wait(t).succeeded(t)
	return w.submitted.Sub(start) + o.took
}

// benchNames compares a scale-up of the one StatefulSet with one where each validator
// has its own: the demo is started anew for each, on the same cluster.
func benchNames(t *testing.T, d *demo) {
	upAndDown := func() (took []time.Duration) {
		for range *rounds {
			d.settledChain(t, 4)
			d.later(t, silence)
			took = append(took, d.timed(t, "scale-up", 5))
			d.settledChain(t, 5)
			d.timed(t, "scale-down", 4)
		}
		return took
	}
	again := func(workloads, first string) {
		d.ok(t, "kubectl", "delete", "namespace", namespace)
		d.ok(t, "env", "WORKLOADS="+workloads, "IMAGES=out", "RECONCILE=false", "test/demo/demo.sh", "up")
		d.first = first
	}
	d.benchOwnCluster(t)
	again("one", d.first) // both chains are young
	one := upAndDown()
	again("each", firstOfEach)
	each := upAndDown()
	bench.Report(t, bench.AtMost("scale-up from 4 to 5 by names over one StatefulSet", bench.Time, median(each)/median(one), 1.05, "times",
		fmt.Sprintf("medians %.1f s and %.1f s; by names: %s; one: %s", median(each), median(one), list(each), list(one))))
}

// later waits for so many blocks.
func (d *demo) later(t *testing.T, blocks int64) {
	t.Helper()
	from := d.chain().heightNow(t)
	eventuallyEvery(t, 100*time.Millisecond, runLimit, "blocks", func(ctx context.Context) (bool, string) {
		h, err := d.chain().Height(ctx)
		return err == nil && h >= from+blocks, fmt.Sprintf("block %d of %d (%v)", h, from+blocks, err)
	})
}

func median(ds []time.Duration) float64 {
	s := slices.Sorted(slices.Values(ds))
	return s[len(s)/2].Seconds()
}

func list(ds []time.Duration) string {
	var out []string
	for _, d := range ds {
		out = append(out, fmt.Sprintf("%.1f", d.Seconds()))
	}
	return strings.Join(out, " ")
}

// benchCosts counts the API requests and the memory of each step of a scale-up and a
// scale-down.
func (d *demo) benchCosts(t *testing.T) {
	d.at(t, 4)
	d.later(t, silence)
	memory := sampleMemory(t)
	for _, to := range []int{5, 4} {
		operation := map[int]string{5: "scale-up from 4 to 5", 4: "scale-down from 5 to 4"}[to]
		since, height := time.Now(), d.chain().heightNow(t)
		d.byRun(t, to)
		blocks := float64(d.chain().heightNow(t) - height)
		raw, err := os.ReadFile(filepath.Join(filepath.Dir(os.Getenv("KUBECONFIG")), "audit.log"))
		require.NoError(t, err)
		events, err := kubetest.ParseAudit(raw)
		require.NoError(t, err)
		byStep, onLock, reads, all := map[string]int{}, 0, map[string]int{}, 0
		for _, e := range events {
			step, ok := strings.CutPrefix(e.UserAgent, "rollcall/")
			if !ok || e.Received.Before(since) || e.User.Username != "system:serviceaccount:"+namespace+":rollcall" {
				continue
			}
			all++
			byStep[step]++
			if e.ObjectRef.Resource == "deploymentlocks" && (step == "acquire-lock" || step == "release-lock") {
				onLock++
			}
			if e.Verb == "get" || e.Verb == "list" {
				reads[step+" "+e.ObjectRef.Resource]++
			}
		}
		var counts []string
		for _, s := range slices.SortedFunc(maps.Keys(byStep), func(a, b string) int { return byStep[b] - byStep[a] }) {
			counts = append(counts, fmt.Sprintf("%s %d", s, byStep[s]))
		}
		bench.Report(t, bench.Figure{Name: operation + ": API requests", Kind: bench.Count, Value: float64(all), Detail: strings.Join(counts, ", ")})
		bench.Report(t, bench.AtMost(operation+": requests for the lock to get it and to free it", bench.Count, float64(onLock), 4, "", ""))
		most := slices.MaxFunc(slices.Collect(maps.Keys(reads)), func(a, b string) int { return reads[a] - reads[b] })
		bench.Report(t, bench.AtMost(operation+": reads of one resource by one step, per block", bench.Count, float64(reads[most])/blocks, 1, "",
			fmt.Sprintf("%s: %d in %.0f blocks", most, reads[most], blocks)))
	}
	used := memory()
	largest := slices.MaxFunc(slices.Collect(maps.Keys(used)), func(a, b string) int { return used[a] - used[b] })
	var each []string
	for _, s := range slices.Sorted(maps.Keys(used)) {
		each = append(each, fmt.Sprintf("%s %d", s, used[s]>>10))
	}
	bench.Report(t, bench.AtMost("memory of the largest step", bench.Size, float64(used[largest])/1024, 48, "MiB", strings.Join(each, ", ")))
}

// sampleMemory follows the steps' processes on this machine until it is called:
// it returns each one's most memory at a time, in KiB.
func sampleMemory(t *testing.T) func() map[string]int {
	t.Helper()
	var mu sync.Mutex
	most := map[string]int{}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	peak := regexp.MustCompile(`VmHWM:\s+(\d+) kB`)
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			for pid := range ownProcesses() {
				name := programOf(pid)
				if _, ok := steps.Find(name); !ok {
					continue
				}
				if m := peak.FindStringSubmatch(procFile(pid, "status")); m != nil {
					kib, _ := strconv.Atoi(m[1])
					mu.Lock()
					most[name] = max(most[name], kib)
					mu.Unlock()
				}
			}
			select {
			case <-ctx.Done():
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	return func() map[string]int {
		cancel()
		<-done
		require.NotEmpty(t, most, "no step was seen")
		return most
	}
}

// benchEvents compares how soon after a node has caught up its stake is sent: by a
// hand, and by the watcher.
func (d *demo) benchEvents(t *testing.T) {
	var hand, watcher []time.Duration
	for range min(*rounds, 3) {
		d.at(t, 4)
		d.later(t, silence)
		hand = append(hand, d.syncToStake(t, true))
		d.settledChain(t, 5)
		d.byHand(t, 4)
	}
	d.watched(t)
	for range min(*rounds, 3) {
		d.at(t, 4)
		d.settled(t)
		d.later(t, silence)
		watcher = append(watcher, d.syncToStake(t, false))
		d.awaitConverged(t, convergeLimit, 5)
	}
	bench.Report(t, bench.AtMost("watcher: from a node in sync to its stake, beyond a hand", bench.Time, median(watcher)-median(hand), 1, "s",
		fmt.Sprintf("watcher: %s; hand: %s", list(watcher), list(hand))))
}

// syncToStake starts the fifth node and returns the time from when it has caught up
// to when its transaction is seen.
func (d *demo) syncToStake(t *testing.T, byHand bool) time.Duration {
	t.Helper()
	height := d.chain().heightNow(t)
	sent := make(chan time.Time, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	d.replicas(t, 5)
	wg.Go(func() {
		eventuallyEvery(t, 50*time.Millisecond, convergeLimit, "the stake", func(ctx context.Context) (bool, string) {
			n, err := d.chain().waiting(ctx, height)
			return err == nil && n > 0, fmt.Sprint("none: ", err)
		})
		sent <- time.Now()
	})
	d.synced(t, 4)
	synced := time.Now()
	if byHand {
		d.tx(t, 4, "stake")
	}
	return (<-sent).Sub(synced)
}

// benchGrowth compares eight new validators with one.
func (d *demo) benchGrowth(t *testing.T) {
	took, detail := map[int]float64{}, []string{}
	for _, to := range []int{12, 5} {
		d.at(t, 4)
		d.settledChain(t, 4)
		d.later(t, silence)
		from := d.chain().heightNow(t)
		before := nodesProcessorTime()
		took[to] = d.byRun(t, to).Seconds()
		detail = append(detail, fmt.Sprintf("to %d in %.1f s from block %d (nodes: %.0f s on %d processors)", to, took[to], from, (nodesProcessorTime()-before).Seconds(), runtime.NumCPU()))
	}
	bench.Report(t, bench.AtMost("scale-up from 4 to 12 over one from 4 to 5", bench.Time, took[12]/took[5], 2, "times", strings.Join(detail, ", ")))
}

// nodesProcessorTime is what the nodes that run have used so far.
func nodesProcessorTime() (sum time.Duration) {
	const user, system, tick = 13, 14, 10 * time.Millisecond // places and unit in the stat of a process
	for pid := range ownProcesses() {
		if fields := strings.Fields(procFile(pid, "stat")); programOf(pid) == "demo-chain" && len(fields) > system {
			for _, text := range fields[user : system+1] {
				ticks, _ := strconv.Atoi(text) // the kernel's digits
				sum += time.Duration(ticks) * tick
			}
		}
	}
	return sum
}
