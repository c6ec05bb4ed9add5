package sim

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file records the faults and edits that keep a node from voting. An outage without such a record is Rollcall's.

// cause is a fault or an edit that keeps a node from voting; empty if none is recorded.
type cause string

const (
	podFault       cause = "a fault of a pod, its Kubernetes node or its connections"
	lateVote       cause = "votes that come too late"
	fullDisk       cause = "a full disk"
	cordon         cause = "a cordoned Kubernetes node"
	noWitness      cause = "witnesses that give no evidence"
	damagedData    cause = "damaged or lost data"
	panickingBlock cause = "a block on which the binary panics"
	missedUpgrade  cause = "a fault has replaced a pod of a shared StatefulSet below an upgrade's height"
	editedSecret   cause = "the user has taken the key out of the Secret"
	secondCopy     cause = "the user has kept a second copy of the key"
	releasedKey    cause = "the source network has stopped the validator"
	removedPod     cause = "the user has scaled the pod away"
	stakedNoPod    cause = "a person has staked a validator that has no pod"
	exposedPod     cause = "a lost pod has got the user's broken ConfigMap, or under OnDelete the broken template"
	keptTemplate   cause = "the user has deployed a broken template or ConfigMap without a rollback"
	newValidator   cause = "a validator has joined with the user's untried template"
	migratedData   cause = "the user has returned to a binary from before a migration"
)

// repairLimit is how long reconcile may leave a state that it can repair, while the lock is free.
const repairLimit = 2 * resync

// finding is the record of a cause. It explains an outage while its state lasts, and until the node can have returned.
type finding struct {
	cause        cause
	since, until time.Time
	// lasts reports whether the state persists, and so advances until. It is nil once the end is known.
	lasts func(*validator) bool
}

// recordUntil records a cause whose end is known.
func (b *blame) recordUntil(c cause, end time.Time) {
	now := time.Now()
	i := slices.IndexFunc(b.findings, func(f finding) bool { return f.cause == c && f.lasts == nil && !f.until.Before(now) })
	if i < 0 {
		b.findings = append(b.findings, finding{cause: c, since: now, until: end})
	} else if end.After(b.findings[i].until) {
		b.findings[i].until = end
	}
	if end.After(b.faultEnds) {
		b.faultEnds = end
	}
}

// recordWhile records a cause that only a repair ends.
func (b *blame) recordWhile(c cause, lasts func(*validator) bool) {
	if !slices.ContainsFunc(b.findings, func(f finding) bool { return f.cause == c && f.lasts != nil }) {
		b.findings = append(b.findings, finding{c, time.Now(), time.Now(), lasts})
	}
}

// awaitsRepair reports whether the state of a recorded cause persists.
func (b *blame) awaitsRepair() bool {
	return slices.ContainsFunc(b.findings, func(f finding) bool { return f.lasts != nil })
}

// reviewCauses ends the records whose state has ended, and adds those that no single event starts.
func (w *world) reviewCauses() {
	for _, v := range w.validators {
		if w.panics(v) {
			v.recordWhile(panickingBlock, w.panics)
		}
		if w.haltedWithOtherKey(v) {
			v.recordWhile(editedSecret, w.haltedWithOtherKey)
		}
		if w.isHeldByDeletedClaim(v) {
			v.recordWhile(damagedData, func(v *validator) bool { return w.isHeldByDeletedClaim(v) || w.lacksData(v) })
		}
		if w.withdrewNewKey(v) {
			v.recordWhile(editedSecret, w.awaitsKey)
		}
		for i := range v.findings {
			if f := &v.findings[i]; f.lasts != nil {
				f.until = time.Now()
				if !f.lasts(v) {
					f.lasts = nil
				}
			}
		}
		v.findings = slices.DeleteFunc(v.findings, func(f finding) bool { return time.Now().After(w.returnsAt(f)) })
	}
}

// restartTime is the time in which a node with a new pod signs again.
func (w *world) restartTime() time.Duration {
	return comeback + w.stopTime() + w.startTime() + 2*(w.blockTime()-time.Second)
}

// returnsAt is when a node can sign again. A node that the cause has kept below an upgrade's height
// must start twice, once with each binary.
func (w *world) returnsAt(f finding) time.Time {
	back := f.until.Add(w.restartTime())
	if at := w.chain.Upgraded().Height; at > 0 {
		if halt := w.chain.Commit(at).Time; f.since.Before(halt) && halt.Before(back) {
			return back.Add(w.restartTime())
		}
	}
	return back
}

// longest returns the record that explains an outage for the longest time; the zero value if there is none.
func longest(findings []finding) (best finding) {
	for _, f := range findings {
		if best.lasts == nil && (f.lasts != nil || f.until.After(best.until)) {
			best = f
		}
	}
	return best
}

