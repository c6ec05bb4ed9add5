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
	// probeEvery is the time between two measurements of a pod.
	probeEvery = 5 * time.Second
	// minGain is how much a node's lag behind the chain must shrink to count as progress. The lag of any node varies by
	// a block time.
	minGain = 10 * time.Second
)

// workLimit is how long CPU or disk activity counts as progress. It needs a limit, because a process in an endless
// loop is just as active.
func workLimit(p Patience) time.Duration { return max(time.Hour, 6*p.ReadyTimeout) }

// slowStart is what is known about the start of one pod.
type slowStart struct {
	pod      types.UID
	due      time.Time // of the next measurement
	finished bool      // its node has synced
	phase    string    // for users; empty if nothing is known
	advanced bool      // at the last measurement
	// reportsWork is true while the entrypoint rollcall-node logs the chain binary's CPU and disk activity. A lack of
	// progress then means a hang.
	reportsWork bool
	// workUntil is when that activity stops counting as progress.
	workUntil time.Time

	marks    map[string]string // the last measurement of each kind
	restarts int32             // the container's restart count at the first measurement
	minLag   time.Duration
	replay   replay
}

// note records a measurement. mark is a value that changes whenever the work of that kind advances.
func (s *slowStart) note(p *corev1.Pod, kind, mark, phase string) {
	if s.marks == nil {
		s.marks, s.restarts = map[string]string{}, workload.RestartCount(p)
	}
	startsOver := workload.RestartCount(p) > s.restarts+1 // a crash loop repeats the same work
	s.advanced = s.advanced || s.marks[kind] != mark && !startsOver
	s.marks[kind], s.phase = mark, phase
}

// noteBlockSync counts block sync as progress only if the node's lag shrinks, because a slower node never catches
// up.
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

func (s *slowStart) noteLog(p *corev1.Pod, log string) {
	var restore nodelog.StateSync
	for line := range strings.Lines(log) {
		restore.Scan(line)
	}
	if restore.Chunks > 0 {
		s.note(p, "chunks", fmt.Sprint(restore.Chunks), restore.Phase())
	}
	reports := nodeapi.ReadLog(log)
	if r := reports.Sync; r != nil && r.Phase == nodeapi.Downloading {
		s.note(p, "archive", fmt.Sprint(r.Bytes), r.Detail)
	}
	s.reportsWork = reports.Work != nil
	switch {
	case !s.reportsWork:
	case s.advanced || time.Now().Before(s.workUntil):
		s.note(p, "work", fmt.Sprint(reports.Work.BusySeconds), reports.Work.Phase)
	default:
		s.phase = reports.Work.Phase + ", for so long that it no longer counts as progress (a longer readyTimeout allows more)"
	}
}

// slowStarts measures the progress of pods that take longer than usual to start.
type slowStarts struct {
	s        *step.Session
	ordinary time.Duration
	work     time.Duration // see workLimit
	pods     map[int]*slowStart
}

func (x *slowStarts) observe(ctx context.Context, u *workload.Units, ordinals roster.Ordinals, now time.Time) {
	maps.DeleteFunc(x.pods, func(o int, start *slowStart) bool { return !ordinals.Has(o) && now.After(start.due.Add(probeEvery)) })
	var running roster.Ordinals
	for _, o := range ordinals {
		p, start := u.Each[o].Pod, x.pods[o]
		switch {
		case p == nil || p.DeletionTimestamp != nil:
			delete(x.pods, o)
		case start == nil || start.pod != p.UID:
			x.pods[o] = &slowStart{pod: p.UID, due: now.Add(x.ordinary), workUntil: now.Add(x.work)}
		case !start.finished && !now.Before(start.due):
			start.due, start.phase, start.advanced, start.reportsWork = now.Add(probeEvery), "", false, false
			if workload.NodeStatus(p).State.Running != nil && !workload.NodeLost(p) {
				running = append(running, o)
			} else if phase := workload.OwnershipChange(ctx, x.s.Clients, p); phase != "" {
				start.note(p, "owner", phase, phase)
			}
		}
	}
	if len(running) > 0 {
		x.measureNodes(ctx, u, running)
	}
}

func (x *slowStarts) measureNodes(ctx context.Context, u *workload.Units, running roster.Ordinals) {
	nodes, _ := x.s.Nodes(ctx, running) // a node opens its RPC port only at the end of its start
	head := sync.OnceValue(func() int64 { return x.chainHeight(ctx, u) })
	for _, o := range running {
		switch p, start, node := u.Each[o].Pod, x.pods[o], nodes[o]; {
		case node.Height == 0:
			log, _ := workload.LogTail(ctx, x.s.Clients, p) // without the permission, the progress is unknown
			start.noteLog(p, log)
		case node.CatchingUp || !workload.Ready(p):
			start.noteBlockSync(replaySample{at: x.s.Now(), node: node, head: head()})
			if !node.CatchingUp && !start.advanced { // something else keeps the pod from being ready
				start.phase = ""
			}
		default:
			start.finished = true
		}
	}
}

// chainHeight returns the latest block of a few ready nodes; 0 if none of them is synced.
func (x *slowStarts) chainHeight(ctx context.Context, u *workload.Units) (height int64) {
	const maxQueried = 2
	ready := slices.DeleteFunc(slices.Clone(u.AskedNodes()), func(o int) bool {
		start := x.pods[o]
		return !workload.Ready(u.Each[o].Pod) || start != nil && len(start.replay.samples) > 0
	})
	nodes, _ := x.s.Nodes(ctx, ready[:min(maxQueried, len(ready))]) // without an answer, the height is estimated
	for _, node := range nodes {
		if !node.CatchingUp {
			height = max(height, node.Height)
		}
	}
	return height
}

// Advances reports whether the start of an observed pod had progressed at its last measurement.
func (w *Watcher) Advances(ordinal int) bool {
	start := w.starts.pods[ordinal]
	return start != nil && start.advanced
}

// ReportsWork reports whether Advances would notice any work of a node that does not respond yet.
func (w *Watcher) ReportsWork(ordinal int) bool {
	start := w.starts.pods[ordinal]
	return start != nil && start.reportsWork
}

// Phase returns what a slow start is doing, and how far it has come; empty if that is unknown.
func (w *Watcher) Phase(ordinal int) string {
	if start := w.starts.pods[ordinal]; start != nil && start.phase != "" {
		return "pod " + w.startErrors.order.Pod(ordinal) + ": " + start.phase
	}
	return ""
}
