package sim

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	// settleLimit is the time that reconcile gets after the last fault. A process that hangs counts as
	// starting for five times ReadyTimeout, both in a restart and in its rollback.
	settleLimit = 20*time.Minute + 2*5*readyTimeout
	// readyTimeout is that of every run.
	readyTimeout = 2 * time.Minute
	// failedRepairs is the number of failed repairs in a row after which Stalled is the outcome.
	failedRepairs = 2
	// maxTimeouts repairs in a row that time out after more than longWait are a violation.
	maxTimeouts, longWait = 5, 30 * time.Second
	// maxRepairs is more than any history needs.
	maxRepairs = 15
)

// settle lets the commands and faults end, runs reconcile until it has nothing to do, and checks the result.
func (w *world) settle() {
	w.await("a command does not end", func() bool { return !w.commandRuns() })
	w.do(w.stopNoise)
	w.endPartitions()
	w.tracef("> reconcile until the network has settled")
	w.settling, w.repeats = true, repeats{}
	defer func() { w.settling = false }()
	deadline, failures, timeouts, repairs := time.Now().Add(settleLimit+w.slowness()), 0, 0, 0
	for pause := 3 * time.Second; w.Violation == nil; pause = min(pause+time.Second, 15*time.Second) {
		w.awaitWatcher()
		w.repeatStalledMoves()
		calm := w.calm()
		j := w.reconcile()
		failures++
		if !j.locked || j.err == nil {
			failures = 0
		}
		timeouts = w.countTimeouts(timeouts, j)
		if timeouts == 0 && calm && w.calm() && w.lockHolder() == "" && (!j.locked || failures >= failedRepairs) {
			w.checkSettled()
			return
		}
		if time.Now().After(deadline) {
			w.violate(Finished, "the network does not settle within %s", settleLimit+w.slowness())
		}
		if !j.locked || j.err != nil {
			w.sleep(pause)
			continue
		}
		repairs++
		if repairs > maxRepairs {
			w.violate(Finished, "reconcile reports %d successful repairs, and starts another one", maxRepairs)
		}
	}
}

// countTimeouts counts the repairs in a row that have waited until a timeout. They keep the lock from
// the user's remedy, so reconcile must not repeat them without a pause.
func (w *world) countTimeouts(before int, j *job) int {
	if !j.locked || !fault.HasCode(j.err, fault.TimedOut) || time.Since(j.began) < longWait || time.Now().Before(w.faultsUntil) {
		return 0
	}
	if before+1 >= maxTimeouts {
		w.violate(NoDeadEnd, "reconcile has held the lock until a timeout %d times in a row: %s", maxTimeouts, step.ErrorLine(j.err))
	}
	return before + 1
}

// awaitWatcher waits until the watcher does not hold the lock.
func (w *world) awaitWatcher() {
	w.await("the lock is not released", func() bool {
		holder := w.holder()
		return holder == nil || !holder.isWatcher()
	})
}

// commandRuns ignores an upgrade that waits for its height without the lock, while the user must end another halt.
func (w *world) commandRuns() bool {
	outlasts := func(j *job) bool {
		return j.common.Operation == operation.Upgrade && w.holder() != j && min(time.Since(w.lastBlock), time.Since(j.began)) > commandLimit*2/3 && !w.haltIsPlanned()
	}
	return slices.ContainsFunc(w.jobs, func(j *job) bool { return !j.ended && !j.isWatcher() && !outlasts(j) })
}

// haltedFor is the time without a block after which nothing but Rollcall or the user can end a
// halt: pods that crash have been restarted several times.
const haltedFor = 90 * time.Second

func (w *world) halted() bool { return time.Since(w.lastBlock) > haltedFor }

// calm reports whether nothing changes any more unless Rollcall acts.
func (w *world) calm() bool {
	if time.Now().Before(w.faultsUntil) {
		return false
	}
	if since := time.Since(w.lastBlock); since > w.blockTime() {
		return min(since, time.Since(w.faultsUntil)) > haltedFor+w.startTime()
	}
	// A bonded validator that does not sign comes back or is jailed.
	height := w.chain.Height()
	return w.chain.Plan().Height == 0 && !w.chain.Voting() && !w.chain.InFlight() && !w.awaitsHaltHeight() && !slices.ContainsFunc(w.validators, func(v *validator) bool {
		r := w.chain.Validator(v.operator)
		return r.Status == chain.Bonded && !(w.available(v, r.Key) && w.chain.Commit(height-2).Signed(r.Key) && w.chain.Commit(height-3).Signed(r.Key))
	})
}

