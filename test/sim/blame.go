package sim

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file decides which halts and jailings are Rollcall's. Every exemption is stated here.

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

// blame is why a validator does not sign. It is reset when the validator signs again.
type blame struct {
	// byRollcall: Rollcall has stopped the validator's last process, or replaced its key.
	byRollcall bool
	// faulted: an injected fault has hit the validator. A jailing until shortly after its end is not Rollcall's.
	faulted bool
	// stranded: the user has left the validator in a state in which it cannot sign. Neither its
	// jailing nor the halt that its absence causes is Rollcall's.
	stranded bool
	// missed and unattended count the blocks of the outage, and those without a process of Rollcall.
	missed, unattended int
	// missedInFault counts those during which a fault has lasted.
	missedInFault int
	// unattendedAt is the time of the last of those.
	unattendedAt time.Time
	// visibleAt is when Rollcall can know of the fault, and faultEnds when the fault is over.
	visibleAt, faultEnds time.Time
	lastFault            time.Time
	// deletedAt is when Rollcall has first deleted the pod in this outage; a rollback may follow.
	deletedAt time.Time
	// rotatedAt is when Rollcall has sent a rotation whose new key has not signed yet.
	rotatedAt time.Time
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
	var total, live int64
	for _, r := range records {
		if r.Status != chain.Bonded {
			continue
		}
		if total += r.Power; up(w.operatedBy(r.Operator), r.Key) {
			live += r.Power
		}
	}
	return 3*live > 2*total
}

// seemsAvailable counts a validator whose fault Rollcall cannot know of yet.
func (w *world) seemsAvailable(v *validator, key string) bool {
	return w.available(v, key) || time.Now().Before(v.visibleAt)
}

// checkStop reports a violation if the chain has a quorum with the validator, and none without it.
func (w *world) checkStop(v *validator, how string) {
	c := v.container
	if !c.running() || !w.chain.Votes(&c.node, time.Now()) {
		return
	}
	records := w.chain.Validators()
	if w.recovering(v) && time.Since(w.lastBlock) > 2*w.blockTime() && !w.quorum(records, w.available) {
		return // the recovery has seen the halt, so the faults were visible
	}
	with := w.quorum(records, func(other *validator, key string) bool {
		return other.operator == v.operator && c.node.Key == key || w.seemsAvailable(other, key)
	})
	without := w.quorum(records, func(other *validator, key string) bool {
		if other.operator == v.operator && v.elsewhere == nil {
			return slices.ContainsFunc(w.nodesOf(v), func(node *validator) bool { return node != v && w.votes(node, key) })
		}
		return !w.cutOffBy(v, other) && w.seemsAvailable(other, key)
	})
	if with && !without {
		w.violate(NoHalt, "%s the pod of %s, without which the chain has no quorum", how, v.name)
	}
}

func (w *world) stoppedByRollcall(v *validator, verb string) {
	w.checkLastNode(v)
	if !w.mayPause(v) {
		w.checkStop(v, "Rollcall "+verb)
	}
	// A fault has already replaced the pod that held the key, and the Secret has none to give.
	if _, private := keyIn(v.cluster.Secret(secretName(v.index))); !private && v.signerKey == "" && !v.byRollcall && !v.container.running() {
		v.stranded = true
	}
	v.byRollcall, v.stoppedAt, v.deletedAt = true, w.chain.Height(), cmp.Or(v.deletedAt, time.Now())
}

// controllerDeletes blames Rollcall for a deletion by the StatefulSet controller, unless the user
// has scaled the StatefulSet. The manifests pause rollouts, so only Rollcall can start one.
func (w *world) controllerDeletes(v *validator) {
	w.tracef("the StatefulSet controller deletes %s%s", v.pod, v.cluster.suffix())
	if w.scaledSet || w.isCounterpart(v) {
		return
	}
	w.stoppedByRollcall(v, "has the StatefulSet controller delete")
}

// scaledAway records that the user has taken the pods above so many replicas.
func (w *world) scaledAway(replicas int) {
	for _, v := range w.validators[replicas:] {
		if v.container != nil {
			w.stoppedByFault(v, 0, visibleInAPI)
			v.stranded = true
		}
	}
}

