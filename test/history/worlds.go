package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Actions that only Worlds draws from.
const (
	// HandoverIn and TakeKey need a Setup with Arriving, and concern its last validator.
	HandoverIn Kind = "handover NAME --in"
	// TakeKey leaves the source running if N is 1, which is a mistake of the user.
	TakeKey Kind = "release the key at its source, and put it into the Secret; handover NAME --in --floor HEIGHT"
	// ResyncByJob needs a Setup with Each, Unguarded and Resyncs.
	ResyncByJob Kind = "resync NAME --snapshot URL, of a pod without rollcall-node"
	Backup      Kind = "backup"
	// Restore does nothing without a backup.
	Restore Kind = "restore the last backup"

	LoseZone       Kind = "power off the zone of NAME for N s"
	RevertWrites   Kind = "let a GitOps tool revert every write to a StatefulSet for N s"
	HidePeers      Kind = "fail the queries for peers for N s"
	HideJailWindow Kind = "fail the queries for missed blocks for N s"
)

var (
	worldCommands = []Kind{RollMigrating, UpgradeAgain, UpgradeAtHeight, HandoverIn, TakeKey, ResyncByJob, Backup, Restore}
	worldEdits    = []Kind{DeclareUpgradeAgain, DeclareHaltHeight, StageHaltHeight, WithdrawUpgrades}
	worldFaults   = []Kind{ForceUnlock, StraySigner, LoseZone, RevertWrites, HidePeers, HideJailWindow}
)

// Worlds returns a random history whose seed also chooses the network and the rate of each fault.
// Its actions are those of one or more histories of other generators, with the features mixed in
// that those lack.
func Worlds(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 45))}
	h := Generate(d.Uint64())
	h.Seed = seed
	d.chooseSetup(&h.Setup)
	if d.oneIn(5) {
		h.Actions = Recovery(d.Uint64()).Actions
	}
	for range pick(d.Rand, []int{0, 0, 0, 0, 0, 0, 1, 1, 1, 4}) {
		h.Actions = append(h.Actions, pick(d.Rand, []Family{Generate, Generate, Nodes, Recovery})(d.Uint64()).Actions...)
	}
	var actions []Action
	for _, a := range h.Actions {
		actions = append(actions, d.vary(h.Setup, a)...)
	}
	h.Actions = d.withBackup(d.withFault(h.Setup, withOneFork(actions)))
	if h.Setup.Offline {
		h.Actions = withSignatures(h.Actions, d.Rand)
	}
	dice{rand.New(rand.NewPCG(seed, 46))}.withEditInPlace(&h)
	h.fit()
	if h.Setup.Arriving {
		h.Actions = d.withArrival(h.Actions, len(h.Setup.Powers())-1)
	}
	return h
}

// fit adapts actions for five validators to the size of the network.
func (h *History) fit() {
	validators := len(h.Setup.Powers())
	if h.Setup.Arriving {
		validators--
	}
	for i := range h.Actions {
		a := &h.Actions[i]
		a.Validator %= validators
		if a.Kind == Scale || a.Kind == ScaleNetwork || a.Kind == ScaleSet {
			a.N = max(1, a.N+validators-InitialValidators)
		}
	}
}

// vary returns an action, or a variant of it that the other generators lack.
func (d dice) vary(s Setup, a Action) []Action {
	switch a.Kind {
	case Handover, HandoverOut:
		if d.oneIn(3) {
			return []Action{{Kind: StraySigner, Validator: a.Validator, N: 3 + d.IntN(12)}, a}
		}
	case RollTemplate:
		a.Kind = pick(d.Rand, []Kind{RollTemplate, RollMigrating})
	case Resync, ResyncArchive:
		if s.ResyncsByJob() {
			a.Kind = ResyncByJob
		}
	case RollOne, Rotate:
		if s.ResyncsByJob() && d.oneIn(2) {
			a.Kind, a.N = pick(d.Rand, []Kind{ResyncByJob, ResyncByJob, ResyncDamaged}), d.IntN(ArchiveFlaws)
		}
	case Upgrade, DeclareUpgrade, StageUpgrade:
		return d.varyUpgrade(s, a)
	}
	return []Action{a}
}