// checkSettled checks the state in which reconcile leaves the network.
func (w *world) checkSettled() {
	n, stalled := w.network(), w.condition(v1alpha1.ConditionStalled)
	halted := w.halted()
	if halted {
		w.blameUnrestored()
		w.checkHalt()
	}
	if w.condition(v1alpha1.ConditionReady) {
		w.checkHealthy()
	}
	w.checkNoHold()
	if !stalled {
		w.checkNoTransition()
	}
	switch op := n.Status.LastOperation; {
	case op == nil || op.Phase != v1alpha1.OperationRunning:
		if holder := cmp.Or(w.storedHolder(), n.Status.LockHolder); holder != "" {
			w.violate(Finished, "no operation is running, but the lock or the status names the holder %q", holder)
		}
	case !halted && !stalled && !w.condition(v1alpha1.ConditionDrifted):
		w.violate(Finished, "%s is still recorded as running, and no condition reports it", op.Type)
	}
	if staked, exact := w.staked(); exact && n.Status.Wanted > 0 && staked != int(n.Status.Wanted) && !stalled && !w.condition(v1alpha1.ConditionDrifted) && !halted {
		w.violate(Finished, "%d validators are staked and %d were accepted, and no condition reports it", staked, n.Status.Wanted)
	}
	w.checkNextImages(true)
	for _, set := range w.allSets() {
		w.checkStrategy(set, stalled)
		w.checkForkImages(set)
	}
}

// checkNoTransition checks a settled network that is not stalled.
func (w *world) checkNoTransition() {
	w.checkFollowersSettled()
	for _, e := range w.network().Status.Roster {
		if len(e.FurtherNodes) > 0 {
			w.violate(Finished, "%s has a pending transition, and Stalled is not set", e.FurtherNodes[0].Name)
		}
		if e.Transition != nil {
			w.violate(Finished, "validator %d has a pending %s transition, and Stalled is not set", e.Ordinal, e.Transition.Kind)
		}
	}
}

// awaitedUser returns why only the user can end a halt; empty if there is no such reason.
func (w *world) awaitedUser() string {
	switch {
	case w.chain.Height() == w.chain.Upgraded().Height && !w.upgradeAccepted():
		return "the user has given no image for the upgrade"
	case w.Storage.Ephemeral() && w.haltIsPlanned() && w.condition(v1alpha1.ConditionStalled):
		return "the restart for the upgrade would erase the chain"
	case w.lostUpgrade():
		return "the entry for the upgrade has never reached a majority of the clusters"
	case !w.advised && !w.revertsUntil.IsZero() && w.haltIsPlanned() && w.condition(v1alpha1.ConditionStalled):
		return "a tool has reverted an upgrade, until the user follows the advice"
	case !w.advised && slices.ContainsFunc(w.validators, w.heldBack):
		return "OrderedReady holds back a pod that a fault has deleted, until the user runs recover"
	}
	return ""
}

// checkStrategy checks that a StatefulSet is left with its owner's strategy, and recreates sound pods.
func (w *world) checkStrategy(set *appsv1.StatefulSet, stalled bool) {
	// A copy belongs to Rollcall.
	if w.OnDelete && !onDelete(set) && set.Labels[workload.ValidatorLabel] == "" {
		w.violate(Finished, "StatefulSet %s has lost its owner's OnDelete strategy", set.Name)
	}
	for _, p := range w.allPods() {
		v := w.owner(p.Name)
		if w.setName(v.index) != set.Name || !w.mustSign(v) || broken(&p.Spec) {
			continue
		}
		if t := v.cluster.NextTemplate(set, 0); t != nil && broken(&t.Spec) && !w.kept(&t.Spec) &&
			!w.excused(w.exposed(set.Name) || stalled, "template: a broken one is pending under OnDelete, or in a stalled network") {
			w.violate(Restartable, "pod %s would come back with a broken template: %s", p.Name, describe(&t.Spec))
		}
	}
}
