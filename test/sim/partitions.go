package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file has the faults between member clusters.

// partition is one such fault while it lasts.
type partition struct {
	kind           history.Kind
	cluster, other *member
	since          time.Time
	// lasting is true if it outlasts the commands.
	lasting bool
}

// blocks reports whether the requests of a pod in one cluster fail to reach the API server of another, or its own.
func (p *partition) blocks(from, to *member) bool {
	return p.cutsPeers(from, to) || to == p.cluster && (p.kind == history.CutAPI || p.kind == history.LoseCluster)
}

func (p *partition) cutsPeers(a, b *member) bool {
	if p.kind == history.CutAPI || (a == p.cluster) == (b == p.cluster) {
		return false
	}
	return p.kind != history.CutPair || a == p.other || b == p.other
}

func (w *world) reaches(from, to *member) bool {
	return !slices.ContainsFunc(w.partitions, func(p *partition) bool { return p.blocks(from, to) })
}

// canAct reports whether a run in a cluster reaches its own API server, and a majority.
func (w *world) canAct(from *member) bool {
	reached := 0
	for _, to := range w.clusters {
		if w.reaches(from, to) {
			reached++
		}
	}
	return w.reaches(from, from) && 2*reached > len(w.clusters)
}

func (w *world) isOff(m *member) bool {
	return slices.ContainsFunc(w.partitions, func(p *partition) bool { return p.kind == history.LoseCluster && p.cluster == m })
}

// useContext selects the user's cluster: the first one from an index on whose API server responds. It
// reports false if there is none.
func (w *world) useContext(index int) bool {
	for i := range w.clusters {
		if m := w.clusters[(index+i)%len(w.clusters)]; w.reaches(m, m) {
			w.cluster = m
			return true
		}
	}
	return false
}

func (w *world) injectPartition(a history.Action) {
	if a.Kind == history.CutMajority {
		for i := range (w.Clusters + 1) / 2 {
			w.injectPartition(history.Action{Kind: history.CutAPI, Cluster: (a.Cluster + i) % w.Clusters, N: a.N})
		}
		return
	}
	p := &partition{kind: a.Kind, cluster: w.clusters[a.Cluster], other: w.clusters[a.Other], since: time.Now(), lasting: a.N == 0}
	if w.isOff(p.cluster) {
		return
	}
	w.partitions, w.partitioned = append(w.partitions, p), true
	if p.kind != history.CutAPI {
		w.chain.Linked = w.linkedAcross
	}
	w.blamePartitions()
	if p.kind == history.LoseCluster {
		p.cluster.PowerOff()
		for _, j := range w.jobs {
			if j.cluster == p.cluster && !j.ended {
				j.process.retry = !p.lasting
				j.process.kill()
			}
		}
	}
	if p.lasting {
		w.clock.After(upgradePatience, func() { w.endForUpgrade(p) })
	} else {
		w.clock.After(time.Duration(a.N)*time.Second, func() { w.endPartition(p) })
	}
}

// upgradePatience is how long a lasting fault outlasts an upgrade that waits for it to end.
const upgradePatience = 10 * time.Minute

// endForUpgrade ends a fault while an upgrade waits for its height. That wait holds no lock, and has no limit by design.
func (w *world) endForUpgrade(p *partition) {
	if slices.ContainsFunc(w.jobs, func(j *job) bool { return !j.ended && j.action.Kind.IsUpgrade() && !j.locked }) {
		w.endPartition(p)
	}
}

func (w *world) endPartition(p *partition) {
	if !slices.Contains(w.partitions, p) {
		return
	}
	w.tracef("the fault of cluster %s ends", p.cluster.name)
	w.partitions = slices.DeleteFunc(w.partitions, func(other *partition) bool { return other == p })
	if p.kind == history.LoseCluster {
		p.cluster.PowerOn()
	}
	if len(w.partitions) == 0 {
		w.chain.Linked = nil
	}
}

// endPartitions ends the lasting faults, after one reconciliation has met them.
func (w *world) endPartitions() {
	lasting := slices.DeleteFunc(slices.Clone(w.partitions), func(p *partition) bool { return !p.lasting })
	if len(lasting) == 0 || w.Violation != nil {
		return
	}
	w.reconcile()
	w.checkRestartsFinished()
	w.do(func() {
		for _, p := range lasting {
			w.endPartition(p)
		}
	})
}

// checkRestartsFinished checks that a restart does not wait for another cluster than its own (I6). A jailing
// would not show that, because the lock of a lost run outlasts the slashing window.
func (w *world) checkRestartsFinished() {
	var left *validator
	for range failedRepairs + 1 {
		left = w.finishableRestart()
		if left == nil || w.Violation != nil {
			return
		}
		w.sleep(comeback)
		w.reconcile()
	}
	if w.finishableRestart() == left {
		w.violate(Finished, "the restart of %s is neither proven nor rolled back, although its cluster responds", left.name)
	}
}

// finishableRestart returns a validator whose pending roll a run in the user's cluster could finish now, or nil.
func (w *world) finishableRestart() *validator {
	if !w.canAct(w.cluster) || w.storedHolder() != "" || time.Since(w.lastBlock) > w.blockTime() {
		return nil
	}
	for _, v := range w.validators {
		if t := w.entry(v).Transition; t != nil && (t.Kind == v1alpha1.TransitionRestart || t.Kind == v1alpha1.TransitionRollback) && t.Stalled == "" && w.reaches(w.cluster, v.cluster) {
			return v
		}
	}
	return nil
}

// waitsForPower reports whether a job's next pod must wait for its cluster, and starts that pod later. The
// user gives up a command in a cluster that does not return.
func (w *world) waitsForPower(j *job) bool {
	if !w.isOff(j.cluster) {
		return false
	}
	lasting := slices.ContainsFunc(w.partitions, func(p *partition) bool { return p.lasting && p.kind == history.LoseCluster && p.cluster == j.cluster })
	if lasting {
		w.endJob(j, errKilled)
	} else {
		w.retryJob(j)
	}
	return true
}

func (w *world) peersConnected(a, b *member) bool {
	return !slices.ContainsFunc(w.partitions, func(p *partition) bool { return p.cutsPeers(a, b) })
}

// linkedAcross reports whether two nodes are peers. A node outside the clusters is a peer of every node.
func (w *world) linkedAcross(a, b *chainmodel.Node) bool {
	_, first, _ := strings.Cut(a.Host, ".")
	_, second, _ := strings.Cut(b.Host, ".")
	return first == "" || second == "" || w.peersConnected(w.memberNamed(first), w.memberNamed(second))
}

// blamePartitions records, for the next second, the fault of each validator whose cluster has no peer cluster.
func (w *world) blamePartitions() {
	if len(w.partitions) == 0 {
		return
	}
	w.extendFaults(time.Second)
	for _, v := range w.validators {
		if !slices.ContainsFunc(w.clusters, func(m *member) bool { return m != v.cluster && w.peersConnected(m, v.cluster) }) {
			w.stoppedByFault(v, time.Second, visibleOnChain)
		}
	}
}
