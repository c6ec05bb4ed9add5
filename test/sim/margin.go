package sim

import (
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file checks the margins of I2, and the time between two blocks.

// lately reports whether Rollcall may count a key as live.
func (w *world) lately(key string) bool {
	height := w.chain.Height()
	for h := height; h > height-4; h-- {
		if w.chain.Commit(h).Signed(key) {
			return true
		}
	}
	return false
}

// checkMargin checks a stake or an unstake of v, which leads to the records after, against the
// table of I2. Every change that is not in effect yet counts as part of it.
func (w *world) checkMargin(tx chainmodel.Tx, v *validator, after []chainmodel.Validator) {
	set := w.chain.Set(w.chain.Height())
	total, live := w.crowdPower(), w.crowdPower()
	var strongest, leaving int64
	for _, r := range after {
		if m, member := set.Find(r.Key); member && r.Status == chain.Unstaking {
			leaving += m.Power
		}
		if r.Status != chain.Bonded {
			continue
		}
		total += r.Power
		if w.lately(r.Key) {
			live, strongest = live+r.Power, max(strongest, r.Power)
		}
	}
	if w.NoBudget {
		strongest = 0
	}
	switch {
	case tx.Message == chainmodel.Stake && 3*live <= 2*total:
		w.violate(NoHalt, "Rollcall stakes %s, after which the quorum depends on validators that have not signed yet", v.name)
	case tx.Message != chainmodel.Unstake:
	case 3*leaving > set.TotalPower():
		w.violate(NoHalt, "Rollcall unstakes %s, with which more than a third of the power leaves at once", v.name)
	case w.available(v, tx.Key) && w.signsSteadily(tx.Key) && 3*(live-strongest) <= 2*total:
		w.violate(NoHalt, "Rollcall unstakes %s, after which the chain tolerates no failure", v.name)
	}
}

// signsSteadily reports whether Rollcall must count a key as live.
func (w *world) signsSteadily(key string) bool {
	height := w.chain.Height()
	for h := height; h > height-5; h-- {
		if !w.chain.Commit(h).Signed(key) {
			return false
		}
	}
	return true
}

// haltLimit is the time in which a running process of Rollcall must end a halt that nothing else prolongs.
const haltLimit = 3 * time.Minute

// checkGap checks a tick without a block.
func (w *world) checkGap() {
	if !w.installed {
		return
	}
	if !w.watching() || w.holderIsLost() {
		w.unattendedAt = time.Now()
	}
	if time.Since(w.lastBlock) < w.blockTime() {
		return
	}
	if w.haltedAt != w.chain.Height() && !w.haltIsPlanned() {
		w.checkHaltStart()
	}
	w.haltedAt = w.chain.Height()
	restarts := 2 * (w.stopTime() + w.startTime()) // one for the repair, and one to reconnect or roll back
	if min(time.Since(w.lastBlock), time.Since(w.faultsUntil), time.Since(w.editedAt), time.Since(w.unattendedAt)) > haltLimit+restarts {
		w.checkHalt()
	}
}

// haltIsPlanned reports whether the chain is at the height of an upgrade.
func (w *world) haltIsPlanned() bool {
	height := w.chain.Height()
	return height == w.chain.Upgraded().Height || height == w.chain.ForkHeight || w.LateHalt && height == w.chain.ForkHeight+1
}
