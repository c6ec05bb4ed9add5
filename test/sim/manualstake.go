package sim

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file checks that Rollcall undoes a person's stake or unstake only on request (I4).

// checkManualStakeKept checks a transaction of Rollcall for v.
func (w *world) checkManualStakeKept(tx chainmodel.Tx, v *validator) {
	if v.manualTx != "" && (tx.Message == chainmodel.Stake || tx.Message == chainmodel.Unstake) {
		w.violate(OnRequest, "Rollcall sends %s for %s, which undoes the %s of a person", tx.Message, v.name, v.manualTx)
	}
}

// allowUndo records the user's request to undo a person's transaction.
func (w *world) allowUndo(v *validator) {
	switch v.manualTx {
	case chainmodel.Stake:
		w.RequestNonMember(v.name)
	case chainmodel.Unstake:
		w.RequestMember(v.name)
	}
	v.manualTx = ""
}

// noteRequestToUndo finds the requests in a command: it names the validator, or repeats the accepted count.
func (w *world) noteRequestToUndo(j *job) {
	repeatsCount := j.action.Kind == history.Scale && j.action.N == int(w.network().Status.Wanted)
	changesNamed := operation.Get(j.common.Operation).Retires || j.action.Kind == history.Reinstate
	for _, v := range w.validators {
		if repeatsCount || changesNamed && slices.Contains(j.common.Names, v.name) {
			w.allowUndo(v)
		}
	}
}

// noteConfirmation forgets a person's transaction once the members agree with it.
func (w *world) noteConfirmation(v *validator) {
	if v.manualTx == "" {
		return
	}
	if members := w.network().Status.Members; len(members) > 0 && slices.Contains(members, v.name) == (v.manualTx == chainmodel.Stake) {
		v.manualTx = ""
	}
}
