package loadkeys

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// findOperators completes the keys of validators whose Secret has no operator key. It finds their operator addresses on
// the chain. For each validator that sends a transaction in this run, it also loads the separately stored operator key.
// If the chain does not respond, it only logs a warning, and the later steps do this work.
func findOperators(ctx context.Context, s *step.Session, loaded map[int]keys.Validator) error {
	// OperatorEntry is the name of the operator key's entry in a Secret. It is empty if the chain needs no such key.
	if adapters.OperatorEntry(s.Network.Spec) == "" {
		return nil
	}
	errorsByOrdinal := map[int]error{}
	for _, ordinal := range slices.Sorted(maps.Keys(loaded)) {
		validatorKeys, entry := loaded[ordinal], network.RosterEntryOf(s.Network, ordinal)
		// The chain need not be queried if the operator address is recorded and the validator sends no transaction. The
		// recorded state may be outdated, because the chain can jail a validator at any time. So ask sendsTransaction
		// twice: for the recorded state, and for the state Jailed.
		addressRecorded := validatorKeys.OperatorAddress != "" && entry != nil && entry.State != "Unknown"
		needsNoQuery := addressRecorded && !sendsTransaction(s, ordinal, chain.Status(entry.State)) && !sendsTransaction(s, ordinal, chain.Jailed)
		// Also skip a validator whose Secret could not be read, so that its identity came from status.roster. Suppose
		// that a Kubernetes cluster is lost, and the validator's operator key with it. If this step demanded the key,
		// the user could not even stake a replacement. Only the later unstake step needs the key.
		if len(validatorKeys.Operator) > 0 || needsNoQuery || validatorKeys.Source == census.KeySourceRoster {
			continue
		}
		onChain, err := queryStakingRecord(ctx, s, validatorKeys)
		switch {
		case fault.HasCode(err, fault.Transient), fault.HasCode(err, fault.TimedOut):
			s.Log.Warn("failed to find the operator addresses on the chain", "error", err)
			return fault.JoinByOrdinal(errorsByOrdinal)
		case err != nil && (validatorKeys.OperatorAddress != "" || !fault.HasCode(err, fault.Config)):
			return fmt.Errorf("%s: %w", s.Layout.DisplayName(ordinal), err)
		case validatorKeys.OperatorAddress == "":
			validatorKeys.OperatorAddress = onChain.Operator
		}
		// At this point, an error means that the chain adapter cannot search by consensus key. The address must then be
		// derived from the operator key, so that key is loaded too.
		if err != nil || sendsTransaction(s, ordinal, onChain.Status) {
			if validatorKeys, err = staking.SigningKeys(ctx, s, validatorKeys); err != nil {
				errorsByOrdinal[ordinal] = err
			}
		}
		loaded[ordinal] = validatorKeys
	}
	return fault.JoinByOrdinal(errorsByOrdinal)
}

// queryStakingRecord returns the chain's staking record of the validator with the given keys.
func queryStakingRecord(ctx context.Context, s *step.Session, validatorKeys keys.Validator) (chain.StakingRecord, error) {
	id, err := s.Adapter.Identity(validatorKeys)
	if err != nil {
		return chain.StakingRecord{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, chainQueryTimeout)
	defer cancel()
	return s.Adapter.Record(ctx, id)
}

// sendsTransaction reports whether this run needs a transaction of a validator with the given status.
func sendsTransaction(s *step.Session, ordinal int, status chain.Status) bool {
	namedByUser := slices.Contains(s.Common.Names, s.Layout.Name(ordinal))
	needsUnjail := status == chain.Jailed && s.Network.Spec.Safety.Unjail
	needsStake := status == chain.Unstaked || status == chain.Unstaking
	joins := s.DesiredValidators.Has(ordinal) && (needsStake || needsUnjail)
	leaves := !s.DesiredValidators.Has(ordinal) && status.IsEligible()
	switch op := operation.Get(s.Common.Operation); {
	case op.Stakes || op.Unstakes:
		// Only the plan decides whether the run undoes a manual change, and it then checks the key.
		isManual := census.IsChangedManually(s.Network, s.Layout, ordinal, chain.StakingRecord{Status: status})
		return (op.Stakes && joins || op.Unstakes && leaves) && !isManual
	case op.RegistersKey:
		return namedByUser && status.IsEligible()
	// An operation that restarts the pod and then unjails, such as a resync, is useful even without the unjail. It must
	// not be refused for a missing operator key, so it does not count here.
	case op.Unjails && !op.Restarts:
		return namedByUser && status == chain.Jailed
	}
	return false
}
