package sim

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file models how rollcall-node guards a private key. test/nodecases compares it with the real one.

// guardCommits is the number of commits below the latest in which rollcall-node searches for another signer.
const guardCommits = 20

// release records that a volume has run without the private key that it belongs to.
type release struct {
	key string
	// signed is the volume's own signing state. In the chain model a remote signer advances the disk's.
	signed int64
}

func (v *validator) noteRelease() {
	if v.released.key != v.diskKey {
		v.released = release{v.diskKey, v.disk.Signed}
	}
}

// refuseKey returns the exit code and the cause with which rollcall-node refuses a private key. The
// cause is empty if the node starts.
func (w *world) refuseKey(v *validator, key string) (code int32, cause string) {
	signed, hasPeer := v.disk.Signed, w.hasSyncedNode()
	returning := v.diskKey == key && v.released.key == key
	switch {
	case w.Unguarded, w.isFollower(v.index):
		return 0, ""
	case v.diskKey != key && v.diskKey != "" && signed > 0 && (!hasPeer || w.chain.Validator(v.operator).Key != key):
		return exitRefused, "the volume belongs to another consensus key"
	case v.diskKey != key:
		signed = 0
	case returning && v.signerKey != key:
		return exitRefused, "the key was handed over"
	case returning:
		signed = v.released.signed
	}
	switch {
	case hasPeer && w.signsElsewhere(key, signed):
		return exitRefused, "another process signs with the key"
	case !hasPeer && (returning || signed == 0 && v.index >= w.genesis()):
		return int32(fault.Transient), "no peer can report whether the key signs elsewhere"
	}
	return 0, ""
}

func (w *world) hasSyncedNode() bool {
	return slices.ContainsFunc(w.chain.Nodes(), func(n *chainmodel.Node) bool { return n.Synced })
}

// signsElsewhere reports whether a peer runs with a key, or shows a recent vote by it above a height.
func (w *world) signsElsewhere(key string, signed int64) bool {
	for h := w.chain.Height(); h > max(signed, w.chain.Height()-1-guardCommits); h-- {
		if w.chain.Commit(h).Voted(key) {
			return true
		}
	}
	return slices.ContainsFunc(w.chain.Nodes(), func(n *chainmodel.Node) bool { return n.Host != "" && n.Key == key })
}

// raisedHeight returns a volume's signing state after a resync. A volume that has never signed may
// replace one that signed after the request was made.
func (w *world) raisedHeight(v *validator, minimum int64) int64 {
	if !w.Unguarded && v.disk.Signed == 0 && v.container.key != "" {
		return max(minimum, w.chain.Height())
	}
	return max(minimum, v.disk.Signed)
}
