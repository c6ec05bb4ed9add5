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
var Step = step.New("load-keys", "check that every validator's keys exist and are valid", loadKeys, step.UnderLockOrDry)

func loadKeys(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	successors, err := findSuccessors(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	units, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	loaded, err := load(ctx, s, units, successors)
	if err == nil {
		err = findOperators(ctx, s, loaded)
	}
	if err == nil {
		err = staking.AcceptSigned(ctx, s, loaded)
	}
	if err != nil {
		return step.Result{}, err
	}
	ids, err := identify(s.Adapter, s.Order, loaded)
	if err == nil {
		err = refuseCopies(ctx, s, ids)
	}
	if err != nil {
		return step.Result{}, err
	}
	rotated, err := findRotated(ctx, s, ids)
	if err != nil {
		startOtherPods(ctx, s, units, err)
		return step.Result{}, err
	}
	err = check(ctx, s, ids)
	if err == nil {
		err = handover.UnfenceSuccessors(ctx, s, units, successors)
	}
	if err == nil && s.Held != nil {
		maps.DeleteFunc(ids, func(o int, id chain.Identity) bool {
			return (changesKey(s, o) || inTransition(network.Entry(s.Network, o), id)) && !slices.Contains(rotated, o)
		})
		signers := remoteSigners(ctx, s, units, loaded, successors)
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
	return result(loaded), nil
}

// startOtherPods starts the missing pods of the other validators when a scale-up is refused because of one
// validator's key.
func startOtherPods(ctx context.Context, s *step.Session, units *workload.Units, cause error) {
	if s.Held == nil || !errors.Is(cause, errOtherKey) || !operation.Of(s.Common.Operation).OnlyStakes() {
		return
	}
	if err := membership.RestoreUnchanged(ctx, s, units); err != nil {
		s.Log.Warn("the missing pods of the other validators were not started", "error", err)
	}
}

var errOtherKey = errors.New("differs from the staked key")

// movesKey reports whether a validator's entry in status.roster has a pending key rotation or handover.
func movesKey(e *v1alpha1.RosterEntry) bool {
	return e != nil && e.Transition != nil && transition.Of(e.Transition).ChangesKey
}

// inTransition reports whether an identity is the target of the entry's pending rotation or handover.
func inTransition(e *v1alpha1.RosterEntry, id chain.Identity) bool {
	return movesKey(e) && e.Transition.ToKey == id.Address && e.Operator == id.Operator
}

// checkTimeout bounds the comparison with a chain that may not answer.
const checkTimeout = 20 * time.Second

// check compares spec.chain.options with the chain. If the chain does not respond, it only logs a warning; the later
// steps that need the chain report the error.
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

func result(loaded map[int]keys.Validator) step.Result {
	msg, signers := "keys of "+plan.Count(len(loaded), "validator")+" are valid", 0
	for _, k := range loaded {
		if k.Remote {
			signers++
		}
	}
	if signers > 0 {
		msg += fmt.Sprintf("; remote signers hold %d of them", signers)
	}
	return step.Result{Message: msg, Outputs: map[string]string{"validators": strconv.Itoa(len(loaded))}}
}

// findSuccessors checks the Secrets of validators whose key has moved to another network. Such a Secret may hold any
// key except the moved one, or no key. It returns the successors: the ordinals whose Secret now belongs to another
// operator account, and which are therefore new validators.
func findSuccessors(ctx context.Context, s *step.Session) (successors roster.Ordinals, err error) {
	for _, o := range census.Elsewhere(s.Network) {
		loaded, err := s.KeysOrRecorded(ctx, []int{o})
		if err != nil && !fault.Is(err, fault.Config) { // the Secret may hold the key that has moved
			return nil, err
		}
		if err != nil || arrives(s, o) {
			continue
		}
		e := network.Entry(s.Network, o)
		id, err := s.Adapter.Identity(withSuccessorOperator(ctx, s, loaded[o], e))
		if err != nil {
			continue
		}
		switch {
		case inTransition(e, id) && e.Transition.Side == string(step.In):
		case e.RemoteSigner && !loaded[o].Remote && id.Address == e.Address:
			return nil, fault.New(fault.Refused, "%s holds consensus key %s again, which was handed over to another network: the next pod of %s would double-sign", loaded[o].Source, id.Address, s.Order.Title(o)).
				Hint("%s; to move the validator back: %s",
					remedy.RemovePrivateKey.As("remove the private key from the Secret"), remedy.Handover(s.Order.Name(o)).With(operation.ParamSide, "in"))
		case id.Operator != e.Operator && s.Wanted.Has(o):
			successors = append(successors, o)
		}
	}
	return successors, nil
}

// withSuccessorOperator adds the separately stored operator key if k has another consensus key than the one that has
// moved. Only the operator address shows whether k is a new validator.
func withSuccessorOperator(ctx context.Context, s *step.Session, k keys.Validator, e *v1alpha1.RosterEntry) keys.Validator {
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

// arrives reports whether this run moves a validator's key here from another network.
func arrives(s *step.Session, ordinal int) bool {
	return s.Common.Arrives() && slices.Contains(s.Common.Names, s.Order.Name(ordinal))
}

// load reads the keys of every validator that runs, is desired or has a stake. A validator that has left, or whose
// key is in another network, needs no Secret.
func load(ctx context.Context, s *step.Session, units *workload.Units, successors roster.Ordinals) (map[int]keys.Validator, error) {
	concerned := s.Wanted
	if units.Set != nil { // separate workloads may include spare nodes, which need no keys yet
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
	loaded, err := s.KeysOrRecorded(ctx, required)
	if err != nil {
		return nil, err
	}
	// The pods of validators that have left may still run. If their Secrets exist, they must not duplicate another
	// validator's key.
	for _, o := range concerned.Without(required) {
		k, err := s.KeysOrRecorded(ctx, []int{o})
		if err != nil && !fault.Is(err, fault.Config) {
			return nil, err
		}
		maps.Copy(loaded, k)
	}
	for _, o := range successors {
		loaded[o] = withSuccessorOperator(ctx, s, loaded[o], network.Entry(s.Network, o))
	}
	return loaded, nil
}

// hasLeft reports whether a validator is no longer in use, and needs no transaction from this run.
func hasLeft(s *step.Session, order roster.Order, ordinal int) bool {
	e := network.Entry(s.Network, ordinal)
	if e == nil || s.Wanted.Has(ordinal) || !order.IsIdle(ordinal) {
		return false
	}
	op := operation.Of(s.Common.Operation)
	if op.Restarts && !op.ChangesKey { // package gate reads the Secret of each pod before its restart
		return true
	}
	state := chain.Status(e.State)
	// Runs that unstake also withdraw what remains of a tombstoned validator's stake.
	return state == chain.Unstaked || state == chain.Unstaking || state == chain.Tombstoned && !op.Unstakes
}

// changesKey reports whether this run gives a validator another consensus key. Its entry in status.roster keeps the
// old key until the change is complete.
func changesKey(s *step.Session, ordinal int) bool {
	return arrives(s, ordinal) || operation.Of(s.Common.Operation).RegistersKey && slices.Contains(s.Common.Names, s.Order.Name(ordinal))
}

// findRotated returns the validators whose consensus key was rotated on the chain, and whose Secret has the new key.
// It refuses a validator whose Secret holds a key other than the staked one.
func findRotated(ctx context.Context, s *step.Session, ids map[int]chain.Identity) (rotated []int, err error) {
	for _, o := range slices.Sorted(maps.Keys(ids)) {
		e := network.Entry(s.Network, o)
		noOtherAddress := e == nil || e.Address == "" || e.Address == ids[o].Address
		if noOtherAddress || arrives(s, o) {
			continue
		}
		if inTransition(e, ids[o]) {
			// If the query fails, the entry keeps its old address until the rotation or handover completes.
			if r, err := s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address}); err == nil && r.Address == ids[o].Address {
				rotated = append(rotated, o)
			}
			continue
		}
		if !chain.Status(e.State).Eligible() {
			continue
		}
		wasRotated, err := isRotated(ctx, s, o, e, ids[o])
		if err != nil {
			return nil, err
		}
		if wasRotated {
			rotated = append(rotated, o)
		}
	}
	return rotated, nil
}

// identify returns the public identities of keys. It refuses duplicate consensus keys and operator keys.
func identify(a chain.Adapter, order roster.Order, loaded map[int]keys.Validator) (map[int]chain.Identity, error) {
	ids, signers, operators := map[int]chain.Identity{}, map[string]int{}, map[string]int{}
	for _, o := range slices.Sorted(maps.Keys(loaded)) {
		id, err := a.Identity(loaded[o])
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

// isRotated reports whether the chain has replaced the recorded consensus key with the key in the Secret. It refuses
// any other key in the Secret, unless the recorded key has no stake.
func isRotated(ctx context.Context, s *step.Session, ordinal int, e *v1alpha1.RosterEntry, id chain.Identity) (bool, error) {
	known := chain.Identity{Operator: e.Operator, Address: e.Address}
	r, err := s.Adapter.Record(ctx, known)
	// A node at a low height that still has the recorded key may only be lagging, so that is no sign of a chain reset.
	unchanged := r.Status.Eligible() && r.Address == e.Address
	farBehind := r.Height > 0 && s.Network.Status.Height > r.Height+census.RecordedLead
	switch {
	case err == nil && !unchanged && farBehind:
		return false, census.ResetError(s.Network, r.Height)
	case err == nil && !r.Status.Eligible():
		return false, nil
	case err == nil && e.Operator == id.Operator && r.Address == id.Address:
		return true, nil
	case err == nil && e.Operator == id.Operator && changesKey(s, ordinal):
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
