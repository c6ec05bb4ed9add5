package history

import (
	"slices"
	"time"
)

// Storage is where nodes without rollcall-node keep their data, and whether their pods show that.
type Storage string

// The kinds of storage besides a visible home on the claim, which is the zero value.
const (
	HiddenHome       Storage = "hidden-home"        // a start script puts the home on the claim
	WrongMount       Storage = "wrong-mount"        // --home is beside the claim
	HiddenWrongMount Storage = "hidden-wrong-mount" // a start script puts the home beside the claim
	ResettingScript  Storage = "resetting-script"   // a start script puts the home on the claim, and empties it
)

// Ephemeral reports whether a new pod starts without data.
func (s Storage) Ephemeral() bool {
	return s == WrongMount || s == HiddenWrongMount || s == ResettingScript
}

// SetWrongProbe is an edit whose defect appears only after a node has signed many blocks.
const SetWrongProbe Kind = "set a liveness probe that never passes"

// Edits in place, which Kubernetes applies when it replaces a pod. The first two need a Setup with MountedFlags.
const (
	EditFlags   Kind = "edit the mounted ConfigMap"
	BreakFlags  Kind = "put an unknown flag into the mounted ConfigMap"
	DeleteClaim Kind = "delete the claim of NAME"
)

var editsInPlace = []Kind{EditFlags, BreakFlags, BreakFlags, DeleteClaim, DeleteClaim}

// withEditInPlace adds such an edit to every third history, often with a drain or a restart after it.
func (d dice) withEditInPlace(h *History) {
	h.Setup.MountedFlags, h.Setup.Production = d.oneIn(4), d.oneIn(2)
	if !d.oneIn(3) {
		return
	}
	i := d.IntN(len(h.Actions) + 1)
	for i < len(h.Actions) && h.Actions[i].During > 0 { // such an action belongs to the command before it
		i++
	}
	edit := Action{Kind: pick(d.Rand, editsInPlace), Validator: h.Actions[min(i, len(h.Actions)-1)].Validator}
	if i > 0 && d.oneIn(3) {
		edit.During = 1 + d.IntN(14)
	}
	added := []Action{edit}
	if next := pick(d.Rand, []Kind{Drain, Roll, RollOne, Nothing}); next != Nothing {
		added = append(added, Action{Kind: next, Validator: edit.Validator, Delay: time.Duration(d.IntN(40)) * 100 * time.Millisecond})
	}
	h.Setup.MountedFlags, h.Actions = h.Setup.MountedFlags || edit.Kind != DeleteClaim, slices.Insert(h.Actions, i, added...)
}
