package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file records who has stopped a node, and checks each stop by Rollcall.

const (
	// Rollcall cannot know of a fault before it is visible. A deleted pod shows in the API at once,
	// but a check and its effect are some requests apart. A process that is gone or isolated shows
	// when it has missed two canonical commits.
	visibleInAPI   = 500 * time.Millisecond
	visibleOnChain = 4500 * time.Millisecond
	// unattendedLimit is the number of blocks of an outage for which a killed process may have no
	// successor. After that, a jailing is the fault of the kill.
	unattendedLimit = 10
	// comeback is the time in which a validator can sign again after a fault, even if it needs a new pod.
	comeback = 15 * time.Second
)

// blame is what the simulator knows about the outages of a node.
type blame struct {
	downtime
	findings []finding
	// misses are the blocks of the slashing window without its signature.
	misses    []miss
	lastFault time.Time
	// chosenAt is when Rollcall has begun its last restart.
	chosenAt time.Time
	rotation rotation
}

// rotation is one that Rollcall has sent, until its key signs.
type rotation struct {
	key  string
	sent time.Time
}

// downtime is the current outage of a node. It is reset when the node signs again.
type downtime struct {
	// byRollcall: Rollcall has stopped the validator's last process, or replaced its key.
	byRollcall bool
	// missed and unattended count the blocks of the outage, and those without a process of Rollcall.
	missed, unattended int
	// unattendedAt is the time of the last of those.
	unattendedAt time.Time
	// visibleAt is when Rollcall can know of the fault, and faultEnds when the fault is over.
	visibleAt, faultEnds time.Time
	// deletedAt is when Rollcall has first deleted the pod in this outage; a rollback may follow.
	deletedAt time.Time
	// stoppedAt is the height of the last stop; a signature up to the next block predates it.
	stoppedAt int64
}

// available reports whether the validator votes with the key and is not about to stop.
func (w *world) available(v *validator, key string) bool {
	if v.standby.node != nil {
		return true
	}
	if v.elsewhere != nil {
		return v.elsewhere.Key == key
	}
	// A remote signer also serves the destination of a move.
	return slices.ContainsFunc(append(w.nodesOf(v), w.counterparts...), func(node *validator) bool { return w.votes(node, key) })
}

// votes is available for one node.
func (w *world) votes(v *validator, key string) bool {
	c, p := v.container, v.cluster.Pod(v.pod)
	return c.running() && c.node.Key == key && w.chain.Votes(&c.node, time.Now()) && p != nil && p.DeletionTimestamp == nil && time.Now().After(v.isolatedUntil)
}

// quorum reports whether the bonded validators for which up reports true have more than two thirds of the power.
func (w *world) quorum(records []chainmodel.Validator, up func(v *validator, key string) bool) bool {
	total, live := w.crowdPower(), w.crowdPower()
	for _, r := range records {
		if r.Status != chain.Bonded {
			continue
		}
		total += r.Power
		if up(w.operatedBy(r.Operator), r.Key) {
			live += r.Power
		}
	}
	return 3*live > 2*total
}

// seemsAvailable counts a validator whose fault Rollcall cannot know of yet.
func (w *world) seemsAvailable(v *validator, key string) bool {
	return w.available(v, key) || time.Now().Before(v.visibleAt)
}

const invisibleFault = "halt: a fault was not visible yet when Rollcall acted"

// checkStop reports a violation if the chain has a quorum with the validator, and none without it.
func (w *world) checkStop(v *validator, how string) {
	if w.stopHalts(v) {
		w.violate(NoHalt, "%s the pod of %s, without which the chain has no quorum", how, v.name)
	}
}

// stopHalts reports whether Rollcall can know that the quorum needs a node.
func (w *world) stopHalts(v *validator) bool {
	if c := v.container; !c.running() || !w.chain.Votes(&c.node, time.Now()) {
		return false
	}
	if !w.quorumNeeds(v, w.seemsAvailable, w.justFailedRelays()...) {
		w.excused(w.quorumNeeds(v, w.available), invisibleFault)
		return false
	}
	halted := time.Since(w.lastBlock) > 2*w.blockTime() && !w.quorum(w.chain.Validators(), w.available)
	return !w.excused(halted && w.recovering(v), "halt: a recovery has seen the halt before its faults were visible")
}

