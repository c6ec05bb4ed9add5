package sim

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file has the commands that must succeed after a history, whether or not Stalled advises them.

// repairDamage runs the documented remedies of faults that no restart ends, which must work.
func (w *world) repairDamage() {
	w.following = true
	if w.halted() && slices.ContainsFunc(w.validators, w.heldBack) {
		w.do(func() {
			w.edited()
			w.correct()
		})
		w.typeCommand(request{Action: history.Action{Kind: history.Recover}})
		w.settle()
	}
	if w.Violation != nil || w.hasMistake() || w.badSettings || w.hasBrokenFlags() || w.Sole {
		return
	}
	if w.halted() && w.chain.Height() == w.chain.PanicHeight && !w.hasOtherDamage() {
		w.do(func() { w.forEach(w.withdrawUnacceptedKey) })
		remedy := history.RecoverImage
		if started := w.network().Status.Upgrades; len(started) > 0 && !started[0].Applied { // recover names this command
			remedy = w.lastUpgrade
		}
		w.mustSucceed(history.Action{Kind: remedy}, "the binary panics")
	}
	w.repairData()
}

// repairData resyncs the only validator whose data is damaged.
func (w *world) repairData() {
	damaged := slices.DeleteFunc(slices.Clone(w.validators), func(v *validator) bool { return v.disk.Damage == "" || v.cluster.Pod(v.pod) == nil })
	if len(damaged) != 1 || !w.Resyncs || w.halted() || w.Unguarded && !w.ResyncsByJob() || w.lacksKey(damaged[0]) || w.chain.Validator(damaged[0].operator).Power == 0 {
		return
	}
	w.do(func() { w.forEach(w.restoreKey) }) // the refusal of any command names this edit
	// An upgrade leaves the previous image to a node that has not reached its height, and resync names this edit.
	if set := damaged[0].cluster.StatefulSet(w.setName(damaged[0].index)); w.Each && set != nil && !strings.HasPrefix(cluster.Main(&set.Spec.Template.Spec).Image, w.currentImage()) {
		w.do(func() { w.editTemplate("", "") })
	}
	w.mustSucceed(history.Action{Kind: history.ResyncArchive, Validator: damaged[0].index}, "the data of "+damaged[0].name+" is damaged")
}

// hasOtherDamage reports whether a validator lacks its key, its pod or its data.
func (w *world) hasOtherDamage() bool {
	return slices.ContainsFunc(w.validators, func(v *validator) bool {
		missedUpgrade := v.awaitsRepair() && v.disk.Executed < w.chain.Upgraded().Height-1
		return (v.disk.Damage != "" || missedUpgrade) && v.cluster.Pod(v.pod) != nil || w.mustSign(v) && (w.lacksKey(v) || v.lostState > v.disk.Signed || v.cluster.Pod(v.pod) == nil)
	})
}

// mustSucceed types a command, and lets the network settle. It may first demand that a deleted claim keeps its volume,
// and a resync the roll of a pending template.
func (w *world) mustSucceed(a history.Action, situation string) {
	if w.Violation != nil {
		return
	}
	w.do(w.withdrawCopies) // the refusal of any command names this edit
	height := w.chain.Height()
	j := w.typeCommand(request{Action: a})
	w.await("a command does not end", func() bool { return j.ended })
	if m := (message{Advice: step.ErrorAdvice(j.err)}); j.err != nil && (w.carryOut(m, w.keepVolume) ||
		fault.HasCode(j.err, fault.Refused) && a.Kind == history.ResyncArchive && m.asksFor(remedy.FixTemplate) && w.follow(m, attempts{})) {
		w.settle()
		if a.Kind == history.RecoverImage && w.chain.Height() > height { // reconcile has finished the recovery
			return
		}
		j = w.typeCommand(request{Action: a})
		w.await("a command does not end", func() bool { return j.ended })
	}
	signed := false
	if fault.HasCode(j.err, fault.SignatureRequired) && a.Kind != history.SubmitSigned {
		w.do(func() { signed = w.sign() })
	}
	if signed {
		w.mustSucceed(history.Action{Kind: history.SubmitSigned}, situation)
		return
	}
	if j.err != nil && !w.excused(w.chain.Height() > height && w.haltIsPlanned(), "result: the chain has resumed, and halted for an upgrade before the proof") {
		w.violate(NoDeadEnd, "%s, but %s fails: %s", situation, j.name, step.ErrorLine(j.err))
	}
	w.settle()
}

// needsRepair reports whether a validator is down for a cause that no restart removes.
func (w *world) needsRepair() bool {
	return slices.ContainsFunc(w.validators, func(v *validator) bool {
		r := w.chain.Validator(v.operator)
		if v.disk.Damage != "" && v.cluster.Pod(v.pod) != nil && !w.Resyncs {
			return true
		}
		return r.Power > 0 && v.elsewhere == nil && (w.lacksKey(v) || (v.awaitsRepair() || v.disk.Damage != "") && !w.available(v, r.Key))
	})
}

// requestRestart restarts the weakest validator of a healthy network that can spare it, which must succeed.
func (w *world) requestRestart() {
	records := w.chain.Validators()
	if w.Violation != nil || w.state() != ready || w.Sole || w.Topology != "" || w.badSettings || w.hasMistake() || w.hasBrokenFlags() || w.needsRepair() ||
		w.chain.MaxMissed() < 4*int64(max(w.RestartSeconds, w.StartSeconds)) || w.SlowStop {
		return
	}
	for _, v := range w.validators {
		if !w.mustSign(v) || !w.quorum(records, func(other *validator, _ string) bool { return other != v }) {
			continue
		}
		w.mustSucceed(history.Action{Kind: history.RollOne, Validator: v.index}, "the network is healthy and can spare "+v.name)
		return
	}
}

// repeatStalledMoves repeats a move that has stalled before its release, once the clusters are connected.
// Its user is present, because the validator misses blocks until it has its key.
func (w *world) repeatStalledMoves() {
	for _, v := range w.validators {
		if !v.movable || v.moveRepeated || len(w.partitions) > 0 || w.lockHolder() != "" {
			continue
		}
		if t := w.entry(v).Transition; t != nil && t.ToCluster != "" && t.Stalled != "" && t.MinSigningHeight == 0 {
			var j *job
			v.moveRepeated = true
			w.tracef("> repeat the stalled move of %s", v.name)
			w.do(func() {
				j = w.command(history.Action{Kind: history.Move, Validator: v.index, Other: w.memberNamed(t.ToCluster).index}, v)
			})
			w.await("a command does not end", func() bool { return j.ended })
		}
	}
}
