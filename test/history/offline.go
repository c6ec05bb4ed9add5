package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Commands of an operator whose key is outside the cluster, or who has delegators.
const (
	Unjail          Kind = "unjail NAME"
	RemoveConfirmed Kind = "remove NAME --abandon-delegations"
	// SubmitSigned does nothing if no transaction is prepared.
	SubmitSigned Kind = "sign the prepared transaction; tx submit"
	// SubmitAgain does nothing if no transaction was signed.
	SubmitAgain Kind = "tx submit with the last signed file"
	// Sign leaves the file for SubmitAgain.
	Sign Kind = "sign the prepared transaction"
)

var operatorCommands = []Kind{Unjail, RemoveConfirmed, SubmitSigned, SubmitAgain}

// jailingOutage is a number of seconds after which the chain has jailed a silent validator.
const jailingOutage = 70

// withOperator gives a history of Live an operator without a key in the cluster, a jailing, or both.
// Some histories are replaced, because a sole validator is never staked or unstaked.
func withOperator(h History) History {
	r := rand.New(rand.NewPCG(h.Seed, 4040))
	oneIn := dice{r}.oneIn
	if oneIn(3) {
		h = changingMembers(h.Seed, r)
	} else {
		h.Setup.Keyless = !oneIn(3)
		h.Setup.Offline = h.Setup.Keyless && !oneIn(4)
	}
	if oneIn(3) {
		wait := time.Duration(jailingOutage-8+r.IntN(25)) * time.Second
		jailing := []Action{{Kind: Isolate, N: jailingOutage + r.IntN(2)*30}, {Kind: Unjail, Delay: wait}}
		h.Actions = slices.Concat(jailing, h.Actions)
	}
	if h.Setup.Offline {
		h.Actions = withSignatures(h.Actions, r)
	}
	return h
}

// changingMembers returns a history of five validators with offline signing, delegators, or both.
func changingMembers(seed uint64, r *rand.Rand) History {
	oneIn := dice{r}.oneIn
	h := History{Seed: seed, Setup: Setup{Each: oneIn(3), Watcher: oneIn(2), Protected: oneIn(2), Unjail: oneIn(4)}}
	h.Setup.Offline = !h.Setup.Protected || oneIn(2)
	h.Setup.Keyless = h.Setup.Offline
	kinds := []Kind{Scale, Scale, Remove, RemoveConfirmed, RemoveConfirmed, Replace, Reinstate, Rotate, ScaleNetwork, ScaleSet, DeletePod}
	for range 1 + r.IntN(3) {
		a := Action{Kind: pick(r, kinds), Validator: 2 + r.IntN(3), N: 4 + r.IntN(4)}
		if a.Kind.IsCommand() && oneIn(4) {
			a.Interruption, a.At = pick(r, interruptions), 1+r.IntN(12)
		}
		h.Actions = append(h.Actions, a)
	}
	return h
}

// withSignatures follows most commands that prepare a transaction with its submission. Others are
// signed, but submitted only after all other actions.
func withSignatures(actions []Action, r *rand.Rand) (all []Action) {
	late := false
	for _, a := range actions {
		all = append(all, a)
		if !slices.Contains([]Kind{Scale, Remove, RemoveConfirmed, Replace, Reinstate, Rotate, Unjail}, a.Kind) {
			continue
		}
		if r.IntN(4) == 0 {
			all, late = append(all, Action{Kind: Sign}), true
			continue
		}
		submit := Action{Kind: SubmitSigned, Delay: time.Duration(r.IntN(20)) * time.Second}
		if r.IntN(3) == 0 {
			submit.Interruption, submit.At = pick(r, interruptions), 1+r.IntN(12)
		}
		all = append(all, submit)
		if a.Kind == Replace || a.Kind == Scale {
			all = append(all, Action{Kind: SubmitSigned})
		}
	}
	if late || r.IntN(3) == 0 {
		all = append(all, Action{Kind: SubmitAgain})
	}
	return all
}
