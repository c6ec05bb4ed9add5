package sim

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file judges halts (I2) and jailings (I3). One is attributed to a fault or an edit if the outages
// with a recorded cause suffice for it. One that needs any other outage is a violation, or uses an exemption.

// acceptedPause is the only exemption that the invariants themselves state.
const acceptedPause = "halt: the user has accepted a pause for this restart"

// exempt counts the use of an exemption.
func (w *world) exempt(what string) { w.countOnce(exemptionTable, what) }

// excused counts an exemption if it applies. It must be the last condition of a violation, so that only its real uses count.
func (w *world) excused(applies bool, what string) bool {
	if applies {
		w.exempt(what)
	}
	return applies
}

// faultSince excuses a result that a fault may have undone after Rollcall's proof.
func (w *world) faultSince(v *validator, began time.Time) bool {
	return w.excused(!v.lastFault.Before(began), "result: a fault has hit the node since the start of the command")
}

func (w *world) attribute(harm string, c cause) { w.countOnce(causeTable, harm+": "+string(c)) }

// miss is a block that a validator has not signed.
type miss struct {
	height int64
	cause  cause
	// faultBegan is zero once the state of the cause has ended.
	faultBegan time.Time
	// planned is true during a restart by Rollcall, until that stalls.
	planned bool
}

// noteMiss records why a validator has not signed the last block.
func (w *world) noteMiss(v *validator, key string) {
	f := w.explain(v)
	m := miss{height: w.chain.Height(), cause: f.cause}
	if !f.until.Before(time.Now()) {
		m.faultBegan = f.since
	}
	if m.cause == "" && w.available(v, key) && !v.starves() {
		m.cause = lateVote
	} else if m.cause == "" {
		m.planned = w.plannedOutage(v)
	}
	for len(v.misses) > 0 && v.misses[0].height <= m.height-w.chain.Window {
		v.misses = v.misses[1:]
	}
	v.misses = append(v.misses, m)
}

// plannedOutage reports whether a restart keeps a validator from voting: its own, or that of its relay.
func (w *world) plannedOutage(v *validator) bool {
	return slices.ContainsFunc(w.nodesOf(v), w.restarts) || w.isCutOff(v) && slices.ContainsFunc(w.validators, w.restarts)
}

// restarts reports whether a node is in a restart that Rollcall has not given up.
func (w *world) restarts(v *validator) bool {
	t := w.entry(v).Transition
	return t != nil && t.Stalled == "" || v.byRollcall && time.Since(v.deletedAt) < w.restartTime() ||
		w.chain.Upgraded().Height > 0 && time.Since(w.chain.Commit(w.chain.Upgraded().Height).Time) < w.restartTime()
}

// tally counts the blocks of a window by their cause.
type tally struct {
	recorded, planned, unknown int64
	// afterStop are the recorded ones during a fault that has followed the last restart.
	afterStop int64
}

func (v *validator) tally() (t tally) {
	for _, m := range v.misses {
		switch {
		case m.cause != "":
			t.recorded++
			if v.unforeseen(m.faultBegan) {
				t.afterStop++
			}
		case m.planned:
			t.planned++
		default:
			t.unknown++
		}
	}
	return t
}

// unforeseen reports whether a fault has begun too late for the decision on the last restart.
func (v *validator) unforeseen(began time.Time) bool {
	return !began.IsZero() && began.After(v.chosenAt.Add(-visibleOnChain))
}

// suffices reports whether a cause jails a validator that has missed only so many blocks.
func (w *world) suffices(f finding, missed int64) bool {
	remaining := int64(max(0, time.Until(f.until)) / w.blockTime())
	return f.lasts != nil || f.cause != "" && missed+remaining >= w.chain.MaxMissed()
}

// jailed judges a jailing.
func (w *world) jailed(r chainmodel.Validator) {
	v := w.operatedBy(r.Operator)
	w.tracef("the chain jails %s", v.name)
	f, t := w.explain(v), v.tally()
	if f.cause == "" && w.available(v, r.Key) && !v.starves() {
		f.cause = lateVote
	}
	v.misses = nil
	switch {
	case w.suffices(f, t.recorded):
		w.attribute("jailing", f.cause)
	case t.unknown == 0 && t.recorded > 0 && (v.unforeseen(f.since) || t.afterStop > w.chain.MaxMissed()/2):
		w.exempt("jailing: a fault has followed a restart, and both have used the window")
	// A successor needs the time for a rollback.
	case v.unattended > unattendedLimit && time.Since(v.unattendedAt) < 2*comeback+w.stopTime()+w.startTime()+4*w.blockTime():
		w.exempt("jailing: no process of Rollcall has run until it was too late")
	// External validators have continued after an upgrade for which Rollcall has accepted no image.
	case v.disk.Executed < w.chain.Upgraded().Height && w.overtaken() && !w.upgradeAccepted():
		w.exempt("jailing: the user has given no image for the upgrade")
	default:
		w.violate(NoJail, "%s is jailed after missing %d blocks in restarts, %d for a recorded cause and %d for none", v.name, t.planned, t.recorded, t.unknown)
	}
}

