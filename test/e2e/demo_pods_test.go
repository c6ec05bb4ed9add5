//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/test/observe"
)

// pods are those with a label, by creation: a run that was tried again has several, and an exit
// handler's comes last.
func (d *demo) pods(t *testing.T, selector string) []corev1.Pod {
	t.Helper()
	l, err := d.kube.CoreV1().Pods(namespace).List(request(t), metav1.ListOptions{LabelSelector: selector})
	require.NoError(t, err)
	slices.SortFunc(l.Items, func(a, b corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	})
	return l.Items
}

// restarted reports whether a validator has a pod that wasn't there before.
func (d *demo) restarted(t *testing.T, before map[types.UID]bool) (bool, string) {
	t.Helper()
	return slices.ContainsFunc(d.pods(t, "app.kubernetes.io/component=validator"), func(p corev1.Pod) bool { return !before[p.UID] }), "nobody is restarted"
}

// logKeeper follows the logs of the validators' pods: a pod that scale-down
// takes away takes its log with it. Other pods' logs can still be read at the
// end. It also notes when each pod was asked to go.
type logKeeper struct {
	close func()

	mu    sync.Mutex
	logs  map[string]*observe.Output // by pod, its UID and container
	stops []stop                     // in the order in which they were seen
}

// stop is the request to delete a validator's pod.
type stop struct {
	pod string
	uid types.UID
	at  time.Time // rounded down to a second
}

func keepLogs(d *demo) *logKeeper {
	k := &logKeeper{logs: map[string]*observe.Output{}}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.Tick(pulseEvery); ctx.Err() == nil; <-tick {
			l, err := d.kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=validator"})
			if err == nil {
				for _, p := range l.Items {
					k.see(ctx, d, &wg, p)
				}
			}
		}
	})
	k.close = func() {
		cancel()
		wg.Wait()
	}
	return k
}

func (k *logKeeper) see(ctx context.Context, d *demo, wg *sync.WaitGroup, p corev1.Pod) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if at := p.DeletionTimestamp; at != nil && !slices.ContainsFunc(k.stops, func(s stop) bool { return s.uid == p.UID }) {
		// The API adds the grace period to the moment of the request.
		var grace int64
		if p.DeletionGracePeriodSeconds != nil {
			grace = *p.DeletionGracePeriodSeconds
		}
		k.stops = append(k.stops, stop{p.Name, p.UID, at.Add(-time.Duration(grace) * time.Second)})
	}
	for _, c := range append(slices.Clone(p.Status.InitContainerStatuses), p.Status.ContainerStatuses...) {
		id := p.Name + " " + string(p.UID) + " " + c.Name
		if k.logs[id] != nil || c.State.Waiting != nil {
			continue
		}
		buffer := &observe.Output{}
		k.logs[id] = buffer
		wg.Go(func() {
			r, err := d.kube.CoreV1().Pods(namespace).GetLogs(p.Name, &corev1.PodLogOptions{Container: c.Name, Follow: true}).Stream(ctx)
			if err != nil {
				return // gone already; the self-check of the search counts what was kept
			}
			defer r.Close()
			_, _ = io.Copy(buffer, r)
		})
	}
}

// all returns what was kept so far.
func (k *logKeeper) all() map[string]string {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := map[string]string{}
	for id, b := range k.logs {
		out[id] = b.String()
	}
	return out
}

// stopsSince returns the deletions from a moment on, oldest first.
func (k *logKeeper) stopsSince(since time.Time) []stop {
	k.mu.Lock()
	defer k.mu.Unlock()
	stops := slices.DeleteFunc(slices.Clone(k.stops), func(s stop) bool { return s.at.Before(since) })
	slices.SortStableFunc(stops, func(a, b stop) int { return a.at.Compare(b.at) })
	return stops
}

// stoppedAt is when a pod was last asked to go.
func (k *logKeeper) stoppedAt(t *testing.T, pod string) time.Time {
	t.Helper()
	for _, s := range slices.Backward(k.stopsSince(time.Time{})) {
		if s.pod == pod {
			return s.at
		}
	}
	require.FailNow(t, "pod "+pod+" was never seen to be stopped")
	return time.Time{}
}

// log reads what a container has written so far.
func (d *demo) log(t *testing.T, ns, pod, container string) string {
	t.Helper()
	b, err := d.kube.CoreV1().Pods(ns).GetLogs(pod, &corev1.PodLogOptions{Container: container}).DoRaw(request(t))
	require.NoError(t, err, "log of %s, container %s", pod, container)
	return string(b)
}

// evict asks the budgets, and has a pod go if they agree.
func (d *demo) evict(ctx context.Context, pod string) error {
	return d.kube.PolicyV1().Evictions(namespace).Evict(ctx, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: pod, Namespace: namespace}})
}
