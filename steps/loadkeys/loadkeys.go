// Package loadkeys validates the validators' keys before anything changes.
//
// On success, the Secret of every affected validator holds a valid consensus key, or only the public consensus key if
// the validator uses a remote signer. Each validator that sends a transaction in this run has a valid operator key, or
// an operator address if the network's transactions are signed offline. The operator addresses of the other validators
// are found on the chain by their consensus keys. If the user has passed a transaction that was signed offline, it
// matches the transaction that an earlier run prepared, and its account sequence is unused. No two validators share a
// key. If the network spans several Kubernetes clusters, no other reachable cluster has a validator's private key under
// the names that belong to that validator.
//
// A staked validator's consensus key must be the key registered on the chain, or the new key of a pending key rotation
// or handover (a move of the key to another signer). If a scale-up or a repair is refused because a Secret holds a different key,
// the step still starts the missing pods of the other validators. If the chain responds, the step also checks
// spec.chain.options against the chain.
//
// The step records the public identities in status.roster, so that later read-only steps need no permission to read
// Secrets. Key material never leaves the process: validators mount their own Secrets, and the stake and unstake steps
// read the Secrets again.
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

// Config holds the step's settings, which are read from environment variables.
type Config struct{ step.Common }

// Step is the load-keys command.
var Step = step.New("load-keys", "check that every validator's keys exist and are valid", loadKeys, step.RequiresLockExceptInDryRun)

func loadKeys(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	// A validator's key can move to another ValidatorNetwork on the same chain, which frees the validator's ordinal
	// (its index) in this network. A successor is a new validator that reuses such an ordinal.
	successors, err := findSuccessors(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	workloads, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	loaded, err := readKeys(ctx, s, workloads, successors)
	if err == nil {
		err = findOperators(ctx, s, loaded)
	}
	if err == nil {
		err = staking.AcceptSignedTx(ctx, s, loaded)
	}
	if err != nil {
		return step.Result{}, err
	}
	identities, err := deriveIdentities(s.Adapter, s.Layout, loaded)
	if err == nil {
		err = checkNoKeyCopies(ctx, s, identities)
	}
	if err != nil {
		return step.Result{}, err
	}
	rotated, err := findRotated(ctx, s, identities)
	if err != nil {
		startOtherPods(ctx, s, workloads, err)
		return step.Result{}, err
	}
	err = checkChainOptions(ctx, s, identities)
	if err == nil {
		err = handover.UnfenceSuccessors(ctx, s, workloads, successors)
	}
	// Record the identities, unless this is a dry run, which holds no lock.
	if err == nil && s.LockHold != nil {
		// While a key change is pending, status.roster keeps the old key until the chain has registered the new key.
		maps.DeleteFunc(identities, func(ordinal int, id chain.Identity) bool {
			keyIsChanging := thisRunChangesKey(s, ordinal) || isPendingNewKey(network.RosterEntryOf(s.Network, ordinal), id)
			return keyIsChanging && !slices.Contains(rotated, ordinal)
		})
		signers := signerKindsToRecord(ctx, s, workloads, loaded, successors)
		// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
		_, err = s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
			rosterChanged := network.RecordIdentities(vnet, identities)
			for _, ordinal := range successors {
				network.MarkKeyMovedIn(vnet, ordinal)
				rosterChanged = true
			}
			return network.RecordRemoteSigners(vnet, signers) || rosterChanged
		})
	}
	if err != nil {
		return step.Result{}, err
	}
	for _, ordinal := range rotated {
		note := fmt.Sprintf("%s now has consensus key %s, as registered on the chain", s.Layout.DisplayName(ordinal), identities[ordinal].Address)
		s.Log.Info(note)
		if s.LockHold != nil {
			s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventKeyRotated, note)
		}
	}
	return summarize(loaded), nil
}

// startOtherPods starts the missing pods of the other validators if cause shows that the run which would start them is refused
// because of one validator's key.
func startOtherPods(ctx context.Context, s *step.Session, workloads *workload.NodeStates, cause error) {
	if s.LockHold == nil || !errors.Is(cause, errKeyDiffers) || !membership.RestoresMissingPods(s) {
		return
	}
	if err := membership.StartPodsWithUnchangedKeys(ctx, s, workloads); err != nil {
		s.Log.Warn("the missing pods of the other validators were not started", "error", err)
	}
}

var errKeyDiffers = errors.New("differs from the staked key")

// hasPendingKeyChange reports whether a validator's entry in status.roster has an unfinished key rotation or handover.
func hasPendingKeyChange(entry *v1alpha1.RosterEntry) bool {
	return entry != nil && entry.Transition != nil && transition.TraitsOf(entry.Transition).ChangesKey
}

