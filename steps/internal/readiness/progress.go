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
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file measures the progress of slow starts. The timeout of a wait for a pod counts from its last progress.

const (
	// measurementInterval is the time between two measurements of a pod.
	probeEvery = 5 * time.Second
	// minLagReduction is how much a node's lag behind the chain must shrink to count as progress. The lag of any node
	// varies by a block time.
	minGain = 10 * time.Second
)

// activityLimit is how long CPU or disk activity counts as progress. It needs a limit, because a process in an endless
// loop is just as active.
func workLimit(timeouts Patience) time.Duration { return max(time.Hour, 6*timeouts.ReadyTimeout) }

// slowStart is what is known about the start of one pod.
type slowStart struct {
	pod      types.UID
	due      time.Time // when to measure again
	finished bool      // its node has synced
	phase    string    // describes the current activity for users; empty if nothing is known
	advanced bool      // the last measurement showed progress
	// reportsActivity is true while Rollcall's wrapper, rollcall-node, logs the CPU and disk activity of the chain's
	// binary. A lack of progress then means that the binary hangs.
	reportsWork bool
	// activityCountsUntil is when that activity stops counting as progress.
	workUntil time.Time

	marks    map[string]string // the last measurement of each kind
	restarts int32             // the container's restart count at the first measurement
	minLag   time.Duration     // the smallest lag behind the chain so far
	replay   replay
}

// recordMeasurement stores a measurement of one kind of work, such as "chunks". value changes whenever that work
// advances.
func (s *slowStart) note(pod *corev1.Pod, kind, value, phase string) {
	if s.marks == nil {
		s.marks, s.restarts = map[string]string{}, workload.RestartCount(pod)
	}
	startsOver := workload.RestartCount(pod) > s.restarts+1 // a crash loop repeats the same work
	s.advanced = s.advanced || s.marks[kind] != value && !startsOver
	s.marks[kind], s.phase = value, phase
}

// recordBlockSync counts block sync as progress only if the node's lag shrinks. A node that syncs more slowly than the
// chain grows never catches up.
func (s *slowStart) noteBlockSync(sample replaySample) {
	s.phase = s.replay.add(sample)
	if sample.node.BlockTime.IsZero() {
		return
	}
	lag := sample.at.Sub(sample.node.BlockTime)
	s.advanced = s.minLag > 0 && lag < s.minLag-minGain
	if s.advanced || s.minLag == 0 {
		s.minLag = lag
	}
}

func (s *slowStart) noteLog(pod *corev1.Pod, log string) {
	var restore nodelog.StateSync
	for line := range strings.Lines(log) {
		restore.Scan(line)
	}
	if restore.Chunks > 0 {
		s.note(pod, "chunks", fmt.Sprint(restore.Chunks), restore.Phase())
	}
	reports := nodeapi.ReadLog(log)
	if download := reports.Sync; download != nil && download.Phase == nodeapi.Downloading {
		s.note(pod, "archive", fmt.Sprint(download.Bytes), download.Detail)
	}
	s.reportsWork = reports.Work != nil
	switch {
	case !s.reportsWork:
	case s.advanced || time.Now().Before(s.workUntil):
		s.note(pod, "work", fmt.Sprint(reports.Work.BusySeconds), reports.Work.Phase)
	default:
		s.phase = reports.Work.Phase + ", for so long that it no longer counts as progress (a longer readyTimeout allows more)"
	}
}

// slowStartTracker measures the progress of pods that take longer than usual to start.
type slowStarts struct {
	s        *step.Session
	ordinary time.Duration // how long a pod may start before it is measured
	work     time.Duration // see activityLimit
	pods     map[int]*slowStart
}

func (t *slowStarts) observe(ctx context.Context, units *workload.Units, ordinals roster.Ordinals, now time.Time) {
	maps.DeleteFunc(t.pods, func(ordinal int, start *slowStart) bool {
		return !ordinals.Has(ordinal) && now.After(start.due.Add(probeEvery))
	})
	var running roster.Ordinals
	for _, ordinal := range ordinals {
		pod, start := units.Each[ordinal].Pod, t.pods[ordinal]
		switch {
		case pod == nil || pod.DeletionTimestamp != nil:
			delete(t.pods, ordinal)
		case start == nil || start.pod != pod.UID:
			t.pods[ordinal] = &slowStart{pod: pod.UID, due: now.Add(t.ordinary), workUntil: now.Add(t.work)}
		case !start.finished && !now.Before(start.due):
			start.due, start.phase, start.advanced, start.reportsWork = now.Add(probeEvery), "", false, false
			if workload.NodeStatus(pod).State.Running != nil && !workload.NodeLost(pod) {
				running = append(running, ordinal)
			} else if phase := workload.OwnershipChange(ctx, t.s.Clients, pod); phase != "" {
				start.note(pod, "owner", phase, phase)
			}
		}
	}
	if len(running) > 0 {
		t.measureNodes(ctx, units, running)
	}
}

func (t *slowStarts) measureNodes(ctx context.Context, units *workload.Units, running roster.Ordinals) {
	nodes, _ := t.s.Nodes(ctx, running) // a node opens its RPC port only at the end of its start
	head := sync.OnceValue(func() int64 { return t.chainHeight(ctx, units) })
	for _, ordinal := range running {
		switch pod, start, node := units.Each[ordinal].Pod, t.pods[ordinal], nodes[ordinal]; {
		case node.Height == 0:
			log, _ := workload.LogTail(ctx, t.s.Clients, pod) // without the permission, the progress is unknown
			start.noteLog(pod, log)
		case node.CatchingUp || !workload.Ready(pod):
			start.noteBlockSync(replaySample{at: t.s.Now(), node: node, head: head()})
			if !node.CatchingUp && !start.advanced { // something else keeps the pod from being ready
				start.phase = ""
			}
		default:
			start.finished = true
		}
	}
}

// chainHeight returns the latest block of a few ready nodes; 0 if none of them is synced.
func (t *slowStarts) chainHeight(ctx context.Context, units *workload.Units) (height int64) {
	const maxQueried = 2
	ready := slices.DeleteFunc(slices.Clone(units.AskedNodes()), func(o int) bool {
		start := t.pods[o]
		return !workload.Ready(units.Each[o].Pod) || start != nil && len(start.replay.samples) > 0
	})
	nodes, _ := t.s.Nodes(ctx, ready[:min(maxQueried, len(ready))]) // without an answer, the height is estimated
	for _, node := range nodes {
		if !node.CatchingUp {
			height = max(height, node.Height)
		}
	}
	return height
}

// IsProgressing reports whether the start of an observed pod had progressed at its last measurement.
func (w *Watcher) Advances(ordinal int) bool {
	start := w.starts.pods[ordinal]
	return start != nil && start.advanced
}

// ReportsActivity reports whether IsProgressing would notice any activity of a node that does not respond yet.
func (w *Watcher) ReportsWork(ordinal int) bool {
	start := w.starts.pods[ordinal]
	return start != nil && start.reportsWork
}

// StartPhase returns what a slow start is doing, and how far it has come; empty if that is unknown.
func (w *Watcher) Phase(ordinal int) string {
	if start := w.starts.pods[ordinal]; start != nil && start.phase != "" {
		return "pod " + w.startErrors.order.Pod(ordinal) + ": " + start.phase
	}
	return ""
}
