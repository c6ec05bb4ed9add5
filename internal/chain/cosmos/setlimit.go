package cosmos

import (
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const pathProvider = "/interchain_security.ccv.provider.v1.Query/QueryParams"

var (
	_ chain.Capped = (*Adapter)(nil)
	_ chain.Ranked = (*Adapter)(nil)
)

func (v validator) bonded() bool { return v.status == bondBonded && !v.jailed }

// Excluded implements chain.Capped. It compares the next block's set with the x/staking state that determined that set.
func (a *Adapter) Excluded(ctx context.Context, id chain.Identity) (excluded bool, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		node, err := a.Status(ctx, e)
		if err != nil || node.Height < comet.ChangeDelay {
			return err
		}
		set, err := a.Client.Set(ctx, e, node.Height+1)
		if _, member := set.Find(id.Address); err != nil || member {
			return err
		}
		v, _, err := queryAs(ctx, a, e, pathValidator, validatorRequest(id.Operator), set.Height-comet.ChangeDelay, parseValidatorResponse)
		excluded = err == nil && v.bonded() && keys.Address(v.pubKey) == id.Address
		return unlessNotFound(err)
	})
	return excluded, err
}

// Candidates implements chain.Ranked. x/staking ranks every validator that has power and is not jailed.
func (a *Adapter) Candidates(ctx context.Context) (candidates []chain.Member, err error) {
	if a.stakeless {
		return nil, nil
	}
	var all []validator
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		_, height, err := queryAs(ctx, a, e, pathParams, nil, 0, parseParams)
		if err == nil {
			all, err = a.validators(ctx, e, height)
		}
		return err
	})
	for _, v := range all {
		switch power := a.power(v.tokens); {
		case v.jailed || power == 0:
		case len(v.pubKey) > 0:
			candidates = append(candidates, chain.Member{Address: keys.Address(v.pubKey), PubKey: v.pubKey, Power: power})
		case !v.bonded():
			candidates = append(candidates, chain.Member{Power: power})
		}
	}
	return candidates, err
}

// setLimit is the size of a full consensus set.
type setLimit struct {
	size int
	name string // name of the parameter that sets the limit, for messages
}

// activeSetLimit returns the maximum size of the consensus set. That is max_validators, unless the Interchain
// Security provider module sets a lower limit, or the set omits bonded validators. records are the validators at state.height.
func (a *Adapter) activeSetLimit(ctx context.Context, e chain.Endpoint, state validatorState, records []validator) (setLimit, error) {
	limit := setLimit{state.params.maxValidators, "max_validators"}
	declared, _, err := queryAs(ctx, a, e, pathProvider, nil, state.height, parseProviderLimit)
	if err != nil && !isUnknownPath(err) {
		return limit, err
	}
	if declared > 0 && declared < limit.size {
		return setLimit{declared, "max_provider_consensus_validators"}, nil
	}
	set, err := a.Client.Set(ctx, e, state.height+1)
	if err != nil || countBonded(records) <= len(set.Members) || state.height < comet.ChangeDelay {
		return limit, err
	}
	// A validator that was bonded in the last block is not in the set yet, so count those of the earlier state.
	earlier, err := a.validators(ctx, e, set.Height-comet.ChangeDelay)
	if size := len(set.Members); size > 0 && countBonded(earlier) > size {
		limit = setLimit{size, "consensus set size"}
	}
	return limit, err
}

func countBonded(records []validator) (n int) {
	for _, v := range records {
		if v.bonded() {
			n++
		}
	}
	return n
}

// parseProviderLimit reads max_provider_consensus_validators; 0 for a version without it.
func parseProviderLimit(raw []byte) (limit int, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return 0, err
	}
	err = forEachField(inner, func(f field) error {
		if f.is(fieldProviderMaxValidators, protowire.VarintType) {
			limit = int(min(f.varint, 1<<30))
		}
		return nil
	})
	return limit, err
}
