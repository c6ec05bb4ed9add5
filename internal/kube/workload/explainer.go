package workload

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// MaxExplained is how many pods a report explains. The pods of a large network usually fail alike.
const MaxExplained = 4

const (
	// exitRelevance is how long an exit explains a container that runs again.
	exitRelevance = 2 * time.Minute
	// rereadAfter is the least time between two reads of a log.
	rereadAfter = 10 * time.Second
	// rereadWithin is the longest time between two reads of a running node's log.
	rereadWithin = 5 * time.Minute
)

// Explainer finds out why pods fail, for a caller that polls them. It reads the cause of each exit once, and the log of
// a running node at doubling intervals. It is not safe for concurrent use.
type Explainer struct {
	Clients *kube.Clients
	// Grace is how long a running node is polled before its log is read.
	Grace time.Duration
	known map[string]*explanation // by pod name
}

type explanation struct {
	Failure
	subject    string // identifies the pod and its exit
	since, due time.Time
	final      bool
}

// Explain returns the failures of pods whose nodes do not work, by pod name. It examines at most
// MaxExplained pods, first those with an exit. Elements may be nil.
func (x *Explainer) Explain(ctx context.Context, pods []*corev1.Pod, now time.Time) map[string]Failure {
	var exited, running []*corev1.Pod
	for _, p := range pods {
		switch d := Diagnose(p); {
		case p == nil || p.DeletionTimestamp != nil || NodeLost(p):
		case d.Text != "" && d.Crashing == "": // Kubernetes has a reason that is newer than any exit
		case ExitedSince(p, now.Add(-exitRelevance)):
			exited = append(exited, p)
		case nodeRuns(p):
			running = append(running, p)
		}
	}
	failures := map[string]Failure{}
	pods = slices.Concat(exited, running)
	pods = pods[:min(len(pods), MaxExplained)]
	for _, p := range pods {
		x.track(p, slices.Contains(exited, p), now)
	}
	due := slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool { return x.known[p.Name].final || now.Before(x.known[p.Name].due) })
	read := concurrent.Map(due, MaxExplained, func(p *corev1.Pod) Failure {
		if slices.Contains(exited, p) {
			return ExitFailure(ctx, x.Clients, p)
		}
		return RunningFailure(ctx, x.Clients, p)
	})
	for i, p := range due {
		k := x.known[p.Name]
		k.Failure, k.final = read[i], slices.Contains(exited, p) && !read[i].incomplete
		k.due = now.Add(min(max(now.Sub(k.since), rereadAfter), rereadWithin))
	}
	for _, p := range pods {
		if k := x.known[p.Name]; k.Text != "" {
			failures[p.Name] = k.Failure
		}
	}
	return failures
}

// track discards what is known about a pod after its replacement or another exit.
func (x *Explainer) track(p *corev1.Pod, exited bool, now time.Time) {
	subject, due := string(p.UID), now.Add(x.Grace)
	if e := relevantExit(p); exited {
		subject, due = fmt.Sprintf("%s/%s/%s/%d", p.UID, e.container, e.ContainerID, e.FinishedAt.Unix()), now
	}
	if x.known == nil {
		x.known = map[string]*explanation{}
	}
	if k := x.known[p.Name]; k == nil || k.subject != subject {
		x.known[p.Name] = &explanation{subject: subject, since: now, due: due}
	}
}
