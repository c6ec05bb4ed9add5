package genesis

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Validator is one that the network has, now or later.
type Validator struct {
	Node
	Keys keys.Validator
}

// Describe tells who a validator is by its keys. Its errors never quote one.
func Describe(chain *cosmos.Adapter, name string, k keys.Validator, nodeKey []byte) (Validator, error) {
	nodeID, err := NodeID(nodeKey)
	if err != nil {
		return Validator{}, fault.New(fault.Config, "%s, entry %s: %w", k.Source, NodeEntry, err)
	}
	id, err := chain.Identity(k)
	if err != nil {
		return Validator{}, err
	}
	return Validator{Keys: k, Node: Node{
		Name: name, Ordinal: k.Ordinal, NodeID: nodeID, ConsensusAddress: id.Address, Operator: id.Operator, Account: id.Account,
	}}, nil
}

// Network is what the genesis of a new network is made of.
type Network struct {
	// Chain signs for it.
	Chain *cosmos.Adapter
	// Denom is staked.
	Denom string
	// Validators all get Funds, and the first Staked of them stake Stake.
	Validators []Validator
	Staked     int
	Stake      string // with its denomination
	Funds      []Coin
	// Fundings are further accounts, for the chain's users.
	Fundings []Funding
	// Fee of each genesis transaction; empty on most chains.
	Fee string
	// KeyType is that of cosmos.GenesisStake.
	KeyType string
	// VotingPeriod replaces the chain's default, unless it is 0.
	VotingPeriod time.Duration
	// Settings go over the application's state. The text {account} in them becomes the first
	// validator's account.
	Settings map[string]any
}

// Make returns the genesis.json of a network, and the modules in its settings that the chain
// doesn't have. defaults is the one that the chain's program has written for it.
func Make(defaults []byte, n Network) (text []byte, without []string, err error) {
	g, err := Read(defaults)
	if err != nil {
		return nil, nil, err
	}
	if is, want := g.ChainID(), n.Chain.ChainID(); is != want {
		return nil, nil, fault.New(fault.Config, "the chain binary generated a genesis for %q, expected %q", is, want)
	}
	if err := g.Denominate(n.Denom); err != nil {
		return nil, nil, err
	}
	g.SetVotingPeriod(n.VotingPeriod)
	for i, v := range n.Validators {
		if i == 0 {
			settings, _ := replace(n.Settings, "{account}", v.Account).(map[string]any)
			if without, err = g.Merge(settings); err != nil {
				return nil, nil, err
			}
		}
		if err := g.Fund(v.Account, n.Funds); err != nil {
			return nil, nil, err
		}
		if i >= n.Staked {
			continue
		}
		tx, err := n.Chain.GenesisTx(v.Keys, cosmos.GenesisStake{Moniker: v.Name, Amount: n.Stake, Fee: n.Fee, MinCommission: g.MinCommission(), KeyType: n.KeyType})
		if err != nil {
			return nil, nil, fmt.Errorf("stake %s in the genesis: %w", v.Name, err)
		}
		if err := g.Stake(tx); err != nil {
			return nil, nil, err
		}
	}
	for _, f := range n.Fundings {
		if err := g.Fund(f.Address, f.Coins); err != nil {
			return nil, nil, err
		}
	}
	text, err = g.Encode()
	return text, without, err
}