// voters returns the validators of the next block. A transaction changes the records two blocks before the set.
func (w *world) voters() (all []chainmodel.Validator) {
	set := w.chain.Set(w.chain.Height() + 1)
	for _, r := range w.chain.Validators() {
		if m, member := set.Find(r.Key); member {
			r.Status, r.Power = chain.Bonded, m.Power
		} else if r.Status != chain.Bonded || w.operatedBy(r.Operator).rotation.key == "" { // the set may have the previous key
			continue
		}
		all = append(all, r)
	}
	return all
}

// absences has the cause of each voter that does not vote.
type absences map[*validator]cause

func (w *world) absences() absences {
	all := absences{}
	for _, r := range w.voters() {
		if v := w.operatedBy(r.Operator); !w.available(v, r.Key) || w.isPartitioned(v) {
			all[v] = w.explain(v).cause
		}
	}
	return all
}

// isPartitioned reports whether a partition keeps a validator's votes within its cluster.
func (w *world) isPartitioned(v *validator) bool {
	return len(w.partitions) > 0 && slices.ContainsFunc(v.findings, func(f finding) bool { return f.cause == podFault && f.until.After(time.Now()) })
}

// halts reports whether the absent validators for which counts reports true hold a third of the power.
func (w *world) halts(all absences, counts func(*validator, cause) bool) bool {
	return !w.quorum(w.voters(), func(v *validator, _ string) bool {
		c, absent := all[v]
		return !absent || !counts(v, c)
	})
}

// attributeHalt reports whether the recorded causes suffice for a halt, and counts them.
func (w *world) attributeHalt(all absences) bool {
	if !w.halts(all, func(_ *validator, c cause) bool { return c != "" }) {
		return false
	}
	for _, c := range all {
		if c != "" {
			w.attribute("halt", c)
		}
	}
	return true
}

// coincides reports whether a halt needs a recorded cause, and otherwise only restarts and validators that have yet to sign.
func (w *world) coincides(all absences) bool {
	planned := func(v *validator, c cause) bool { return c == "" && (w.plannedOutage(v) || v.signatures == 0) }
	lostRelay := func(v *validator) bool { // or a further node of the same validator
		return slices.ContainsFunc(w.validators, func(other *validator) bool {
			return len(other.findings) > 0 && !w.relays(other) && (other.operator == v.operator || w.isCutOff(v) && w.configured(v, other))
		})
	}
	return !w.halts(all, func(v *validator, c cause) bool { return planned(v, c) && !lostRelay(v) }) &&
		w.halts(all, func(v *validator, c cause) bool { return c != "" || planned(v, c) })
}

func (w *world) justFailed(v *validator) bool {
	return time.Since(v.lastFault) <= w.stopTime()+2*w.blockTime()
}

// checkHaltStart judges the first missing block of an unplanned halt. checkStop has judged each stop before it.
func (w *world) checkHaltStart() {
	all := w.absences()
	switch {
	case w.halts(all, func(v *validator, _ cause) bool { return v.byRollcall && !v.paused && len(v.findings) == 0 }):
		w.violate(NoHalt, "the chain halts at height %d, because Rollcall has stopped a third of the power", w.chain.Height())
	case w.attributeHalt(all), slices.ContainsFunc(w.validators, func(v *validator) bool { return v.paused }):
	case w.coincides(all):
		w.exempt("halt: a fault has coincided with a restart or a change of the set")
	case w.Topology == history.PodNames && slices.ContainsFunc(w.validators, w.justFailed): // checkHalt judges it if it lasts
		w.exempt("halt: a fault has briefly hit the relay between nodes with outdated addresses")
	default:
		w.violate(NoHalt, "the chain halts at height %d without a recorded cause", w.chain.Height())
	}
}

// checkHalt judges a halt that reconcile does not end.
func (w *world) checkHalt() {
	if why := w.awaitedUser(); why != "" {
		w.exempt("halt: " + why)
		return
	}
	all := w.absences()
	for v, c := range all {
		if c == "" && v.elsewhere == nil && w.lacksKey(v) { // no restart can bring it back
			all[v] = editedSecret
		}
	}
	switch {
	case w.chain.Split(time.Now()):
		w.violate(NoHalt, "the validators are split between two binaries at height %d", w.chain.Height())
	case !w.attributeHalt(all):
		w.violate(NoHalt, "the chain stays halted at height %d, and no recorded cause explains the absence of %v", w.chain.Height(), all.unexplained())
	}
}

func (all absences) unexplained() (names []string) {
	for v, c := range all {
		if c == "" {
			names = append(names, v.name)
		}
	}
	slices.Sort(names)
	return names
}