func (w *world) quorumNeeds(v *validator, up func(*validator, string) bool, assumedRelays ...*chainmodel.Node) bool {
	records := w.chain.Validators()
	with := w.quorum(records, func(other *validator, key string) bool {
		return other.operator == v.operator && v.container.node.Key == key || up(other, key)
	})
	return with && !w.quorum(records, func(other *validator, key string) bool {
		if other.operator == v.operator && v.elsewhere == nil {
			return slices.ContainsFunc(w.nodesOf(v), func(node *validator) bool { return node != v && w.votes(node, key) })
		}
		return !w.cutOffBy(v, other, assumedRelays...) && up(other, key)
	})
}

func (w *world) stoppedByRollcall(v *validator, verb string) {
	w.checkLastNode(v)
	if v.endangersData() {
		w.violate(DataKept, "Rollcall %s the pod of %s, whose claim is being deleted", verb, v.name)
	}
	if !w.mayPause(v) {
		w.checkStop(v, "Rollcall "+verb)
	}
	// A fault has already replaced the pod that held the key, and the Secret has none to give.
	if _, private := keyIn(v.cluster.Secret(secretName(v.index))); !private && v.signerKey == "" && !v.byRollcall && !v.container.running() {
		v.recordWhile(editedSecret, w.awaitsKey)
	}
	v.byRollcall, v.stoppedAt, v.deletedAt = true, w.chain.Height(), cmp.Or(v.deletedAt, time.Now())
	v.chosenAt = v.deletedAt
}

// controllerDeletes blames Rollcall for a deletion by the StatefulSet controller, unless the user
// has scaled the StatefulSet. The manifests pause rollouts, so only Rollcall can start one.
func (w *world) controllerDeletes(v *validator) {
	w.tracef("the StatefulSet controller deletes %s%s", v.pod, v.cluster.suffix())
	if w.scaledSet && w.Ordered { // an unready pod may have delayed the deletion
		v.recordUntil(removedPod, time.Now().Add(w.stopTime()))
	}
	if w.scaledSet || w.isCounterpart(v) {
		return
	}
	w.stoppedByRollcall(v, "has the StatefulSet controller delete")
}

// checkEviction blames the drain guard for an eviction that halts the chain, if the watcher runs.
func (w *world) checkEviction(v *validator) {
	w.checkEvictionInPlace(v)
	// The guard learns of a validator that is silent in a ready pod at its next poll only.
	hidden := slices.ContainsFunc(w.validators, func(other *validator) bool {
		p := other.cluster.Pod(other.pod)
		return other.container != nil && p != nil && other.container.pod.UID == p.UID && other.faultEnds.After(other.lastFault) &&
			time.Since(other.lastFault) < resync+4*(w.blockTime()-time.Second)
	})
	// While all validators sign, the guard releases one that the chain could never spare. Its drain would otherwise never end.
	allSign := !slices.ContainsFunc(w.chain.Validators(), func(r chainmodel.Validator) bool {
		return r.Status == chain.Bonded && !w.seemsAvailable(w.operatedBy(r.Operator), r.Key)
	})
	neverSpared := allSign && w.quorumNeeds(v, func(*validator, string) bool { return true })
	if w.watching() && w.stopHalts(v) && !w.excused(neverSpared, "halt: a drain of a set that can never spare the validator") &&
		!w.excused(hidden, "halt: the drain guard has not polled since a fault in a ready pod") {
		w.violate(NoHalt, "the drain guard allows the eviction of the pod of %s, without which the chain has no quorum", v.name)
	}
}

// resync is the longest time between two polls of the watcher, with the time until an outage is visible.
const resync = 20*time.Second + visibleOnChain

// stoppedByFault records a fault that lasts for length, and that Rollcall can know of after visible.
func (w *world) stoppedByFault(v *validator, length, visible time.Duration) {
	if visible == visibleOnChain {
		visible += 4 * (w.blockTime() - time.Second)
	}
	if w.available(v, w.chain.Validator(v.operator).Key) {
		v.visibleAt = time.Now().Add(visible + w.answerAge())
	}
	v.recordUntil(podFault, time.Now().Add(length))
	v.byRollcall, v.lastFault, v.stoppedAt = false, time.Now(), w.chain.Height()
	w.extendFaults(length)
}

