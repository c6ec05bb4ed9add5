// Package loadkeys validates the validators' keys before anything changes.
//
// On success, the Secret of every affected validator holds a valid consensus key, or only the
// public consensus key for a remote signer. Each validator that sends a transaction in this run has
// a valid operator key, or an operator address if the network signs offline. The other operators
// are found on the chain by their consensus keys. The run's signed transaction, if any, is the
// prepared one, and its sequence is unused. No two validators share a key, and no other member
// cluster that responds has a validator's private key under that validator's names.
//
// A staked validator's consensus key is the key registered on the chain, or the target of
// its pending rotation or handover. If the chain responds, the step also checks
// spec.chain.options against it. Before it refuses a scale-up for another key, it starts the missing
// pods of the other members.
//
// The step records the public identities in the roster, so that later read-only steps need no
// permission to read Secrets. Key material never leaves the process: validators mount their own
// Secrets, and the stake and unstake steps read the Secrets again.
package loadkeys

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/handover"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Config of the step.
type Config struct{ step.Common }

// Step is load-keys.
var Step = step.New("load-keys", "check that every validator's keys exist and are valid", enroll, step.UnderLockOrDry)

func enroll(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	successors, err := others(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	units, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	ks, err := load(ctx, s, units, successors)
	if err == nil {
		err = findOperators(ctx, s, ks)
	}
	if err == nil {
		err = staking.AcceptSigned(ctx, s, ks)
	}
	if err != nil {
		return step.Result{}, err
	}
	ids, err := identify(s.Adapter, s.Order, ks)
	if err == nil {
		err = refuseCopies(ctx, s, ids)
	}
	if err != nil {
		return step.Result{}, err
	}
	rotated, err := compare(ctx, s, ids)
	if err != nil {
		restoreOthers(ctx, s, units, err)
		return step.Result{}, err
	}
	err = check(ctx, s, ids)
	if err == nil {
		err = handover.UnfenceSuccessors(ctx, s, units, successors)
	}
	if err == nil && s.Held != nil {
		maps.DeleteFunc(ids, func(o int, id chain.Identity) bool {
			return (changes(s, o) || inTransition(network.Entry(s.Network, o), id)) && !slices.Contains(rotated, o)
		})
		signers := remote(ctx, s, units, ks, successors)
		_, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
			enrolled := network.Enroll(n, ids)
			for _, o := range successors {
				network.TakeIn(n, o)
				enrolled = true
			}
			return network.NoteSigners(n, signers) || enrolled
		})
	}
	if err != nil {
		return step.Result{}, err
	}
	for _, o := range rotated {
		note := fmt.Sprintf("%s now has consensus key %s, as registered on the chain", s.Order.Title(o), ids[o].Address)
		s.Log.Info(note)
		if s.Held != nil {
			s.Event(ctx, network.Normal, "KeyRotated", note)
		}
	}
	return result(ks), nil
}

// restoreOthers keeps the refusal of one validator's key from holding back the missing pods of a scale-up.
func restoreOthers(ctx context.Context, s *step.Session, units *workload.Units, cause error) {
	if s.Held == nil || !errors.Is(cause, errOtherKey) || !operation.Of(s.Common.Operation).OnlyStakes() {
		return
	}
	if err := membership.RestoreUnchanged(ctx, s, units); err != nil {
		s.Log.Warn("the missing pods of the other validators were not started", "error", err)
	}
}

var errOtherKey = errors.New("differs from the staked key")

// movesKey reports whether a roster entry has a pending rotation or handover.
func movesKey(e *v1alpha1.RosterEntry) bool {
	return e != nil && e.Transition != nil && transition.Of(e.Transition).ChangesKey
}

// inTransition reports whether an identity is the target of the entry's pending rotation or handover.
func inTransition(e *v1alpha1.RosterEntry, id chain.Identity) bool {
	return movesKey(e) && e.Transition.ToKey == id.Address && e.Operator == id.Operator
}

// checkTimeout bounds the comparison with a chain that may not answer.
const checkTimeout = 20 * time.Second

// check compares the chain's options with the chain. One that doesn't answer is the
// business of the steps that need it.
func check(ctx context.Context, s *step.Session, ids map[int]chain.Identity) error {
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var all []chain.Identity
	for _, o := range slices.Sorted(maps.Keys(ids)) {
		all = append(all, ids[o])
	}
	err := s.Adapter.Check(limited, all)
	if fault.Is(err, fault.Config) || fault.Is(err, fault.Refused) || ctx.Err() != nil {
		return err
	}
	if err != nil {
		s.Log.Warn("failed to check spec.chain.options against the chain", "error", err)
	}
	return nil
}