// isPendingNewKey reports whether id is the new key of the entry's unfinished rotation or handover.
func isPendingNewKey(entry *v1alpha1.RosterEntry, id chain.Identity) bool {
	return hasPendingKeyChange(entry) && entry.Transition.ToKey == id.Address && entry.Operator == id.Operator
}

// chainQueryTimeout bounds the queries of this step, because the chain may be unreachable.
const chainQueryTimeout = 20 * time.Second

// checkChainOptions compares spec.chain.options with the chain. If the chain does not respond, it only logs a warning;
// the later steps that need the chain report the error.
func checkChainOptions(ctx context.Context, s *step.Session, identities map[int]chain.Identity) error {
	queryCtx, cancel := context.WithTimeout(ctx, chainQueryTimeout)
	defer cancel()
	var sorted []chain.Identity
	for _, ordinal := range slices.Sorted(maps.Keys(identities)) {
		sorted = append(sorted, identities[ordinal])
	}
	err := s.Adapter.Check(queryCtx, sorted)
	if fault.HasCode(err, fault.Config) || fault.HasCode(err, fault.Refused) || ctx.Err() != nil {
		return err
	}
	if err != nil {
		s.Log.Warn("failed to check spec.chain.options against the chain", "error", err)
	}
	return nil
}

func summarize(loaded map[int]keys.Validator) step.Result {
	msg, remoteSignerCount := "keys of "+plan.CountNoun(len(loaded), "validator")+" are valid", 0
	for _, validatorKeys := range loaded {
		if validatorKeys.HasRemoteSigner {
			remoteSignerCount++
		}
	}
	if remoteSignerCount > 0 {
		msg += fmt.Sprintf("; remote signers hold %d of them", remoteSignerCount)
	}
	return step.Result{Message: msg, Outputs: map[string]string{"validators": strconv.Itoa(len(loaded))}}
}

// findSuccessors checks the Secrets of validators whose key has moved to another ValidatorNetwork, and returns the
// successors among them. For each Secret:
//   - If it belongs to another operator account now, and its ordinal is desired, the ordinal is a successor.
//   - If it has no usable key, it is ignored.
//   - If it holds the moved private key again, although the validator is recorded with a remote signer, the next pod
//     would double-sign. That is an error, unless the key is being moved back to this network.
func findSuccessors(ctx context.Context, s *step.Session) (successors roster.Ordinals, err error) {
	for _, ordinal := range census.ValidatorsWithMovedKey(s.Network) {
		loaded, err := s.ReadKeysOrRecordedPublicKeys(ctx, []int{ordinal})
		// A Config error means that the Secret has no usable key. After any other error, it might hold the moved key.
		if err != nil && !fault.HasCode(err, fault.Config) {
			return nil, err
		}
		if err != nil || thisRunBringsKeyHere(s, ordinal) {
			continue
		}
		entry := network.RosterEntryOf(s.Network, ordinal)
		id, err := s.Adapter.Identity(withSuccessorOperator(ctx, s, loaded[ordinal], entry))
		if err != nil {
			continue
		}
		switch {
		case isPendingNewKey(entry, id) && entry.Transition.Side == string(step.SideIn):
			// The key is being moved back to this network, so the Secret may hold it.
		case entry.RemoteSigner && !loaded[ordinal].HasRemoteSigner && id.Address == entry.Address:
			return nil, fault.New(fault.Refused,
				"%s holds consensus key %s again, which was handed over to another network: the next pod of %s would double-sign",
				loaded[ordinal].Source, id.Address, s.Layout.DisplayName(ordinal)).
				WithAdvice("%s; to move the validator back: %s",
					remedy.RemovePrivateKey.WithText("remove the private key from the Secret"),
					remedy.Handover(s.Layout.Name(ordinal)).WithParameter(operation.ParamSide, "in"))
		case id.Operator != entry.Operator && s.DesiredValidators.Has(ordinal):
			successors = append(successors, ordinal)
		}
	}
	return successors, nil
}

// withSuccessorOperator adds the operator key from the separate operator Secret, if the validator's Secret holds a
// consensus key other than the moved key. The operator address is needed, because only that address shows whether the
// keys belong to a new validator.
func withSuccessorOperator(ctx context.Context, s *step.Session, validatorKeys keys.Validator, entry *v1alpha1.RosterEntry) keys.Validator {
	if validatorKeys.OperatorAddress != entry.Operator || keys.Address(validatorKeys.Consensus) == entry.Address {
		return validatorKeys
	}
	candidate := validatorKeys
	candidate.OperatorAddress = ""
	if candidate, err := s.WithOperatorKey(ctx, candidate); err == nil && len(candidate.Operator) > 0 {
		return candidate
	}
	return validatorKeys
}

