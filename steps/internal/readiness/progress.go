package readiness

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file measures the progress of slow starts. The timeout of a wait for a pod counts from its last progress.

const (
	// measurementInterval is the time between two measurements of a pod.
	measurementInterval = 5 * time.Second
	// minLagReduction is how much a node's lag behind the chain must shrink to count as progress. A smaller change
	// means nothing, because the lag is the age of the node's last block, and so varies by a block time even without
	// progress.
	minLagReduction = 10 * time.Second
)

// activityLimit is how long CPU or disk activity counts as progress. It needs a limit, because a process in an endless
// loop is just as active.
func activityLimit(timeouts Timeouts) time.Duration { return max(time.Hour, 6*timeouts.ReadyTimeout) }

// slowStart is what is known about the start of one pod.
type slowStart struct {
	pod             types.UID
	nextMeasurement time.Time // when to measure again
	hasSynced       bool      // its node has synced
	phase           string    // describes the current activity for users; empty if nothing is known
	madeProgress    bool      // the last measurement showed progress
	// reportsActivity is true while Rollcall's wrapper, rollcall-node, logs the CPU and disk activity of the chain's
	// binary. A lack of progress then means that the binary hangs.
	reportsActivity bool
	// activityCountsUntil is when that activity stops counting as progress.
	activityCountsUntil time.Time

	lastValues map[string]string // the last measurement of each kind
	restarts   int32             // the container's restart count at the first measurement
	minLag     time.Duration     // the smallest lag behind the chain so far
	catchUp    catchUpEstimator
}

// recordMeasurement stores a measurement of one kind of work, such as "chunks". value changes whenever that work
// advances.
func (s *slowStart) recordMeasurement(pod *corev1.Pod, kind, value, phase string) {
	if s.lastValues == nil {
		s.lastValues, s.restarts = map[string]string{}, workload.RestartCount(pod)
	}
	// One restart is tolerated. More restarts are a crash loop, which repeats the same work and makes no progress.
	isCrashLooping := workload.RestartCount(pod) > s.restarts+1
	s.madeProgress = s.madeProgress || s.lastValues[kind] != value && !isCrashLooping
	s.lastValues[kind], s.phase = value, phase
}

// recordBlockSync counts block sync as progress only if the node's lag shrinks. A node that syncs more slowly than the
// chain grows never catches up.
func (s *slowStart) recordBlockSync(sample catchUpSample) {
	s.phase = s.catchUp.add(sample)
	if sample.node.BlockTime.IsZero() {
		return
	}
	lag := sample.at.Sub(sample.node.BlockTime)
	s.madeProgress = s.minLag > 0 && lag < s.minLag-minLagReduction
	if s.madeProgress || s.minLag == 0 {
		s.minLag = lag
	}
}

func (s *slowStart) recordLog(pod *corev1.Pod, log string) {
	var restore nodelog.StateSync
	for line := range strings.Lines(log) {
		restore.Scan(line)
	}
	if restore.Chunks > 0 {
		s.recordMeasurement(pod, "chunks", fmt.Sprint(restore.Chunks), restore.DescribeProgress())
	}
	reports := nodeapi.ParseReports(log)
	if download := reports.Sync; download != nil && download.Phase == nodeapi.Downloading {
		s.recordMeasurement(pod, "archive", fmt.Sprint(download.DownloadedBytes), download.Detail)
	}
	s.reportsActivity = reports.Startup != nil
	switch {
	case !s.reportsActivity:
	case s.madeProgress || time.Now().Before(s.activityCountsUntil):
		s.recordMeasurement(pod, "work", fmt.Sprint(reports.Startup.BusySeconds), reports.Startup.Phase)
	default:
		s.phase = reports.Startup.Phase + ", for so long that it no longer counts as progress (a longer readyTimeout allows more)"
	}
}

// slowStartTracker measures the progress of pods that take longer than usual to start.
type slowStartTracker struct {
	session         *step.Session
	normalStartTime time.Duration // how long a pod may start before it is measured
	activityLimit   time.Duration // see activityLimit
	pods            map[int]*slowStart
}

