package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The kinds that the generator draws from. A kind that is listed twice is twice as frequent.
var (
	commands = []Kind{
		Scale, Scale, Scale, Remove, Remove, Replace, Replace, Reinstate, Roll, RollOne, RollOne, RollTemplate, RollCrashing, RollSilent,
		RollUnpullable, RollNoRollback, RollBadSettings, Upgrade, Upgrade, Upgrade, Upgrade, Rotate, Rotate, Handover, Handover, HandoverOut,
	}
	edits = []Kind{
		ScaleNetwork, ScaleSet, ClearRetired, MoveName, EditTemplate, BreakTemplate, Reapply, Reapply, PrepareHandover, DeleteSecret,
		DeclareUpgrade, StageUpgrade,
	}
	votes         = []Kind{PostponeUpgrade, CancelUpgrade, Reapply}
	faults        = []Kind{DeletePod, DeletePod, Drain, Drain, CrashNode, LoseNode, Isolate, KillWatcher}
	interruptions = []Interruption{KillBefore, KillAfter, KillAfter, Retried, Terminated, Evicted, LostReply}
)

// IsCommand reports whether the kind runs an operation.
func (k Kind) IsCommand() bool {
	return k == Move || k == UpgradeProposed || k == RollCrashingOne || k == RollStarved || k == RollOutdated ||
		slices.Contains(commands, k) || slices.Contains(operatorCommands, k) || slices.Contains(recoveryCommands, k) || slices.Contains(worldCommands, k)
}

// IsFault reports whether the kind is a fault, and not an action of the user.
func (k Kind) IsFault() bool {
	return slices.Contains(faults, k) || k.IsLiveFault() || k.IsRecoveryFault() || k.IsNodeFault() || k.IsClusterFault() || slices.Contains(worldFaults, k)
}

// MustFail reports whether the kind is a command that cannot succeed.
func (k Kind) MustFail() bool {
	return slices.Contains([]Kind{RollCrashing, RollSilent, RollUnpullable, RollNoRollback, RollBadSettings, ResyncDamaged}, k)
}

// Kinds returns the kinds that the generators draw from.
func Kinds() []Kind {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(
		commands, edits, votes, faults, soleFaults, witnessFaults, operatorCommands, recoveryCommands, recoveryFaults, []Kind{Sign, LoseRun, Cordon, Move},
		worldCommands, worldEdits, worldFaults, clusterFaults, clusterEdits, editsInPlace,
	))))
}

// Interruptions returns all interruptions.
func Interruptions() []Interruption { return slices.Compact(slices.Clone(interruptions)) }

// Commands returns the kinds that run an operation.
func Commands() []Kind { return slices.Compact(slices.Clone(commands)) }

// dice draws the choices of one history.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func init() { Families["uniform"] = Generate }

// Generate returns a random history of five equal validators that start within seconds.
func Generate(seed uint64) History {
	r := rand.New(rand.NewPCG(seed, 0))
	oneIn := dice{r}.oneIn
	h := History{Seed: seed, Setup: Setup{
		Each: oneIn(2), Watcher: oneIn(2), OnDelete: oneIn(6), DriftRoll: oneIn(4), Unjail: oneIn(4),
		Immutable: oneIn(8), Unguarded: oneIn(3), ExitsAtHalt: oneIn(3), Sidecar: oneIn(8), ByOrdinal: oneIn(8),
	}}
	// Most interactions need two actions on the same validator.
	focus := r.IntN(InitialValidators)
	for i := range 2 + r.IntN(3) {
		a := Action{Validator: focus}
		if oneIn(3) {
			a.Validator = r.IntN(InitialValidators)
		}
		upgrading := i > 0 && slices.Contains([]Kind{Upgrade, DeclareUpgrade, StageUpgrade}, h.Actions[i-1].Kind)
		switch group := r.IntN(10); {
		case upgrading && oneIn(3):
			a.Kind = pick(r, votes)
		case group < 5 || i == 0 && group < 8:
			a.Kind = pick(r, commands)
		case group < 7 || group == 9 && i == 0:
			a.Kind = pick(r, edits)
		default:
			a.Kind = pick(r, faults)
		}
		switch a.Kind {
		case Scale, ScaleNetwork, ScaleSet:
			a.N = pick(r, []int{4, 4, 5, 6, 6, 7})
		case LoseNode, Isolate:
			a.N = pick(r, []int{10, 25, 45, 70})
		}
		command := a.Kind.IsCommand()
		if command && oneIn(2) {
			a.Interruption, a.At = pick(r, interruptions), 1+r.IntN(18)
		}
		if i > 0 && (oneIn(5) || !command && !oneIn(3)) {
			a.During = 1 + r.IntN(16)
		}
		if oneIn(2) {
			a.Delay = time.Duration(r.IntN(pick(r, []int{30, 200}))) * 100 * time.Millisecond
		}
		h.Actions = append(h.Actions, a)
	}
	return h
}

// Operations returns one action for each operation, for the suite of pairs.
func Operations() []Action {
	const target = 2
	all := []Action{{Kind: Scale, N: InitialValidators + 1}, {Kind: Scale, N: InitialValidators - 1}}
	for _, k := range []Kind{Remove, Replace, RollTemplate, Upgrade, Rotate, Handover} {
		all = append(all, Action{Kind: k, Validator: target})
	}
	return all
}