func (d dice) varyUpgrade(s Setup, a Action) []Action {
	if d.oneIn(6) {
		return []Action{a, {Kind: pick(d.Rand, []Kind{UpgradeAgain, UpgradeAgain, DeclareUpgradeAgain}), Delay: time.Duration(d.IntN(40)) * time.Second}}
	}
	if !s.Resyncs || s.Unguarded || s.StartSeconds > 20 || !d.oneIn(2) {
		return []Action{a}
	}
	// The setting needs one restart of every validator. Half of that time is too short.
	roll := len(s.Powers()) * (max(15, s.RestartSeconds)/max(1, s.BlockSeconds) + 10)
	a.Kind = map[Kind]Kind{Upgrade: UpgradeAtHeight, DeclareUpgrade: DeclareHaltHeight, StageUpgrade: StageHaltHeight}[a.Kind]
	a.N, a.At = roll*pick(d.Rand, []int{1, 3, 3, 3})/2, a.At*(1+d.IntN(3))
	if d.oneIn(4) {
		return []Action{a, {Kind: WithdrawUpgrades, During: 1 + d.IntN(30)}}
	}
	return []Action{a}
}

// withOneFork drops the other upgrades of a history with a halt height. The model has no binary for both.
func withOneFork(actions []Action) []Action {
	forks := []Kind{UpgradeAtHeight, DeclareHaltHeight, StageHaltHeight}
	first := slices.IndexFunc(actions, func(a Action) bool { return slices.Contains(forks, a.Kind) })
	var kept []Action
	for i, a := range actions {
		upgrades := slices.Contains(append(forks, Upgrade, DeclareUpgrade, StageUpgrade, UpgradeAgain, DeclareUpgradeAgain), a.Kind)
		if first < 0 || i == first || !upgrades {
			kept = append(kept, a)
		}
	}
	return kept
}

// withFault adds a fault that the other generators lack, before or during one of the actions.
func (d dice) withFault(s Setup, actions []Action) []Action {
	if d.oneIn(2) {
		return actions
	}
	i := d.IntN(len(actions))
	fault := Action{Kind: pick(d.Rand, []Kind{ForceUnlock, RevertWrites, RevertWrites, HidePeers, HideJailWindow}), Validator: actions[i].Validator, N: pick(d.Rand, []int{10, 25, 45})}
	if s.Zones > 0 && d.oneIn(2) {
		fault.Kind = LoseZone
	}
	if fault.Kind == ForceUnlock || d.oneIn(2) {
		i, fault.During = i+1, 1+d.IntN(14)
	}
	return slices.Insert(actions, i, fault)
}

// withBackup restores a backup that predates some of the actions.
func (d dice) withBackup(actions []Action) []Action {
	if !d.oneIn(10) {
		return actions
	}
	first := d.IntN(len(actions))
	restore := Action{Kind: Restore}
	if d.oneIn(4) {
		restore.Interruption, restore.At = pick(d.Rand, interruptions), 1+d.IntN(5)
	}
	actions = slices.Insert(actions, first+1+d.IntN(len(actions)-first), restore)
	return slices.Insert(actions, first, Action{Kind: Backup, During: pick(d.Rand, []int{0, 0, 6, 10})})
}

// withArrival lets a validator move into the network, with other actions before or between its two commands.
func (d dice) withArrival(actions []Action, validator int) []Action {
	in, take := Action{Kind: HandoverIn, Validator: validator}, Action{Kind: TakeKey, Validator: validator, N: pick(d.Rand, []int{0, 0, 0, 1})}
	if d.oneIn(2) {
		take.Interruption, take.At = pick(d.Rand, interruptions), 1+d.IntN(12)
	}
	first := pick(d.Rand, []int{0, 0, 0, 1})
	second := min(first+pick(d.Rand, []int{0, 0, 1}), len(actions))
	return slices.Insert(slices.Insert(actions, second, take), first, in)
}