// thisRunBringsKeyHere reports whether this run moves a validator's key into this network from another ValidatorNetwork.
func thisRunBringsKeyHere(s *step.Session, ordinal int) bool {
	return s.Common.Arrives() && slices.Contains(s.Common.Names, s.Layout.Name(ordinal))
}

// readKeys reads the keys of every validator that runs, is desired or has a stake. A validator that has left the set,
// or whose key has moved to another ValidatorNetwork, needs no Secret.
func readKeys(ctx context.Context, s *step.Session, workloads *workload.NodeStates, successors roster.Ordinals) (map[int]keys.Validator, error) {
	toRead := s.DesiredValidators
	// In a shared StatefulSet, also read the keys of the validators that it runs. Separate workloads are not added,
	// because they may include spare chain nodes, which need no keys yet.
	if workloads.SharedStatefulSet != nil {
		toRead = toRead.Union(workloads.ExpectedValidators())
	}
	for _, entry := range s.Network.Status.Roster {
		// Skip a validator that is unstaking or unstaked, with one exception. An entry that is unstaked but has voting
		// power contradicts itself: its state was looked up with a wrong operator key. Read that validator's keys
		// again.
		state := chain.Status(entry.State)
		if state != chain.Unstaking && (state != chain.Unstaked || entry.Power > 0) {
			toRead = toRead.Union(roster.Ordinals{int(entry.Ordinal)})
		}
	}
	for _, ordinal := range census.ValidatorsWithMovedKey(s.Network) {
		if !successors.Has(ordinal) && !thisRunBringsKeyHere(s, ordinal) {
			toRead = toRead.Without(roster.Ordinals{ordinal})
		}
	}
	// Skip validators that are being moved to another cluster. The move checks the Secrets of both clusters itself, and
	// one of those Secrets holds a temporary key.
	toRead = slices.DeleteFunc(slices.Clone(toRead), func(ordinal int) bool { return network.ClusterMoveOf(s.Network, ordinal) != nil })
	required := slices.DeleteFunc(slices.Clone(toRead), func(ordinal int) bool { return hasLeft(s, workloads.Layout, ordinal) })
	loaded, err := s.ReadKeysOrRecordedPublicKeys(ctx, required)
	if err != nil {
		return nil, err
	}
	// The pods of validators that have left may still run. If their Secrets exist, they must not duplicate another
	// validator's key.
	for _, ordinal := range toRead.Without(required) {
		optionalKeys, err := s.ReadKeysOrRecordedPublicKeys(ctx, []int{ordinal})
		if err != nil && !fault.HasCode(err, fault.Config) {
			return nil, err
		}
		maps.Copy(loaded, optionalKeys)
	}
	for _, ordinal := range successors {
		loaded[ordinal] = withSuccessorOperator(ctx, s, loaded[ordinal], network.RosterEntryOf(s.Network, ordinal))
	}
	return loaded, nil
}

// hasLeft reports whether a validator is no longer in use, and needs no transaction from this run.
func hasLeft(s *step.Session, layout roster.Layout, ordinal int) bool {
	entry := network.RosterEntryOf(s.Network, ordinal)
	if entry == nil || s.DesiredValidators.Has(ordinal) || !layout.IsRetiredOrSkipped(ordinal) {
		return false
	}
	op := operation.Get(s.Common.Operation)
	// An operation that only restarts pods does not need the keys now: package gate reads each pod's Secret before the
	// restart.
	if op.Restarts && !op.ChangesKey {
		return true
	}
	state := chain.Status(entry.State)
	// A tombstoned validator has not left yet if this run unstakes, because the run withdraws what remains of its
	// stake.
	return state == chain.Unstaked || state == chain.Unstaking || (state == chain.Tombstoned && !op.Unstakes)
}

// thisRunChangesKey reports whether this run gives a validator another consensus key. The validator's entry in
// status.roster keeps the old key until the change is complete.
func thisRunChangesKey(s *step.Session, ordinal int) bool {
	isNamed := slices.Contains(s.Common.Names, s.Layout.Name(ordinal))
	return thisRunBringsKeyHere(s, ordinal) || (operation.Get(s.Common.Operation).RegistersKey && isNamed)
}