// noteUpgrades records the upgrades that Rollcall has accepted. Only the user can withdraw one.
func (w *world) noteUpgrades() {
	if w.writer == nil {
		w.upgrades = nil
	}
	for _, entry := range w.network().Spec.Upgrades {
		if !slices.Contains(w.upgrades, entry.Name) {
			w.upgrades = append(w.upgrades, entry.Name)
		}
		if 2*w.copiesWithUpgrade(entry.Name) > len(w.clusters) {
			w.replicated[entry.Name] = true
		}
	}
}

// upgradeAccepted reports whether the user has asked for the last upgrade of the chain.
func (w *world) upgradeAccepted() bool { return slices.Contains(w.upgrades, w.chain.Upgraded().Name) }

// account updates the blame of every validator after a tick.
func (w *world) account(produced bool) {
	if !produced {
		return
	}
	w.creditFollowers()
	commit := w.chain.Commit(w.chain.Height())
	attended := w.attended()
	for _, r := range w.chain.Validators() {
		switch v := w.operatedBy(r.Operator); {
		case commit.Signed(r.Key):
			v.signatures++
			w.creditSignature(v, r.Key)
		case commit.Votes[r.Key] == chain.VoteAbsent:
			w.Missed[v.name]++
			if r.Status == chain.Bonded {
				w.noteMiss(v, r.Key)
			}
			v.missed++
			if !attended || w.outOfReach(v) {
				v.unattended, v.unattendedAt = v.unattended+1, time.Now()
			}
		}
	}
}

// attended reports whether a process of Rollcall can act, or none has been interrupted.
func (w *world) attended() bool {
	// The lock's TTL delays the successor of a lost process, except in an upgrade.
	if w.holderIsLost() && !w.lastOperationIs(operation.Upgrade) {
		return false
	}
	return !w.abandoned || slices.ContainsFunc(w.jobs, func(j *job) bool {
		return !j.ended && !j.process.killed && !j.process.returned && !j.process.lost()
	})
}

func (w *world) lastOperationIs(name string) bool {
	op := w.network().Status.LastOperation
	return op != nil && op.Type == name
}

// outOfReach reports whether a partition keeps Rollcall from acting on a validator: the lock's holder, or
// without one every process, lacks a majority or the validator's cluster. A move also needs its destination.
func (w *world) outOfReach(v *validator) bool {
	if len(w.partitions) == 0 {
		return false
	}
	holder, destination := w.storedHolder(), v.cluster
	if t := w.entry(v).Transition; t != nil && t.ToCluster != "" {
		destination = w.memberNamed(t.ToCluster)
	}
	return !slices.ContainsFunc(w.jobs, func(j *job) bool {
		return (j.name == holder || holder == "" && !j.ended) && w.canAct(j.cluster) && w.reaches(j.cluster, v.cluster) && w.reaches(j.cluster, destination)
	})
}

// creditSignature ends the outage of a validator's nodes. Of several nodes, those count that follow the chain.
func (w *world) creditSignature(v *validator, key string) {
	if key == v.rotation.key {
		v.rotation = rotation{}
	}
	nodes := w.nodesOf(v)
	for _, node := range nodes {
		c := node.container
		if len(nodes) > 1 && !(c.running() && c.node.Synced && node.disk.Stored == w.chain.Height()) {
			node.missed = 0
			continue
		}
		if c != nil && c.node.Key == key {
			c.signed, node.shelved = true, false
		}
		w.endDowntime(node)
	}
}

// endDowntime ends the outage of a node that has the last block. A cause whose state persists may have yet to take effect.
func (w *world) endDowntime(v *validator) {
	if w.chain.Height() > v.stoppedAt+1 && time.Now().After(v.faultEnds) {
		v.downtime = downtime{}
		v.findings = slices.DeleteFunc(v.findings, func(f finding) bool { return f.lasts == nil })
	}
}

// heldBack reports whether OrderedReady keeps a pod that a fault has deleted from being created.
func (w *world) heldBack(v *validator) bool {
	return w.Ordered && w.sharesSet(v) && v.container != nil && v.cluster.Pod(v.pod) == nil && !v.byRollcall && !v.awaitsRepair() && w.mustSign(v)
}
