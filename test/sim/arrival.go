package sim

import (
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file models the source of a validator that moves into the network with handover --in.

// prepareArrival gives the external validator that will move an empty volume and a temporary key.
func (w *world) prepareArrival(v *validator) {
	v.elsewhere.Disk = new(v.disk)
	v.disk, v.diskKey, v.arriving = chainmodel.Disk{}, "", true
	w.putTemporaryKey(v)
}

// prepareMoveBack gives a validator whose key has moved away a temporary key, an empty volume and a new pod.
func (w *world) prepareMoveBack(v *validator) {
	w.putTemporaryKey(v)
	v.arriving = true
	w.replaceVolume(v)
}

func (w *world) replaceVolume(v *validator) {
	v.disk, v.diskKey, v.released = chainmodel.Disk{}, "", release{}
	if p := v.cluster.Pod(v.pod); p != nil {
		v.cluster.Evict(p)
	}
}

func (w *world) putTemporaryKey(v *validator) {
	w.replaceSecret(v, privateEntry, consensusKeys()[len(consensusKeys())-1].private)
}

// releaseKey stops the source's node once the destination has synced, and waits as handover --out
// does. It reports false if the user has no reason to continue.
func (w *world) releaseKey(a history.Action, v *validator) (continues bool) {
	mistaken, height := a.N == 1, w.chain.Height()
	w.do(func() {
		continues = v.arriving && v.destinationSynced && v.elsewhere != nil
		if continues && !mistaken {
			// The source's own restart gate would refuse a stop that halts the chain.
			continues = w.quorum(w.chain.Validators(), func(other *validator, key string) bool { return other != v && w.available(other, key) })
		}
		if continues && !mistaken {
			w.tracef("the source stops the node of %s", v.name)
			w.stoppedByFault(v, 0, visibleOnChain)
			w.chain.Stop(v.elsewhere)
			v.elsewhere = nil
			v.recordWhile(releasedKey, func(v *validator) bool { return v.arriving })
		}
	})
	if !continues {
		return false
	}
	if !mistaken {
		w.await("the chain does not continue", func() bool { return w.chain.Height() > height+silentBlocks+1 || w.halted() })
	}
	w.do(func() { w.replaceSecret(v, privateEntry, consensusKeys()[v.index].private) })
	return true
}

// haltBlocksRelease reports whether the chain has halted before the source could see the key silent, and print a height.
func (w *world) haltBlocksRelease(v *validator) bool {
	key, height := w.chain.Validator(v.operator).Key, w.chain.Height()
	for h := max(1, height-silentBlocks); h < height; h++ {
		if w.chain.Commit(h).Signed(key) {
			return w.halted()
		}
	}
	return false
}

// arrivalCommand makes a job run handover --in.
func (w *world) arrivalCommand(j *job, a history.Action, v *validator) {
	j.common.Operation, j.common.Side = operation.Handover, step.SideIn
	w.RequestReturn(v.name)
	if a.Kind == history.TakeKey {
		j.variables["Floor"] = int(w.chain.Height())
	}
}

// noteArrival ends the user's responsibility for a released key once Rollcall has restarted its pod.
func (w *world) noteArrival(v *validator) {
	t := w.entry(v).Transition
	accepted := t != nil && t.Side == string(step.SideIn)
	if accepted && v.elsewhere != nil {
		w.violate(OneSigner, "Rollcall accepts the key of %s, which signs at its source", v.name)
	}
	if accepted && v.restart != nil { // a run that ends earlier leaves the restart to the user
		v.arriving = false
	}
}

// checkArrival checks a handover --in that has exited 0.
func (w *world) checkArrival(j *job, a history.Action) {
	v := w.validators[a.Validator]
	switch {
	case a.Kind == history.HandoverIn:
		v.destinationSynced = true
		if need := silentBlocks + int64(w.RestartSeconds/max(1, w.BlockSeconds)); need > w.chain.MaxMissed() && v.elsewhere != nil {
			w.violate(NoJail, "%s asks for the key of %s, which cannot miss the %d blocks of its move", j.name, v.name, need)
		}
	case w.mustSign(v) && !v.container.signed:
		w.violate(Proven, "%s exits 0, but %s has not signed in this network", j.name, v.name)
	}
}

// checkNewSigner checks a handover that reports that its validator signs.
func (w *world) checkNewSigner(j *job, a history.Action) {
	if v := w.validators[a.Validator]; (a.Kind == history.TakeKey || a.Kind == history.Handover || a.Kind == history.Rotate) && w.chain.Validator(v.operator).Status == chain.Jailed {
		w.violate(Proven, "%s exits 0, but %s is jailed", j.name, v.name)
	}
}