// findRotated returns the validators whose consensus key was rotated on the chain, and whose Secret has the new key.
// It refuses a validator whose Secret holds a key other than the staked one.
func findRotated(ctx context.Context, s *step.Session, identities map[int]chain.Identity) (rotated []int, err error) {
	for _, ordinal := range slices.Sorted(maps.Keys(identities)) {
		entry := network.RosterEntryOf(s.Network, ordinal)
		matchesRecord := entry == nil || entry.Address == "" || entry.Address == identities[ordinal].Address
		if matchesRecord || thisRunBringsKeyHere(s, ordinal) {
			continue
		}
		if isPendingNewKey(entry, identities[ordinal]) {
			// If the query fails, the entry keeps its old address until the rotation or handover completes.
			onChain, err := s.Adapter.Record(ctx, chain.Identity{Operator: entry.Operator, Address: entry.Address})
			if err == nil && onChain.Address == identities[ordinal].Address {
				rotated = append(rotated, ordinal)
			}
			continue
		}
		if !chain.Status(entry.State).IsEligible() {
			continue
		}
		wasRotated, err := isRotated(ctx, s, ordinal, entry, identities[ordinal])
		if err != nil {
			return nil, err
		}
		if wasRotated {
			rotated = append(rotated, ordinal)
		}
	}
	return rotated, nil
}

// deriveIdentities returns the public identities of the loaded keys, by ordinal. It returns an error if two validators
// share a consensus key or an operator key.
func deriveIdentities(adapter chain.Adapter, layout roster.Layout, loaded map[int]keys.Validator) (map[int]chain.Identity, error) {
	identities, ordinalByAddress, ordinalByOperator := map[int]chain.Identity{}, map[string]int{}, map[string]int{}
	for _, ordinal := range slices.Sorted(maps.Keys(loaded)) {
		id, err := adapter.Identity(loaded[ordinal])
		if err != nil {
			return nil, err
		}
		if otherOrdinal, ok := ordinalByAddress[id.Address]; ok {
			return nil, duplicateKeyError(layout, otherOrdinal, ordinal, id.Address)
		}
		if otherOrdinal, ok := ordinalByOperator[id.Operator]; ok && id.Operator != "" {
			return nil, fault.New(fault.Refused, "%s and %s have the same operator key, for %s: a chain allows one validator per operator",
				layout.DisplayName(otherOrdinal), layout.DisplayName(ordinal), id.Operator).
				WithAdvice("give each validator its own operator key")
		}
		ordinalByAddress[id.Address] = ordinal
		ordinalByOperator[id.Operator] = ordinal
		identities[ordinal] = id
	}
	return identities, nil
}

// isRotated reports whether the chain has replaced the recorded consensus key with the key in the Secret. It refuses
// any other key in the Secret, unless the validator has no stake or this run is about to register that key.
func isRotated(ctx context.Context, s *step.Session, ordinal int, entry *v1alpha1.RosterEntry, id chain.Identity) (bool, error) {
	recorded := chain.Identity{Operator: entry.Operator, Address: entry.Address}
	onChain, err := s.Adapter.Record(ctx, recorded)
	// The queried chain node may report a height far below the height in the status. Either the chain was reset to a
	// new genesis, or the node only lags. If the node still shows the validator as staked with the recorded key, assume
	// that it lags. Otherwise report a reset.
	unchanged := onChain.Status.IsEligible() && onChain.Address == entry.Address
	farBehind := onChain.Height > 0 && s.Network.Status.Height > onChain.Height+census.MaxRecordedHeightLead
	switch {
	case err == nil && !unchanged && farBehind:
		return false, census.ResetError(s.Network, onChain.Height)
	case err == nil && !onChain.Status.IsEligible():
		return false, nil
	case err == nil && entry.Operator == id.Operator && onChain.Address == id.Address:
		return true, nil
	case err == nil && entry.Operator == id.Operator && thisRunChangesKey(s, ordinal):
		return false, nil
	}
	stakedAddress := entry.Address
	if err == nil && onChain.Address != "" {
		stakedAddress = onChain.Address
	}
	refusal := fault.New(fault.Refused, "the consensus key in the Secret of %s %w (%s): %s instead of %s",
		s.Layout.DisplayName(ordinal), errKeyDiffers, entry.State, id.Address, stakedAddress).
		WithAdvice("%s, or register the new key with: %s; losing the staked key loses its stake",
			remedy.RestoreKey.WithText("restore the staked key"), remedy.Rotate(s.Layout.Name(ordinal)))
	if err != nil {
		refusal.Err = fmt.Errorf("%w; failed to query the chain for a key rotation: %w", refusal.Err, err)
	}
	return false, refusal
}