func result(ks map[int]keys.Validator) step.Result {
	msg, signers := "keys of "+plan.Count(len(ks), "validator")+" are valid", 0
	for _, k := range ks {
		if k.Remote {
			signers++
		}
	}
	if signers > 0 {
		msg += fmt.Sprintf("; remote signers hold %d of them", signers)
	}
	return step.Result{Message: msg, Outputs: map[string]string{"validators": strconv.Itoa(len(ks))}}
}

// others checks the Secrets of validators whose key has moved to another network; they may hold any
// other key, or none. It returns those with another operator, which are new validators.
func others(ctx context.Context, s *step.Session) (successors roster.Ordinals, err error) {
	for _, o := range census.Elsewhere(s.Network) {
		ks, err := s.KeysOrRecorded(ctx, []int{o})
		if err != nil && !fault.Is(err, fault.Config) { // the Secret may hold the key that has moved
			return nil, err
		}
		if err != nil || arrives(s, o) {
			continue
		}
		e := network.Entry(s.Network, o)
		id, err := s.Adapter.Identity(successor(ctx, s, ks[o], e))
		if err != nil {
			continue
		}
		switch {
		case inTransition(e, id) && e.Transition.Side == string(step.In):
		case e.RemoteSigner && !ks[o].Remote && id.Address == e.Address:
			return nil, fault.New(fault.Refused, "%s holds consensus key %s again, which was handed over to another network: the next pod of %s would double-sign", ks[o].Source, id.Address, s.Order.Title(o)).
				Hint("%s; to move the validator back: %s",
					remedy.RemovePrivateKey.As("remove the private key from the Secret"), remedy.Handover(s.Order.Name(o)).With(operation.ParamSide, "in"))
		case id.Operator != e.Operator && s.Wanted.Has(o):
			successors = append(successors, o)
		}
	}
	return successors, nil
}

// successor adds the separate operator key to another consensus key than the one that has moved:
// only the operator shows whether that is a new validator.
func successor(ctx context.Context, s *step.Session, k keys.Validator, e *v1alpha1.RosterEntry) keys.Validator {
	if k.OperatorAddress != e.Operator || keys.Address(k.Consensus) == e.Address {
		return k
	}
	candidate := k
	candidate.OperatorAddress = ""
	if candidate, err := s.WithOperatorKey(ctx, candidate); err == nil && len(candidate.Operator) > 0 {
		return candidate
	}
	return k
}

// arrives reports whether this run takes a validator's key from another network.
func arrives(s *step.Session, ordinal int) bool {
	return s.Common.Arrives() && slices.Contains(s.Common.Names, s.Order.Name(ordinal))
}

// load reads the keys of every validator that runs, is a member or has a stake. A validator
// that has left needs no Secret, nor does one whose key another network has.
func load(ctx context.Context, s *step.Session, units *workload.Units, successors roster.Ordinals) (map[int]keys.Validator, error) {
	concerned := s.Wanted
	if units.Set != nil { // of other workloads some may be nodes for later
		concerned = concerned.And(units.Asked())
	}
	for _, e := range s.Network.Status.Roster {
		// Power without a stake record results from a wrong operator key, which must be read again.
		if state := chain.Status(e.State); state != chain.Unstaking && (state != chain.Unstaked || e.Power > 0) {
			concerned = concerned.And(roster.Ordinals{int(e.Ordinal)})
		}
	}
	for _, o := range census.Elsewhere(s.Network) {
		if !successors.Has(o) && !arrives(s, o) {
			concerned = concerned.Without(roster.Ordinals{o})
		}
	}
	// A move checks both of its Secrets itself, and one of them holds a temporary key.
	concerned = slices.DeleteFunc(slices.Clone(concerned), func(o int) bool { return network.Move(s.Network, o) != nil })
	required := slices.DeleteFunc(slices.Clone(concerned), func(o int) bool { return hasLeft(s, units.Order, o) })
	ks, err := s.KeysOrRecorded(ctx, required)
	if err != nil {
		return nil, err
	}
	// Their pods may still run, so a Secret that exists must not repeat a member's key.
	for _, o := range concerned.Without(required) {
		k, err := s.KeysOrRecorded(ctx, []int{o})
		if err != nil && !fault.Is(err, fault.Config) {
			return nil, err
		}
		maps.Copy(ks, k)
	}
	for _, o := range successors {
		ks[o] = successor(ctx, s, ks[o], network.Entry(s.Network, o))
	}
	return ks, nil
}

