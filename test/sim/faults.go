package sim

import (
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

const (
	// A drain retries an eviction as kubectl drain does, only more often, and then gives up.
	drainRetry = 700 * time.Millisecond
	drainLimit = 30 * time.Second
)

// inject injects a fault, and counts it if it has found its target.
func (w *world) inject(a history.Action, v *validator) {
	until, witnesses, holder, watching := w.faultsUntil, w.witnesses, w.holder(), w.watching()
	w.injectKind(a, v)
	w.count(faultTable, string(a.Kind), planned)
	if v.lastFault.Equal(time.Now()) || w.faultsUntil.After(until) || w.witnesses != witnesses || a.Kind.IsClusterFault() ||
		a.Kind == history.KillWatcher && watching || a.Kind == history.ForceUnlock && holder != nil {
		w.count(faultTable, string(a.Kind), occurred)
	}
}

func (w *world) injectKind(a history.Action, v *validator) {
	length := time.Duration(a.N) * time.Second
	switch {
	case a.Kind.IsLiveFault():
		w.injectLive(a, v)
	case a.Kind.IsRecoveryFault():
		w.injectDamage(a, v)
	case a.Kind.IsNodeFault():
		w.injectNodeFault(a, v)
	case a.Kind.IsClusterFault():
		w.injectPartition(a)
	case a.Kind == history.KillWatcher:
		w.killWatcher(w.clusters[a.Cluster])
	case a.Kind == history.ForceUnlock:
		w.forceUnlock()
	case a.Kind == history.StraySigner:
		v.standby.takeover = length
	case a.Kind == history.LoseZone:
		w.loseZone(v, length)
	case a.Kind == history.HidePeers, a.Kind == history.HideJailWindow:
		w.hide(a.Kind, length)
	case a.Kind == history.RevertWrites:
		w.revertsUntil = time.Now().Add(length)
		w.extendFaults(length)
	default:
		w.injectPodFault(a, v)
	}
}

func (w *world) killWatcher(m *member) {
	w.noTarget = m.watcher == nil || m.watcher.process.killed || m.watcher.process.returned
	if !w.noTarget {
		m.watcher.process.kill()
	}
}

func (w *world) injectPodFault(a history.Action, v *validator) {
	p, length := v.cluster.Pod(v.pod), time.Duration(a.N)*time.Second
	switch {
	case a.Kind == history.Drain:
		w.drain([]*validator{v, w.validators[(v.index+1)%w.genesis()]}, time.Now().Add(drainLimit))
	case p == nil, w.isOff(v.cluster):
		w.noTarget = true
	case a.Kind == history.DeletePod:
		w.stoppedByFault(v, 0, visibleInAPI)
		v.cluster.Evict(p)
	case a.Kind == history.CrashNode && v.container.running():
		w.stoppedByFault(v, 0, visibleOnChain)
		v.container.exit(exitFailure, "fatal error: out of memory")
	case a.Kind == history.Isolate:
		w.stoppedByFault(v, length, visibleOnChain)
		v.isolatedUntil = time.Now().Add(length)
	case a.Kind == history.LoseNode && p.Spec.NodeName != "":
		w.loseNode(v.cluster, p.Spec.NodeName, length)
	default:
		w.noTarget = true
	}
}

func (w *world) loseNode(m *member, node string, length time.Duration) {
	for _, p := range m.AllPods() {
		if p.Spec.NodeName == node {
			w.stoppedByFault(w.nodeIn(m, p.Name), length, visibleOnChain)
		}
	}
	m.LoseNode(node, length)
}

// drain evicts the pods of the validators one after another, as soon as the budget allows.
func (w *world) drain(left []*validator, until time.Time) {
	if len(left) == 0 || time.Now().After(until) {
		return
	}
	v := left[0]
	switch p := v.cluster.Pod(v.pod); {
	case p == nil || p.DeletionTimestamp != nil:
		left = left[1:]
	case w.reaches(v.cluster, v.cluster) && v.cluster.MayEvict(p):
		w.tracef("the drain evicts %s", p.Name)
		w.checkEviction(v)
		w.stoppedByFault(v, 0, visibleInAPI)
		v.cluster.Evict(p)
		left = left[1:]
	}
	w.extendFaults(drainRetry)
	w.clock.After(drainRetry, func() { w.drain(left, until) })
}

func (w *world) extendFaults(d time.Duration) {
	if end := time.Now().Add(d); end.After(w.faultsUntil) {
		w.faultsUntil = end
	}
}
