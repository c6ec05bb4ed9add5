package main

import (
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
)

// fundedGenesis has the network's accounts and settings, and no stake.
func fundedGenesis(defaults []byte, of genesis.Network) ([]byte, error) {
	of.StakedCount = 0
	return genesis.Build(defaults, of)
}

// authorityGenesis is for the demo chain without x/staking. The first account is the authority.
func authorityGenesis(defaults []byte, of genesis.Network) ([]byte, error) {
	text, err := fundedGenesis(defaults, of)
	if err != nil {
		return nil, err
	}
	var g struct {
		State map[string]json.RawMessage `json:"app_state"`
	}
	if err := json.Unmarshal(text, &g); err != nil {
		return nil, fmt.Errorf("read genesis: %w", err)
	}
	return change(text, map[string]any{"consensus": consensusOf(of), "app_state": map[string]any{
		"auth": g.State["auth"], "bank": g.State["bank"], "upgrade": g.State["upgrade"], authority: map[string]string{"address": of.Validators[0].Account},
	}})
}

// unequalGenesis stakes each validator with its own voting power. unit has the zeros of the power reduction.
func unequalGenesis(defaults []byte, of genesis.Network, powers []string, unit string) ([]byte, error) {
	if len(powers) != of.StakedCount || len(powers) > len(of.Validators) {
		return nil, fmt.Errorf("-powers has %d values for %d validators and %d accounts", len(powers), of.StakedCount, len(of.Validators))
	}
	text, err := fundedGenesis(defaults, of)
	if err != nil {
		return nil, err
	}
	g, err := genesis.Parse(text)
	if err != nil {
		return nil, err
	}
	for i, v := range of.Validators[:of.StakedCount] {
		tx, err := of.Chain.GenesisTx(v.Keys, cosmos.GenesisStake{Moniker: v.Name, Amount: powers[i] + unit + of.Denom, Fee: of.Fee, MinCommission: g.MinCommission(), KeyType: of.KeyType})
		if err == nil {
			err = g.AddGenTx(tx)
		}
		if err != nil {
			return nil, fmt.Errorf("stake %s: %w", v.Name, err)
		}
	}
	return g.Encode()
}