// checkEviction blames the drain guard for an eviction that halts the chain, if the watcher runs.
func (w *world) checkEviction(v *validator) {
	// The guard learns of a validator that is silent in a ready pod at its next poll only.
	hidden := slices.ContainsFunc(w.validators, func(other *validator) bool {
		p := other.cluster.Pod(other.pod)
		return other.faulted && other.container != nil && p != nil && other.container.pod.UID == p.UID && other.faultEnds.After(other.lastFault) &&
			time.Since(other.lastFault) < resync+4*(w.blockTime()-time.Second)
	})
	if w.watching() && !hidden {
		w.checkStop(v, "the drain guard allows the eviction of")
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
	v.extendFault(time.Now().Add(length))
	// A pod that is deleted or crashes comes back within seconds. That excuses a jailing only in
	// the middle of another outage; otherwise the pod must come back able to sign.
	v.faulted = v.faulted || length > 0 || v.missed > 0 || w.startTime()+w.stopTime() > 0 || v.byRollcall
	v.byRollcall, v.lastFault, v.stoppedAt = false, time.Now(), w.chain.Height()
	w.extendFaults(length)
}

func (b *blame) extendFault(end time.Time) {
	if end.After(b.faultEnds) {
		b.faultEnds = end
	}
}

// exempt counts the use of an exemption, once for each history.
func (w *world) exempt(what string) {
	if w.Statistics[exemptionTable][what] == nil {
		w.count(exemptionTable, what, histories)
	}
}

// kept reports whether the user has rolled a template with --no-rollback.
func (w *world) kept(p *corev1.PodSpec) bool { return slices.Contains(w.noRollback, editOf(p)) }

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

// blameStart records whether a container that cannot sign is the user's doing.
func (w *world) blameStart(v *validator, p *corev1.Pod, key string, private bool) {
	record, upgrade := w.chain.Validator(v.operator), w.chain.Upgraded().Height
	ownKey := w.isFollower(v.index) || key == record.Key && (private || v.signerKey != "")
	behind := upgrade > 0 && v.disk.Executed > 0 && v.disk.Executed < upgrade-1
	switch {
	// The documentation requires that nothing restarts a pod between the edit of its Secret and the
	// command. An edit during a restart by Rollcall breaks that rule, too.
	case !ownKey && (!v.byRollcall || v.secretEditedAt.After(v.deletedAt.Add(-visibleInAPI))):
	// The user has taken the new key out of the Secret after the chain was sent the rotation.
	case !ownKey && !v.rotatedAt.IsZero() && v.secretEditedAt.After(v.rotatedAt.Add(-visibleInAPI)):
	// An upgrade must restart a validator whose Secret is prepared: it cannot continue with the old binary either.
	case !ownKey && upgrade > 0 && v.disk.Executed < upgrade:
	// Under OnDelete the user's template is what a recreated pod gets.
	case !v.byRollcall && w.exposed(w.setName(v.index)) && (broken(&p.Spec) || w.reverted && version(&p.Spec) < w.currentVersion()):
	// A StatefulSet has one template, so it cannot recreate the pod of a node that was down at the
	// upgrade height with the old binary, and those of the others with the new one.
	case !v.byRollcall && behind && w.sharesSet(v):
	// The documentation requires --no-rollback for a binary that migrates the data.
	case editOf(&p.Spec) < v.format && !w.migrationIsKept(v):
	// --no-rollback keeps a broken template on request.
	case broken(&p.Spec) && w.kept(&p.Spec):
	// An upgrade or a recovery deploys a template without a trial if the user has asked for it.
	case broken(&p.Spec) && (upgrade > 0 && v.disk.Executed < upgrade || w.recovering(v)) && slices.Contains(w.requested, editOf(&p.Spec)):
	default:
		return
	}
	v.stranded = true
}

// blameLostPod applies blameStart's rule for OnDelete to a pod that may be replaced before its container starts.
func (w *world) blameLostPod(v *validator, p *corev1.Pod) {
	if v.container != nil && !v.byRollcall && w.exposed(w.setName(v.index)) && broken(&p.Spec) {
		v.stranded = true
	}
}

// exposed reports whether the user has written the StatefulSet's template under OnDelete. That is
// the owner's strategy, or Rollcall's while the current revision must not run again.
func (w *world) exposed(set string) bool { return w.OnDelete || w.editedOnDelete[set] }

// account updates the blame of every validator after a tick.
func (w *world) account(produced bool) {
	if !produced {
		return
	}
	w.creditFollowers()
	commit := w.chain.Commit(w.chain.Height())
	attended := !w.abandoned || slices.ContainsFunc(w.jobs, func(j *job) bool { return !j.ended && !j.process.killed && !j.process.returned })
	// The lock's TTL delays the successor of a lost process, except in an upgrade.
	attended = attended && (!w.holderIsLost() || w.holder().common.Operation == operation.Upgrade)
	for _, r := range w.chain.Validators() {
		switch v := w.operatedBy(r.Operator); {
		case commit.Signed(r.Key):
			v.signatures++
			w.creditSignature(v, r.Key)
		case commit.Votes[r.Key] == chain.Absent:
			w.Missed[v.name]++
			if time.Now().Before(v.faultEnds) {
				v.missedInFault++
			}
			if v.missed++; !attended || w.outOfReach(v) {
				v.unattended, v.unattendedAt = v.unattended+1, time.Now()
			}
		}
	}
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
		if w.chain.Height() > node.stoppedAt+1 && time.Now().After(node.faultEnds) {
			node.blame = blame{lastFault: node.lastFault}
		}
	}
}

