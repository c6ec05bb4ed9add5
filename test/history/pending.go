package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

func init() { Families["pending"] = Pending }

// Pending returns a history whose actions take place while an upgrade is declared, but too far away to
// hold back other work. The other generators plan an upgrade only minutes ahead.
func Pending(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 51))}
	h := pick(d.Rand, []Family{Generate, Generate, Recovery})(d.Uint64())
	h.Seed = seed
	h.Setup.Watcher, h.Setup.Resyncs, h.Setup.Unjail, h.Setup.BlockSeconds = true, true, d.oneIn(2), 2
	declare := Action{Kind: pick(d.Rand, []Kind{DeclareHaltHeight, DeclareHaltHeight, DeclareUpgrade, StageUpgrade}), N: 550}
	withdraw := Action{Kind: CancelUpgrade, Delay: time.Duration(d.IntN(150)) * time.Second}
	if declare.Kind == DeclareHaltHeight {
		h.Setup.Unguarded, withdraw.Kind = false, WithdrawUpgrades
	}
	actions := slices.DeleteFunc(h.Actions, func(a Action) bool {
		return slices.Contains([]Kind{Upgrade, DeclareUpgrade, StageUpgrade, PostponeUpgrade, CancelUpgrade}, a.Kind)
	})
	if len(actions) > 0 { // the roll for a halt height takes about a minute
		actions[0].During, actions[0].Delay = 0, time.Duration(pick(d.Rand, []int{20, 90, 90, 90}))*time.Second
	}
	h.Actions = slices.Insert(actions, 0, declare)
	if d.oneIn(4) {
		h.Actions = append(h.Actions, withdraw)
	}
	return h
}