// hasLeft reports whether an idle validator needs no transaction from this run.
func hasLeft(s *step.Session, order roster.Order, ordinal int) bool {
	e := network.Entry(s.Network, ordinal)
	if e == nil || s.Wanted.Has(ordinal) || !order.IsIdle(ordinal) {
		return false
	}
	op := operation.Of(s.Common.Operation)
	if op.Restarts && !op.ChangesKey { // the gate reads the Secret of each pod that it restarts
		return true
	}
	state := chain.Status(e.State)
	// Runs that unstake also withdraw what remains of a tombstoned validator's stake.
	return state == chain.Unstaked || state == chain.Unstaking || state == chain.Tombstoned && !op.Unstakes
}

// changes reports whether this run is to have a validator take another key. Until that has
// happened its roster entry keeps the old one.
func changes(s *step.Session, ordinal int) bool {
	return arrives(s, ordinal) || operation.Of(s.Common.Operation).RegistersKey && slices.Contains(s.Common.Names, s.Order.Name(ordinal))
}

// compare finds the validators whose staked key was changed on the chain by other means, and
// refuses those whose Secret holds another one than is staked.
func compare(ctx context.Context, s *step.Session, ids map[int]chain.Identity) (rotated []int, err error) {
	for _, o := range slices.Sorted(maps.Keys(ids)) {
		e := network.Entry(s.Network, o)
		if e == nil || e.Address == "" || e.Address == ids[o].Address || arrives(s, o) {
			continue
		}
		if inTransition(e, ids[o]) {
			// Without an answer the entry keeps its address, and the transition records the new one.
			if r, err := s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address}); err == nil && r.Address == ids[o].Address {
				rotated = append(rotated, o)
			}
			continue
		}
		if !chain.Status(e.State).Eligible() {
			continue
		}
		is, err := isRotated(ctx, s, o, e, ids[o])
		if err != nil {
			return nil, err
		}
		if is {
			rotated = append(rotated, o)
		}
	}
	return rotated, nil
}

// identify returns the public identities of keys, no two of which may be the same.
func identify(a chain.Adapter, order roster.Order, ks map[int]keys.Validator) (map[int]chain.Identity, error) {
	ids, signers, operators := map[int]chain.Identity{}, map[string]int{}, map[string]int{}
	for _, o := range slices.Sorted(maps.Keys(ks)) {
		id, err := a.Identity(ks[o])
		if err != nil {
			return nil, err
		}
		if other, ok := signers[id.Address]; ok {
			return nil, sameKey(order, other, o, id.Address)
		}
		if other, ok := operators[id.Operator]; ok && id.Operator != "" {
			return nil, fault.New(fault.Refused, "%s and %s have the same operator key, for %s: a chain allows one validator per operator",
				order.Title(other), order.Title(o), id.Operator).
				Hint("give each validator its own operator key")
		}
		signers[id.Address], operators[id.Operator], ids[o] = o, o, id
	}
	return ids, nil
}

// isRotated reports whether the chain itself has swapped the roster's consensus key for
// the Secret's. Any other one is refused, unless nothing is staked with the old one.
func isRotated(ctx context.Context, s *step.Session, ordinal int, e *v1alpha1.RosterEntry, id chain.Identity) (bool, error) {
	known := chain.Identity{Operator: e.Operator, Address: e.Address}
	r, err := s.Adapter.Record(ctx, known)
	// A low node that has the roster's key may only be behind. The census compares all nodes.
	unchanged := r.Status.Eligible() && r.Address == e.Address
	switch {
	case err == nil && !unchanged && r.Height > 0 && s.Network.Status.Height > r.Height+census.RecordedLead:
		return false, census.ResetError(s.Network, r.Height)
	case err == nil && !r.Status.Eligible():
		return false, nil
	case err == nil && e.Operator == id.Operator && r.Address == id.Address:
		return true, nil
	case err == nil && e.Operator == id.Operator && changes(s, ordinal):
		return false, nil
	}
	staked := e.Address
	if err == nil && r.Address != "" {
		staked = r.Address
	}
	refusal := fault.New(fault.Refused, "the consensus key in the Secret of %s %w (%s): %s instead of %s",
		s.Order.Title(ordinal), errOtherKey, e.State, id.Address, staked).
		Hint("%s, or register the new key with: %s; losing the staked key loses its stake",
			remedy.RestoreKey.As("restore the staked key"), remedy.Rotate(s.Order.Name(ordinal)))
	if err != nil {
		refusal.Err = fmt.Errorf("%w; failed to query the chain for a key rotation: %w", refusal.Err, err)
	}
	return false, refusal
}