// returnTime is how long after its fault a validator can sign again. A node that the fault has kept
// below an upgrade's height must start twice, once with each binary.
func (w *world) returnTime(v *validator) time.Duration {
	restart := comeback + w.stopTime() + w.startTime() + 2*(w.blockTime()-time.Second)
	if at := w.chain.Upgraded().Height; at > 0 {
		if halt := w.chain.Commit(at).Time; v.lastFault.Before(halt) && halt.Before(v.faultEnds.Add(restart)) {
			return 2 * restart
		}
	}
	return restart
}

// heldBack reports whether OrderedReady keeps a pod that a fault has deleted from being created.
func (w *world) heldBack(v *validator) bool {
	return w.Ordered && w.sharesSet(v) && v.container != nil && v.cluster.Pod(v.pod) == nil && !v.byRollcall && !v.stranded && w.mustSign(v)
}

// jailed checks a jailing (I3).
func (w *world) jailed(r chainmodel.Validator) {
	v := w.operatedBy(r.Operator)
	w.tracef("the chain jails %s", v.name)
	switch {
	case v.stranded:
		w.exempt("jailing: the user or damaged data has stranded the validator")
	case v.faulted && (time.Since(v.faultEnds) < w.returnTime(v) || v.container != nil && v.container.node.Failure == diskFull):
		w.exempt("jailing: a fault of the validator lasts, or has just ended")
	// A successor needs the time for a rollback.
	case v.unattended > unattendedLimit && time.Since(v.unattendedAt) < 2*comeback+w.stopTime()+w.startTime()+4*w.blockTime():
		w.exempt("jailing: no process of Rollcall has run until it was too late")
	// External validators have continued after an upgrade for which Rollcall has accepted no image.
	case w.Sole && v.disk.Executed < w.chain.Upgraded().Height && !w.upgradeAccepted():
		w.exempt("jailing: the user has given no image for the upgrade")
	// The validator had little left of its window, and Rollcall did not choose the time: a fault
	// stopped it, or the upgrade did.
	case int64(v.missed) < w.chain.MaxMissed()/2 && (!v.byRollcall || w.chain.Height() < w.chain.Upgraded().Height+w.chain.MaxMissed()/2):
		w.exempt("jailing: earlier outages have used half of the window")
	case int64(v.missedInFault) > w.chain.MaxMissed()/2:
		w.exempt("jailing: a fault has used half of the window in this outage")
	default:
		w.violate(NoJail, "%s is jailed after %d blocks without a signature", v.name, v.missed)
	}
}
