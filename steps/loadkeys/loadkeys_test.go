package loadkeys

import (
	"context"
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// registry is a chain that knows one record.
type registry struct {
	chain.Adapter
	record chain.StakingRecord
	err    error
}

// Identity names keys by themselves.
func (registry) Identity(k keys.Validator) (chain.Identity, error) {
	return chain.Identity{Operator: string(k.Operator), Address: string(k.Consensus)}, nil
}

func (r registry) Record(context.Context, chain.Identity) (chain.StakingRecord, error) {
	return r.record, r.err
}

func TestNoTwoValidatorsShareAKey(t *testing.T) {
	t.Parallel()
	of := func(consensus, operator string) keys.Validator {
		return keys.Validator{Consensus: ed25519.PublicKey(consensus), Operator: keys.Secret(operator)}
	}
	_, err := deriveIdentities(registry{}, roster.Layout{}, map[int]keys.Validator{0: of("A", "a"), 1: of("B", "b")})
	require.NoError(t, err)
	for name, second := range map[string]keys.Validator{"the same consensus key": of("A", "b"), "the same operator key": of("B", "a")} {
		_, err := deriveIdentities(registry{}, roster.Layout{}, map[int]keys.Validator{2: of("A", "a"), 5: second})
		require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
		require.ErrorContains(t, err, "validator-2 and validator-5 have "+name)
	}
}

func TestAnotherConsensusKeyThanInTheRoster(t *testing.T) {
	t.Parallel()
	staked := func(address string) chain.StakingRecord {
		return chain.StakingRecord{Status: chain.Bonded, Address: address, Foreign: address != "OLD", Height: 1000}
	}
	for name, c := range map[string]struct {
		chain    registry
		operator string // of the Secret; val by default
		rotated  bool
		refusal  string
	}{
		"the chain has rotated it":              {chain: registry{record: staked("NEW")}, rotated: true},
		"the old one is staked":                 {chain: registry{record: staked("OLD")}, refusal: "NEW instead of OLD; restore the staked key"},
		"a third one is":                        {chain: registry{record: staked("X")}, refusal: "NEW instead of X; restore the staked key"},
		"the chain doesn't tell which":          {chain: registry{record: staked("")}, refusal: "restore the staked key"},
		"another operator's record":             {chain: registry{record: staked("NEW")}, operator: "other", refusal: "restore the staked key"},
		"nothing is staked any more":            {chain: registry{record: chain.StakingRecord{Status: chain.Unstaked, Height: 1000}}},
		"the old one can never be used again":   {chain: registry{record: chain.StakingRecord{Status: chain.Tombstoned, Height: 1000}}},
		"the node is behind":                    {chain: registry{record: chain.StakingRecord{Status: chain.Bonded, Address: "OLD", Height: 40}}, refusal: "restore the staked key"},
		"nobody answers":                        {chain: registry{err: errors.New("no answer")}, refusal: "no answer; restore the staked key"},
		"the chain began anew, with other keys": {chain: registry{record: chain.StakingRecord{Status: chain.Unstaked, Height: 40}}, refusal: "restarted with the same chain ID"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Status.Height = 1000
			if c.operator == "" {
				c.operator = "val"
			}
			e := &v1alpha1.RosterEntry{Operator: "val", Address: "OLD", State: v1alpha1.BondState(chain.Bonded)}
			got, err := isRotated(t.Context(), &step.Session{Collector: census.Collector{Adapter: c.chain, Network: n}}, 4, e, chain.Identity{Operator: c.operator, Address: "NEW"})
			require.Equal(t, c.rotated, got)
			if c.refusal == "" {
				require.NoError(t, err)
				return
			}
			require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
			require.ErrorContains(t, err, c.refusal)
		})
	}
}
