package sim

import (
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// standbyLife is how long a standby signs until the user finds and stops it.
const standbyLife = 45 * time.Second

// standby is a model of a forgotten copy of a validator, which takes over when the key is silent.
type standby struct {
	takeover time.Duration // 0 if there is no standby
	heldAt   time.Time     // when the pod has last held the key
	key      string        // that the pod has held
	node     *chainmodel.Node
	signed   int64 // its signing state, once the user has stopped it
}

// runStandby starts the standby of a validator that has given up its key.
func (w *world) runStandby(v *validator) {
	s, key := &v.standby, w.chain.Validator(v.operator).Key
	_, private := keyIn(v.cluster.Secret(secretName(v.index)))
	if private || v.container.running() && v.container.key == key {
		s.heldAt, s.key = time.Now(), key
	}
	// A forgotten copy lacks the binary that executes the block of an upgrade.
	if s.node != nil || s.key != key || time.Since(s.heldAt) < s.takeover || w.haltIsPlanned() {
		return
	}
	w.tracef("the standby of %s starts", v.name)
	w.count(faultTable, string(history.StraySigner), occurred)
	height := w.chain.Height()
	s.node = &chainmodel.Node{Key: key, Fixed: true, Forked: w.chain.Forked(), Version: w.currentVersion(), Disk: &chainmodel.Disk{Stored: height, Executed: height}}
	s.takeover = 0
	w.chain.Start(s.node)
	w.extendFaults(standbyLife)
	w.clock.After(standbyLife, func() {
		w.tracef("the user stops the standby of %s", v.name)
		w.stoppedByFault(v, 0, visibleOnChain)
		w.chain.Stop(s.node)
		s.signed, s.node = s.node.Disk.Signed, nil
		v.recordWhile(secondCopy, w.awaitsKey)
	})
}

// copySigningState gives a volume the signing state of a stopped standby, without which rollcall-node refuses the key on a halted chain.
func (w *world) copySigningState(v *validator) bool {
	if v.standby.signed <= v.disk.Signed || v.standby.key != v.diskKey {
		return false
	}
	w.tracef("> as advised: give %s the signing state of its standby", v.name)
	v.disk.Signed = v.standby.signed
	return true
}
