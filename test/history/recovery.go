package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Commands that bring back a validator or a chain.
const (
	Resync        Kind = "resync NAME"
	ResyncArchive Kind = "resync NAME --snapshot URL"
	ResyncDamaged Kind = "resync NAME --snapshot URL, of a damaged archive"
	ResyncSlow    Kind = "resync NAME --snapshot URL, from a slow server"
	Recover       Kind = "recover"
	RecoverImage  Kind = "recover --image FIXED"
)

// ArchiveFlaws is the number of ways in which the archive of ResyncDamaged is unusable; N selects one:
// a wrong checksum, a database that does not open, a state too old to catch up from, or too large a size.
const ArchiveFlaws = 4

// Faults that no restart ends.
const (
	CorruptData Kind = "corrupt the database of NAME"
	Diverge     Kind = "give NAME another app hash"
	LoseVolume  Kind = "delete the claim and the pod of NAME"
	PanicSoon   Kind = "let the binary panic in a few blocks"
)

var (
	recoveryCommands = []Kind{Resync, ResyncArchive, ResyncDamaged, ResyncSlow, Recover, RecoverImage}
	recoveryFaults   = []Kind{CorruptData, Diverge, LoseVolume, PanicSoon}
)

// IsRecoveryFault reports whether the kind is a fault that no restart ends.
func (k Kind) IsRecoveryFault() bool { return slices.Contains(recoveryFaults, k) }

func init() { Families["recovery"] = Recovery }

// Recovery returns a random history of an incident and a remedy, which need not fit it. Other
// commands, edits and faults come before, between and after them.
func Recovery(seed uint64) History {
	r := rand.New(rand.NewPCG(seed, 41))
	oneIn := dice{r}.oneIn
	other := Generate(r.Uint64())
	h := History{Seed: seed, Setup: other.Setup}
	h.Setup.Resyncs, h.Setup.Unguarded, h.Setup.Unjail = true, oneIn(10), oneIn(2)
	focus := other.Actions[0].Validator

	var incident []Action
	remedy := Action{Kind: pick(r, []Kind{Resync, Resync, Resync, ResyncArchive, ResyncDamaged, ResyncSlow}), Validator: focus}
	switch r.IntN(8) {
	case 0: // a healthy network
	case 1, 2:
		incident, remedy.Kind = []Action{{Kind: PanicSoon}}, RecoverImage
	case 3:
		length := pick(r, []int{25, 45, 70})
		incident = []Action{{Kind: Isolate, Validator: focus, N: length}, {Kind: pick(r, []Kind{Isolate, LoseNode}), Validator: (focus + 2) % InitialValidators, N: length}}
		remedy.Kind = Recover
	case 4:
		incident, remedy = []Action{{Kind: ScaleSet, N: 1 + r.IntN(3)}}, pick(r, []Action{{Kind: Recover}, {Kind: Scale, N: InitialValidators}})
	default:
		incident = []Action{{Kind: pick(r, []Kind{CorruptData, Diverge, LoseVolume}), Validator: focus}}
	}
	if oneIn(8) {
		remedy.Kind = pick(r, recoveryCommands)
	}
	if remedy.Kind == ResyncDamaged {
		remedy.N = int(seed % ArchiveFlaws)
	}
	remedy.Delay = time.Duration(r.IntN(pick(r, []int{50, 900}))) * 100 * time.Millisecond
	if oneIn(2) {
		remedy.Interruption, remedy.At = pick(r, interruptions), 1+r.IntN(20)
	}
	h.Actions = slices.Concat(incident, []Action{remedy})
	for _, a := range other.Actions[:r.IntN(3)] {
		at := pick(r, []int{0, len(incident), len(h.Actions), len(h.Actions)})
		h.Actions = slices.Insert(h.Actions, at, a)
	}
	return h
}