func (t *slowStartTracker) observe(ctx context.Context, states *workload.NodeStates, ordinals roster.Ordinals, now time.Time) {
	maps.DeleteFunc(t.pods, func(ordinal int, start *slowStart) bool {
		return !ordinals.Has(ordinal) && now.After(start.nextMeasurement.Add(measurementInterval))
	})
	var running roster.Ordinals
	for _, ordinal := range ordinals {
		pod, start := states.ByOrdinal[ordinal].Pod, t.pods[ordinal]
		switch {
		case pod == nil || pod.DeletionTimestamp != nil:
			delete(t.pods, ordinal)
		case start == nil || start.pod != pod.UID:
			t.pods[ordinal] = &slowStart{pod: pod.UID, nextMeasurement: now.Add(t.normalStartTime), activityCountsUntil: now.Add(t.activityLimit)}
		case !start.hasSynced && !now.Before(start.nextMeasurement):
			start.nextMeasurement, start.phase, start.madeProgress, start.reportsActivity = now.Add(measurementInterval), "", false, false
			if workload.NodeContainerStatus(pod).State.Running != nil && !workload.IsKubernetesNodeLost(pod) {
				running = append(running, ordinal)
			} else if phase := workload.VolumeChownProgress(ctx, t.session.Clients, pod); phase != "" {
				start.recordMeasurement(pod, "owner", phase, phase)
			}
		}
	}
	if len(running) > 0 {
		t.measureNodes(ctx, states, running)
	}
}

func (t *slowStartTracker) measureNodes(ctx context.Context, states *workload.NodeStates, running roster.Ordinals) {
	nodes, _ := t.session.QueryNodeStatus(ctx, running) // a node opens its RPC port only at the end of its start
	head := sync.OnceValue(func() int64 { return t.chainHeight(ctx, states) })
	for _, ordinal := range running {
		switch pod, start, node := states.ByOrdinal[ordinal].Pod, t.pods[ordinal], nodes[ordinal]; {
		case node.Height == 0:
			log, _ := workload.LogTail(ctx, t.session.Clients, pod) // if the log is unreadable, the progress is unknown
			start.recordLog(pod, log)
		case node.CatchingUp || !workload.IsReady(pod):
			t.reportFailedSync(ctx, pod, start)
			start.recordBlockSync(catchUpSample{at: t.session.Now(), node: node, head: head()})
			if !node.CatchingUp && !start.madeProgress { // something else keeps the pod from being ready
				start.phase = ""
			}
		default:
			start.hasSynced = true
		}
	}
}

// reportFailedSync warns once if a pod replays blocks because its state sync has failed.
func (t *slowStartTracker) reportFailedSync(ctx context.Context, pod *corev1.Pod, start *slowStart) {
	if len(start.catchUp.samples) > 0 || !nodepod.UsesWrapper(workload.NodeContainer(pod)) {
		return
	}
	log, _ := workload.LogHead(ctx, t.session.Clients, pod) // an unreadable log has no report
	if prepared := nodeapi.ParseReports(log).Prepared; prepared != nil && prepared.FailedSync != "" {
		t.session.Log.Warn("pod "+pod.Name+" replays the blocks, because its state sync has failed", "cause", prepared.FailedSync)
	}
}

// chainHeight returns the latest block of a few ready nodes; 0 if none of them is synced.
func (t *slowStartTracker) chainHeight(ctx context.Context, states *workload.NodeStates) (height int64) {
	const maxQueried = 2
	ready := slices.DeleteFunc(slices.Clone(states.ExpectedNodes()), func(o int) bool {
		start := t.pods[o]
		return !workload.IsReady(states.ByOrdinal[o].Pod) || start != nil && len(start.catchUp.samples) > 0
	})
	nodes, _ := t.session.QueryNodeStatus(ctx, ready[:min(maxQueried, len(ready))]) // without an answer, the height is estimated
	for _, node := range nodes {
		if !node.CatchingUp {
			height = max(height, node.Height)
		}
	}
	return height
}

// IsProgressing reports whether the start of an observed pod had progressed at its last measurement.
func (w *Watcher) IsProgressing(ordinal int) bool {
	start := w.slowStarts.pods[ordinal]
	return start != nil && start.madeProgress
}

// ReportsActivity reports whether IsProgressing would notice any activity of a node that does not respond yet.
func (w *Watcher) ReportsActivity(ordinal int) bool {
	start := w.slowStarts.pods[ordinal]
	return start != nil && start.reportsActivity
}

// StartPhase returns what a slow start is doing, and how far it has come; empty if that is unknown.
func (w *Watcher) StartPhase(ordinal int) string {
	if start := w.slowStarts.pods[ordinal]; start != nil && start.phase != "" {
		return "pod " + w.startErrors.layout.PodName(ordinal) + ": " + start.phase
	}
	return ""
}
