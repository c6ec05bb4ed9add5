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

// MaxExplainedPods limits how many failing pods are examined for one report. The pods of a large network usually fail
// for the same reason.
const MaxExplained = 4

const (
	// exitRelevance is how long after an exit that exit is still reported, if the container is running again.
	exitRelevance = 2 * time.Minute
	// minLogReadInterval is the least time between two reads of a log.
	rereadAfter = 10 * time.Second
	// maxLogReadInterval is the longest time between two reads of a running node's log.
	rereadWithin = 5 * time.Minute
)

// Explainer finds out why pods fail, for a caller that polls them. It reads the cause of each exit once, and the log of
// a running node at doubling intervals. It is not safe for concurrent use.
type Explainer struct {
	Clients *kube.Clients
	// FirstReadDelay is how long a running node is polled before its log is read for the first time.
	Grace time.Duration
	known map[string]*explanation // by pod name
}

// explanation is the cached result for one pod.
type explanation struct {
	Failure
	subject    string // identifies the pod and its exit; the result is discarded when it changes
	since, due time.Time
	final      bool // reading the log again would add nothing
}

// Explain returns the failures of pods whose chain nodes do not work, by pod name. It examines at most MaxExplainedPods
// pods, and prefers those in which a container has exited. pods may contain nil.
func (x *Explainer) Explain(ctx context.Context, pods []*corev1.Pod, now time.Time) map[string]Failure {
	var exited, running []*corev1.Pod
	for _, p := range pods {
		switch diagnosis := Diagnose(p); {
		case p == nil || p.DeletionTimestamp != nil || NodeLost(p):
		case diagnosis.Text != "" && diagnosis.Crashing == "": // Kubernetes has a reason that is newer than any exit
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
	toRead := slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool { return x.known[p.Name].final || now.Before(x.known[p.Name].due) })
	results := concurrent.Map(toRead, MaxExplained, func(p *corev1.Pod) Failure {
		if slices.Contains(exited, p) {
			return ExitFailure(ctx, x.Clients, p)
		}
		return RunningFailure(ctx, x.Clients, p)
	})
	for i, p := range toRead {
		cached := x.known[p.Name]
		cached.Failure, cached.final = results[i], slices.Contains(exited, p) && !results[i].incomplete
		cached.due = now.Add(min(max(now.Sub(cached.since), rereadAfter), rereadWithin))
	}
	for _, p := range pods {
		if cached := x.known[p.Name]; cached.Text != "" {
			failures[p.Name] = cached.Failure
		}
	}
	return failures
}

// track starts a new explanation for a pod that is seen for the first time, was replaced, or has exited again.
func (x *Explainer) track(pod *corev1.Pod, exited bool, now time.Time) {
	subject, due := string(pod.UID), now.Add(x.Grace)
	if e := relevantExit(pod); exited {
		subject, due = fmt.Sprintf("%s/%s/%s/%d", pod.UID, e.container, e.ContainerID, e.FinishedAt.Unix()), now
	}
	if x.known == nil {
		x.known = map[string]*explanation{}
	}
	if cached := x.known[pod.Name]; cached == nil || cached.subject != subject {
		x.known[pod.Name] = &explanation{subject: subject, since: now, due: due}
	}
}
