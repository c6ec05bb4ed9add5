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

// findOperators completes the keys of validators whose Secret has no operator key. It finds their
// operator addresses on the chain, and loads the key of each that sends a transaction in this run.
// If the chain does not respond, the later steps do both.
func findOperators(ctx context.Context, s *step.Session, loaded map[int]keys.Validator) error {
	if adapters.OperatorEntry(s.Network.Spec) == "" {
		return nil
	}
	failed := map[int]error{}
	for _, o := range slices.Sorted(maps.Keys(loaded)) {
		k, e := loaded[o], network.Entry(s.Network, o)
		// The status may not show a recent jailing yet, so a validator that would send a transaction if jailed is queried
		// too.
		recorded := k.OperatorAddress != "" && e != nil && e.State != "Unknown"
		known := recorded && !sendsTransaction(s, o, chain.Status(e.State)) && !sendsTransaction(s, o, chain.Jailed)
		// A key that is known only from the status is skipped. Its validator can then be replaced even if the operator key
		// was lost with a cluster; only the unstake step needs that key.
		if len(k.Operator) > 0 || known || k.Source == census.RosterSource {
			continue
		}
		r, err := record(ctx, s, k)
		switch {
		case fault.Is(err, fault.Transient), fault.Is(err, fault.TimedOut):
			s.Log.Warn("failed to find the operator addresses on the chain", "error", err)
			return fault.ByOrdinal(failed)
		case err != nil && (k.OperatorAddress != "" || !fault.Is(err, fault.Config)):
			return fmt.Errorf("%s: %w", s.Order.Title(o), err)
		case k.OperatorAddress == "":
			k.OperatorAddress = r.Operator
		}
		// An adapter that cannot search by consensus key derives the address from the operator key.
		if err != nil || sendsTransaction(s, o, r.Status) {
			if k, err = staking.Signer(ctx, s, k); err != nil {
				failed[o] = err
			}
		}
		loaded[o] = k
	}
	return fault.ByOrdinal(failed)
}

func record(ctx context.Context, s *step.Session, k keys.Validator) (chain.Record, error) {
	id, err := s.Adapter.Identity(k)
	if err != nil {
		return chain.Record{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return s.Adapter.Record(ctx, id)
}

// sendsTransaction reports whether this run needs a transaction of a validator with the given status.
func sendsTransaction(s *step.Session, ordinal int, status chain.Status) bool {
	named := slices.Contains(s.Common.Names, s.Order.Name(ordinal))
	needsUnjail := status == chain.Jailed && s.Network.Spec.Safety.Unjail
	needsStake := status == chain.Unstaked || status == chain.Unstaking
	joins := s.Wanted.Has(ordinal) && (needsStake || needsUnjail)
	leaves := !s.Wanted.Has(ordinal) && status.Eligible()
	switch op := operation.Of(s.Common.Operation); {
	case op.Stakes || op.Unstakes:
		return op.Stakes && joins || op.Unstakes && leaves
	case op.RegistersKey:
		return named && status.Eligible()
	case op.Unjails && !op.Restarts: // an operation that restarts is useful even if it cannot unjail
		return named && status == chain.Jailed
	}
	return false
}
