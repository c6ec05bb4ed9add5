package genesis

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Validator is a validator of the genesis, or one that may be added later.
type Validator struct {
	Node
	Keys keys.Validator
}

// NewValidator derives a validator's node ID and addresses from its keys. Its errors never quote a key.
func NewValidator(chain *cosmos.Adapter, name string, validatorKeys keys.Validator, nodeKey []byte) (Validator, error) {
	nodeID, err := NodeID(nodeKey)
	if err != nil {
		return Validator{}, fault.New(fault.Config, "%s, entry %s: %w", validatorKeys.Source, NodeEntry, err)
	}
	id, err := chain.Identity(validatorKeys)
	if err != nil {
		return Validator{}, err
	}
	return Validator{Keys: validatorKeys, Node: Node{
		Name: name, Ordinal: validatorKeys.Ordinal, NodeID: nodeID, ConsensusAddress: id.Address, Operator: id.Operator, Account: id.Account,
	}}, nil
}

// Network holds the inputs for a new chain's genesis.
type Network struct {
	// Chain signs the genesis transactions.
	Chain *cosmos.Adapter
	// Denom is the bond denomination.
	Denom string
	// Validators lists all validators, including those that may be added later.
	Validators []Validator
	// StakedCount is the number of validators, at the start of Validators, that get a genesis transaction.
	StakedCount int
	// Stake is the self-delegation in each genesis transaction, with its denomination.
	Stake string
	// ValidatorBalance is the initial balance of every validator's account.
	ValidatorBalance []Coin
	// UserAccounts are further accounts, for the chain's users.
	UserAccounts []Funding
	// Fee is the fee of each genesis transaction. It is empty on most chains.
	Fee string
	// KeyType is the protobuf type URL of the operator keys, on a chain that uses Ethereum-style keys. Otherwise it is empty.
	KeyType string
	// VotingPeriod is the voting period of governance proposals. If it is 0, the chain's default applies.
	VotingPeriod time.Duration
	// Settings are the result of ParseSettings. The value "{account}" is replaced with the first validator's account address.
	Settings map[string]any
}

// Build creates a network's genesis.json from defaults, which is the genesis that the chain binary's `init` command has
// written.
func Build(defaults []byte, n Network) ([]byte, error) {
	g, err := Parse(defaults)
	if err != nil {
		return nil, err
	}
	if got, want := g.ChainID(), n.Chain.ChainID(); got != want {
		return nil, fault.New(fault.Config, "the chain binary generated a genesis for %q, expected %q", got, want)
	}
	if err := g.SetBondDenom(n.Denom); err != nil {
		return nil, err
	}
	g.SetVotingPeriod(n.VotingPeriod)
	for i, v := range n.Validators {
		if i == 0 { // the settings may refer to the first validator's account
			settings, _ := replaceStrings(n.Settings, "{account}", v.Account).(map[string]any)
			if err := g.Merge(settings); err != nil {
				return nil, err
			}
		}
		if err := g.AddAccount(v.Account, n.ValidatorBalance); err != nil {
			return nil, err
		}
		if i >= n.StakedCount {
			continue
		}
		tx, err := n.Chain.GenesisTx(v.Keys, cosmos.GenesisStake{
			Moniker:       v.Name,
			Amount:        n.Stake,
			Fee:           n.Fee,
			MinCommission: g.MinCommission(),
			KeyType:       n.KeyType,
		})
		if err != nil {
			return nil, fmt.Errorf("stake %s in the genesis: %w", v.Name, err)
		}
		if err := g.AddGenTx(tx); err != nil {
			return nil, err
		}
	}
	for _, f := range n.UserAccounts {
		if err := g.AddAccount(f.Address, f.Coins); err != nil {
			return nil, err
		}
	}
	return g.Encode()
}