// explain returns why a validator does not vote. With several nodes, each needs a cause.
func (w *world) explain(v *validator) (f finding) {
	for _, node := range w.nodesOf(v) {
		f = longest(node.findings)
		if f.cause == "" {
			f = w.inherited(node)
		}
		if f.cause == "" {
			break
		}
	}
	return f
}

// inherited returns the cause of the relays without which a sound node has no configured path to a quorum.
func (w *world) inherited(v *validator) finding {
	if c := v.container; v.elsewhere == nil && (!c.running() || c.waiting || c.node.Mute || c.node.Failure != "") {
		return finding{}
	}
	var relays []finding
	group := []*validator{v}
	for i := 0; i < len(group); i++ {
		for _, peer := range w.validators {
			switch {
			case peer.container == nil && peer.elsewhere == nil, slices.Contains(group, peer), !w.configured(group[i], peer):
			case len(peer.findings) > 0 && !w.relays(peer):
				relays = append(relays, peer.findings...)
			default:
				group = append(group, peer)
			}
		}
	}
	hasPeer := slices.ContainsFunc(group[1:], func(peer *validator) bool { return peer.elsewhere != nil || peer.cluster.Pod(peer.pod) != nil })
	if hasPeer && w.quorum(w.chain.Validators(), func(other *validator, _ string) bool { return slices.Contains(group, other) }) {
		return finding{}
	}
	return longest(relays)
}

// relays reports whether a node passes votes on.
func (w *world) relays(v *validator) bool {
	c := v.container
	return c.running() && c.node.Synced && c.node.Failure == "" && !c.node.Isolated
}

// start is the pod and the key with which the kubelet has last tried to start a node.
type start struct {
	pod     *corev1.PodSpec
	key     string
	private bool
}

// blameStart records the edits of the user for which a starting container cannot sign.
func (w *world) blameStart(v *validator, p *corev1.Pod, key string, private bool) {
	v.started = start{&p.Spec, key, private}
	upgrading := v.disk.Executed < w.chain.Upgraded().Height
	// The documentation requires that nothing restarts a pod between the edit of its Secret and the
	// command. An edit during a restart by Rollcall breaks that rule, too. An upgrade must restart
	// such a validator, which cannot continue with the old binary either.
	if w.startedWithoutKey(v) && !v.arriving && (!v.byRollcall || upgrading || v.secretEditedAt.After(v.deletedAt.Add(-visibleInAPI))) {
		v.recordWhile(editedSecret, w.awaitsKey)
	}
	if private && key == v.released.key && !v.handover && !v.movable { // a start with the edited Secret has marked the volume
		v.recordWhile(editedSecret, func(v *validator) bool { return v.released != release{} })
	}
	w.blameLostPod(v, p)
	// A StatefulSet has one template, so it cannot recreate the pod of a node that was down at the
	// upgrade height with the old binary, and those of the others with the new one.
	if !v.byRollcall && w.sharesSet(v) && w.upgradedEarly(v) {
		v.recordWhile(missedUpgrade, w.upgradedEarly)
	}
	// The documentation requires --no-rollback for a binary that migrates the data.
	if v.predatesData() && !w.migrationIsKept(v) {
		v.recordWhile(migratedData, (*validator).predatesData)
	}
	if broken(&p.Spec) || behavior(&p.Spec) == crashesIn(v) {
		t := w.entry(v).Transition
		w.blameTemplate(v, upgrading || w.recovering(v) || t != nil && t.Kind == v1alpha1.TransitionUpgrade)
	}
}

// blameTemplate records why a node has a broken template that no rollback ends. untried is true in an upgrade
// or a recovery, which deploys a template without a trial if the user has asked for it.
func (w *world) blameTemplate(v *validator, untried bool) {
	lasts := func(v *validator) bool { return broken(v.started.pod) || behavior(v.started.pod) == crashesIn(v) }
	switch p := v.started.pod; {
	case w.kept(p) || untried && slices.Contains(w.requested, editOf(p)):
		v.recordWhile(keptTemplate, lasts)
	// Only its stake shows that a node does not vote.
	case w.chain.Validator(v.operator).Power == 0 && !w.isFollower(v.index) && !w.rolledBack:
		v.recordWhile(newValidator, lasts)
	}
}

// blameLostPod records that OnDelete has given the user's template to a pod that Rollcall has not deleted.
func (w *world) blameLostPod(v *validator, p *corev1.Pod) {
	unfit := func(p *corev1.PodSpec) bool { return broken(p) || w.reverted && version(p) < w.currentVersion() }
	if !v.byRollcall && w.exposed(w.setName(v.index)) && unfit(&p.Spec) {
		v.recordWhile(exposedPod, func(v *validator) bool {
			p := v.cluster.Pod(v.pod)
			return p == nil || unfit(&p.Spec)
		})
	}
}

// exposed reports whether the user has written the StatefulSet's template under OnDelete. That is
// the owner's strategy, or Rollcall's while the current revision must not run again.
func (w *world) exposed(set string) bool { return w.OnDelete || w.editedOnDelete[set] }

