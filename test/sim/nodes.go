package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/test/history"
)

// This file models Kubernetes nodes that are cordoned, or lost with the pod of a run.

var errNoRoute = errors.New("no route to host")

// takeoverLimit is the time in which the watcher must notice a silent holder and outwait the TTL.
const takeoverLimit = 2 * lock.DefaultTTL

func (w *world) injectNodeFault(a history.Action, v *validator) {
	length := time.Duration(a.N) * time.Second
	if a.Kind == history.Cordon {
		if p := v.cluster.Pod(v.pod); p != nil && p.Spec.NodeName != "" {
			w.cordonedAt, w.cordonedUntil = time.Now(), time.Now().Add(length)
			v.cluster.Cordon(p.Spec.NodeName, length)
			w.extendFaults(length + comeback + w.startTime()) // a pending pod starts only then
		} else {
			w.noTarget = true
		}
		return
	}
	j := w.holder()
	if j == nil || j.process.lost() {
		w.noTarget = true
		return
	}
	j.process.lostUntil = time.Now().Add(length)
	w.extendFaults(length)
	if j.isWatcher() { // it loses its Lease to the standby replica
		j.finished = nil
		j.process.terminate()
		w.replaceWatcher(j.cluster)
	}
	token := w.network().Status.Token
	w.clock.After(takeoverLimit, func() {
		if j.process.lost() && w.holder() == j && w.network().Status.Token <= token+1 && w.watching() {
			w.violate(Finished, "%s is on a lost Kubernetes node, and still holds the lock after %s", j.name, takeoverLimit)
		}
	})
}

// holder returns the job that holds the lock, or nil.
func (w *world) holder() *job {
	name := w.lockHolder()
	if i := slices.IndexFunc(w.jobs, func(j *job) bool { return j.name == name }); i >= 0 {
		return w.jobs[i]
	}
	return nil
}

// holderIsLost reports whether no process can act, because a lost one holds the lock.
func (w *world) holderIsLost() bool {
	return slices.ContainsFunc(w.jobs, func(j *job) bool { return j.process.lost() && j.name == w.lockHolder() })
}

func (p *process) lost() bool { return time.Now().Before(p.lostUntil) }

// outage returns how long the process's Kubernetes node stays lost.
func (p *process) outage() time.Duration {
	p.w.clock.Lock()
	defer p.w.clock.Unlock()
	return max(0, time.Until(p.lostUntil))
}

// reach lets a request time out while the process's Kubernetes node is lost.
func (p *process) reach(ctx context.Context) error {
	if p.outage() == 0 {
		return nil
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(kube.RequestTimeout):
		return errNoRoute
	}
}

// blameUnscheduled records the cause for a pod on a cordoned node, unless Rollcall has chosen to restart it
// and could read the cordon. An upgrade leaves no choice.
func (w *world) blameUnscheduled(p *corev1.Pod) {
	v := w.owner(p.Name)
	foreseeable := w.NodeReader && v.restart != nil && w.cordonedAt.Before(w.editedAt) && w.chain.Upgraded().Height == 0
	if workload.IsUnschedulable(p) && !foreseeable {
		v.recordUntil(cordon, w.cordonedUntil)
	}
}
