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
const MaxExplainedPods = 4

const (
	// exitRelevance is the age up to which an exit is reported although the container is running again.
	exitRelevance = 2 * time.Minute
	// minLogReadInterval is the least time between two reads of a log.
	minLogReadInterval = 10 * time.Second
	// maxLogReadInterval is the longest time between two reads of a running node's log.
	maxLogReadInterval = 5 * time.Minute
)

// Explainer finds out why pods fail, for a caller that polls them. It reads the cause of each exit once, and the log of
// a running node at doubling intervals. It is not safe for concurrent use.
type Explainer struct {
	Clients *kube.Clients
	// FirstReadDelay is how long a running node is polled before its log is read for the first time.
	FirstReadDelay time.Duration
	explanations   map[string]*explanation // by pod name
}

// explanation is the cached result for one pod.
type explanation struct {
	Failure
	subject                 string // identifies the pod and its exit; a different subject discards the cached result
	firstSeenAt, nextReadAt time.Time
	isFinal                 bool // reading the log again would add nothing
}

// Explain returns the failures of pods whose chain nodes do not work, by pod name. It examines at most MaxExplainedPods
// pods, and prefers those in which a container has exited. pods may contain nil.
func (x *Explainer) Explain(ctx context.Context, pods []*corev1.Pod, now time.Time) map[string]Failure {
	var exited, running []*corev1.Pod
	for _, p := range pods {
		switch diagnosis := Diagnose(p); {
		case p == nil || p.DeletionTimestamp != nil || IsKubernetesNodeLost(p):
		case diagnosis.Text != "" && diagnosis.CrashingContainer == "": // the status shows a newer problem than any exit, such as a failed pull
		case ExitedSince(p, now.Add(-exitRelevance)):
			exited = append(exited, p)
		case isNodeContainerRunning(p):
			running = append(running, p)
		}
	}
	failures := map[string]Failure{}
	pods = slices.Concat(exited, running)
	pods = pods[:min(len(pods), MaxExplainedPods)]
	for _, p := range pods {
		x.track(p, slices.Contains(exited, p), now)
	}
	toRead := slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool {
		return x.explanations[p.Name].isFinal || now.Before(x.explanations[p.Name].nextReadAt)
	})
	results := concurrent.Map(toRead, MaxExplainedPods, func(p *corev1.Pod) Failure {
		if slices.Contains(exited, p) {
			return ExitFailure(ctx, x.Clients, p)
		}
		return RunningFailure(ctx, x.Clients, p)
	})
	for i, p := range toRead {
		cached := x.explanations[p.Name]
		cached.Failure, cached.isFinal = results[i], slices.Contains(exited, p) && !results[i].incomplete
		cached.nextReadAt = now.Add(min(max(now.Sub(cached.firstSeenAt), minLogReadInterval), maxLogReadInterval))
	}
	for _, p := range pods {
		if cached := x.explanations[p.Name]; cached.Text != "" {
			failures[p.Name] = cached.Failure
		}
	}
	return failures
}

// track starts a new explanation for a pod that is seen for the first time, was replaced, or has exited again.
func (x *Explainer) track(pod *corev1.Pod, exited bool, now time.Time) {
	subject, due := string(pod.UID), now.Add(x.FirstReadDelay)
	if e := relevantExit(pod); exited {
		subject, due = fmt.Sprintf("%s/%s/%s/%d", pod.UID, e.container, e.ContainerID, e.FinishedAt.Unix()), now
	}
	if x.explanations == nil {
		x.explanations = map[string]*explanation{}
	}
	if cached := x.explanations[pod.Name]; cached == nil || cached.subject != subject {
		x.explanations[pod.Name] = &explanation{subject: subject, firstSeenAt: now, nextReadAt: due}
	}
}