// kept reports whether the user has rolled a template with --no-rollback.
func (w *world) kept(p *corev1.PodSpec) bool { return slices.Contains(w.noRollback, editOf(p)) }

// startedWithoutKey reports whether a node has neither its validator's key nor a signer. Before its first stake, any key will do.
func (w *world) startedWithoutKey(v *validator) bool {
	if w.isFollower(v.index) || v.elsewhere != nil {
		return false
	}
	staked := w.chain.Validator(v.operator).Key
	return staked != "" && v.started.key != staked || !v.started.private && v.signerKey == ""
}

// awaitsKey reports whether a node has started without its key, or is about to.
func (w *world) awaitsKey(v *validator) bool {
	return w.startedWithoutKey(v) || !v.container.running() && v.elsewhere == nil && !w.isFollower(v.index) && w.lacksKey(v)
}

// haltedWithOtherKey reports whether a node needs a new pod for an upgrade while the user keeps another private key in its
// Secret. It cannot sign, whether or not its pod is replaced.
func (w *world) haltedWithOtherKey(v *validator) bool {
	if w.isFollower(v.index) || v.elsewhere != nil || v.started.pod == nil || version(v.started.pod) >= w.chain.Version(v.disk.Executed+1) {
		return false
	}
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	return private && key.address != w.chain.Validator(v.operator).Key
}

// withdrewNewKey reports whether the user has changed a Secret after the chain was sent a rotation to its key.
func (w *world) withdrewNewKey(v *validator) bool {
	return v.rotation.key != "" && v.secretEditedAt.After(v.rotation.sent.Add(-visibleInAPI)) && w.startedWithoutKey(v) && w.lacksKey(v)
}

func (w *world) upgradedEarly(v *validator) bool {
	return v.disk.Executed > 0 && version(v.started.pod) > w.chain.Version(v.disk.Executed+1) && v.disk.Executed < w.chain.Upgraded().Height
}

func (v *validator) predatesData() bool { return editOf(v.started.pod) < v.format }

func (w *world) panics(v *validator) bool {
	return v.container != nil && w.chain.Panics(&v.container.node)
}

// lacksData reports whether damage to a node's data persists, or the node has yet to catch up in a resync.
func (w *world) lacksData(v *validator) bool {
	if v.disk.Damage != "" || v.lostState > v.disk.Signed {
		return true
	}
	t, c := w.entry(v).Transition, v.container
	resyncing := v.current.ID != "" || t != nil && t.Kind == v1alpha1.TransitionResync
	return resyncing && !(c.running() && c.node.Synced && c.node.Failure == "")
}

// scaledAway records that the user has taken the pods above so many replicas. Reconcile must restore them,
// unless the drift policy forbids repairs, or takes that for a request and the chain continues.
func (w *world) scaledAway(replicas int) {
	n := w.network()
	requested := !w.Restores && !n.Spec.Safety.ProtectDelegations && roster.LayoutOf(n).ValidatorCountForReplicas(replicas) >= int(n.Spec.Safety.MinValidators)
	for _, v := range w.validators[replicas:] {
		if v.container == nil {
			continue
		}
		w.stoppedByFault(v, 0, visibleInAPI)
		var idle time.Duration
		v.recordWhile(removedPod, func(v *validator) bool {
			if (w.watching() || w.settling) && w.lockHolder() == "" && w.mayRestore(v) && (!requested || time.Since(w.lastBlock) > w.blockTime() && !w.haltIsPlanned()) {
				idle += time.Second
			}
			return (w.isSurplus(v) || v.lacksPod()) && idle < repairLimit
		})
	}
}

func (w *world) isSurplus(v *validator) bool {
	return w.setName(v.index) == sharedSet && int(*v.cluster.StatefulSet(sharedSet).Spec.Replicas) <= v.index
}

// blameUnrestored ends the user's responsibility for the pods that reconcile could have restored, and has not.
func (w *world) blameUnrestored() {
	for _, v := range w.validators {
		v.findings = slices.DeleteFunc(v.findings, func(f finding) bool { return f.cause == removedPod && w.isSurplus(v) && w.mayRestore(v) })
	}
}

func (w *world) mayRestore(v *validator) bool { return !w.DriftReport && !w.waitsForKey(v) }

func (v *validator) lacksPod() bool {
	p := v.cluster.Pod(v.pod)
	return p == nil || p.DeletionTimestamp != nil
}

// waitsForKey reports whether a shared StatefulSet cannot start a pod without one whose Secret the user has changed.
func (w *world) waitsForKey(v *validator) bool {
	return slices.ContainsFunc(w.validators[:v.index+1], func(lower *validator) bool {
		return lower.cluster.Pod(lower.pod) == nil && w.lacksKey(lower)
	})
}
