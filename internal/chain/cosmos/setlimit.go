package cosmos

import (
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// The consensus set can be smaller than the set of bonded validators, as on the Cosmos Hub. This file finds the real
// size limit, and the validators that compete for the set.

const pathProviderParams = "/interchain_security.ccv.provider.v1.Query/QueryParams"

var (
	_ chain.ExclusionReporter = (*Adapter)(nil)
	_ chain.CandidateLister   = (*Adapter)(nil)
)

func (v validator) isBonded() bool { return v.status == bondBonded && !v.jailed }

// Excluded implements chain.ExclusionReporter. It looks for the validator in the next block's consensus set. That set
// results from the state of x/staking comet.ChangeDelay blocks earlier, so the validator must have been bonded then.
func (a *Adapter) Excluded(ctx context.Context, id chain.Identity) (excluded bool, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		node, err := a.Status(ctx, endpoint)
		if err != nil || node.Height < comet.ChangeDelay {
			return err
		}
		set, err := a.Client.Set(ctx, endpoint, node.Height+1)
		if _, inSet := set.Find(id.Address); err != nil || inSet {
			return err
		}
		record, _, err := queryAs(ctx, a, endpoint, pathValidator, validatorRequest(id.Operator), set.Height-comet.ChangeDelay, parseValidatorResponse)
		excluded = err == nil && record.isBonded() && keys.Address(record.pubKey) == id.Address
		return ignoreNotFound(err)
	})
	return excluded, err
}

// Candidates implements chain.CandidateLister. x/staking ranks every validator that has power and is not jailed.
func (a *Adapter) Candidates(ctx context.Context) (candidates []chain.SetMember, err error) {
	if a.stakeless {
		return nil, nil
	}
	var validators []validator
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		_, height, err := queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams)
		if err == nil {
			validators, err = a.queryValidators(ctx, endpoint, height)
		}
		return err
	})
	for _, record := range validators {
		switch power := a.tokensToPower(record.tokens); {
		case record.jailed || power == 0:
		case len(record.pubKey) > 0:
			candidates = append(candidates, chain.SetMember{Address: keys.Address(record.pubKey), PubKey: record.pubKey, Power: power})
		case !record.isBonded(): // the key is not ed25519, so the candidate is listed without an address
			candidates = append(candidates, chain.SetMember{Power: power})
		}
	}
	return candidates, err
}

// setLimit is the size of a full consensus set.
type setLimit struct {
	size int
	name string // name of the parameter that sets the limit, for messages
}

// activeSetLimit returns the maximum size of the consensus set. Normally that is max_validators. The Interchain
// Security provider module may set a lower limit. If the set omits bonded validators for another reason, its current
// size is the limit. records are the validators at state.height.
func (a *Adapter) activeSetLimit(ctx context.Context, endpoint chain.Endpoint, state validatorState, records []validator) (setLimit, error) {
	limit := setLimit{state.params.maxValidators, "max_validators"}
	providerLimit, _, err := queryAs(ctx, a, endpoint, pathProviderParams, nil, state.height, parseProviderLimit)
	if err != nil && !isUnknownPath(err) {
		return limit, err
	}
	if providerLimit > 0 && providerLimit < limit.size {
		return setLimit{providerLimit, "max_provider_consensus_validators"}, nil
	}
	set, err := a.Client.Set(ctx, endpoint, state.height+1)
	if err != nil || countBonded(records) <= len(set.Members) || state.height < comet.ChangeDelay {
		return limit, err
	}
	// The bonded validators outnumber the set's members. That does not prove a limit yet, because a newly bonded
	// validator enters the set only after comet.ChangeDelay blocks. Count again in the state from which the set results.
	earlierRecords, err := a.queryValidators(ctx, endpoint, set.Height-comet.ChangeDelay)
	if size := len(set.Members); size > 0 && countBonded(earlierRecords) > size {
		limit = setLimit{size, "consensus set size"}
	}
	return limit, err
}

func countBonded(records []validator) (count int) {
	for _, record := range records {
		if record.isBonded() {
			count++
		}
	}
	return count
}

// parseProviderLimit reads max_provider_consensus_validators. It returns 0 if the provider module is too old to have
// that parameter.
func parseProviderLimit(raw []byte) (limit int, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return 0, err
	}
	err = forEachField(inner, func(f field) error {
		if f.matches(fieldProviderMaxValidators, protowire.VarintType) {
			limit = int(min(f.varint, 1<<30))
		}
		return nil
	})
	return limit, err
}
