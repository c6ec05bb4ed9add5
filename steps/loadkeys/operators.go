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
func findOperators(ctx context.Context, s *step.Session, ks map[int]keys.Validator) error {
	if adapters.OperatorEntry(s.Network.Spec) == "" {
		return nil
	}
	failed := map[int]error{}
	for _, o := range slices.Sorted(maps.Keys(ks)) {
		k, e := ks[o], network.Entry(s.Network, o)
		// The roster may not show a recent jailing yet.
		known := k.OperatorAddress != "" && e != nil && e.State != "Unknown" && !sends(s, o, chain.Status(e.State)) && !sends(s, o, chain.Jailed)
		// A replacement joins even if the operator key was lost with a cluster. Only unstake needs that key.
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
		if err != nil || sends(s, o, r.Status) {
			if k, err = staking.Signer(ctx, s, k); err != nil {
				failed[o] = err
			}
		}
		ks[o] = k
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

// sends reports whether this run needs a transaction of a validator with the given status.
func sends(s *step.Session, ordinal int, status chain.Status) bool {
	named := slices.Contains(s.Common.Names, s.Order.Name(ordinal))
	joins := s.Wanted.Has(ordinal) && (status == chain.Unstaked || status == chain.Unstaking || status == chain.Jailed && s.Network.Spec.Safety.Unjail)
	leaves := !s.Wanted.Has(ordinal) && status.Eligible()
	switch op := operation.Of(s.Common.Operation); {
	case op.Stakes || op.Unstakes:
		return op.Stakes && joins || op.Unstakes && leaves
	case op.RegistersKey:
		return named && status.Eligible()
	case op.Unjails && !op.Restarts: // a restart is of use even without the transaction
		return named && status == chain.Jailed
	}
	return false
}
