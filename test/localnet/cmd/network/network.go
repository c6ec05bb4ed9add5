package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/wrapper/node"
)

const (
	// Each account owns 10000 of power, and each genesis validator bonds 100 of that.
	balance, power = "10000", "100"
	// kvstore is CometBFT's own application, which the demo chain's program has, too.
	kvstore = "kvstore"
	// authority is the demo chain's variant whose application sets the validators.
	authority = "authority"
)

type options struct {
	hosts                                                            []string
	directory, quorum                                                string
	app, program, prefix, denom, fee, chainID, seed, keyType, powers string
	options                                                          map[string]string
	validators, accounts, maxValidators, signedBlocksWindow          int
	unbondingTime                                                    time.Duration
}

// network is what was made: the public side, the genesis, and for each validator the entries
// of its Secret.
type network struct {
	summary *genesis.Summary
	genesis []byte
	keys    []map[string][]byte
}

// make makes a network as the step make-genesis does.
func (o options) make(ctx context.Context) (*network, error) {
	options := map[string]string{"bech32Prefix": o.prefix, "denom": o.denom, "powerReduction": "1000000"}
	maps.Copy(options, o.options)
	unit := strings.TrimPrefix(options["powerReduction"], "1") // its zeros
	adapter, err := cosmos.New(options, o.chainID, []chain.Endpoint{"http://validator-0"})
	if err != nil {
		return nil, err
	}
	defaults, err := o.defaults(ctx)
	if err != nil {
		return nil, err
	}
	entropy := rand.Reader
	if o.seed != "" {
		entropy = mathrand.NewChaCha8(sha256.Sum256([]byte(o.seed)))
	}
	made := &network{}
	of := genesis.Network{
		Chain: adapter, Denom: o.denom, StakedCount: o.validators, Stake: power + unit + o.denom, ValidatorBalance: []genesis.Coin{{Denom: o.denom, Amount: balance + unit}}, KeyType: o.keyType, Fee: o.fee, Settings: o.state(defaults),
	}
	for i := range o.accounts {
		content, err := genesis.NewKeys(entropy)
		if err != nil {
			return nil, err
		}
		name := fmt.Sprintf("validator-%d", i)
		k, err := keys.Load(content, name, i, keys.Entries{Consensus: genesis.ConsensusEntry, Operator: genesis.OperatorEntry})
		if err != nil {
			return nil, err
		}
		v, err := genesis.NewValidator(adapter, name, k, content[genesis.NodeEntry])
		if err != nil {
			return nil, err
		}
		made.keys, of.Validators = append(made.keys, content), append(of.Validators, v)
	}
	made.summary = of.Summary()
	switch {
	case o.app == kvstore:
		made.genesis, err = kvstoreGenesis(defaults, of)
	case o.app == authority:
		made.genesis, err = authorityGenesis(defaults, of)
	case o.powers != "":
		made.genesis, err = unequalGenesis(defaults, of, strings.Split(o.powers, ","), unit)
	default:
		made.genesis, err = genesis.Build(defaults, of)
	}
	return made, err
}

// defaults is the genesis that the chain's program writes for a new chain.
func (o options) defaults(ctx context.Context) ([]byte, error) {
	dir, err := os.MkdirTemp("", "genesis-")
	if err != nil {
		return nil, fmt.Errorf("make genesis: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := node.DefaultGenesis(ctx, node.Config{BinaryName: o.program, InitArgs: []string{"init"}, MemoryDir: dir, SettingsDir: dir}, o.chainID, dir); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "genesis.json"))
	if err != nil || o.seed == "" {
		return text, err
	}
	return change(text, map[string]any{"genesis_time": "2025-01-01T00:00:00Z"})
}

// state is what the network wants otherwise in the application's state.
func (o options) state(defaults []byte) map[string]any {
	params := func(values map[string]any) map[string]any { return map[string]any{"params": values} }
	all := map[string]any{
		"staking":  params(map[string]any{"unbonding_time": o.unbondingTime.String(), "max_validators": o.maxValidators}),
		"slashing": params(map[string]any{"signed_blocks_window": fmt.Sprint(o.signedBlocksWindow), "downtime_jail_duration": "60s"}),
	}
	if bytes.Contains(defaults, []byte(`"expedited_voting_period"`)) { // SDK 0.47 has none
		gov := map[string]any{"voting_period": "10s", "expedited_voting_period": "5s"}
		if o.quorum != "" {
			gov["quorum"] = o.quorum
		}
		all["gov"] = params(gov)
	}
	return all
}

// kvstoreGenesis is for an application that takes its validators from CometBFT, and knows no
// funds.
func kvstoreGenesis(defaults []byte, of genesis.Network) ([]byte, error) {
	return change(defaults, map[string]any{"app_name": kvstore, "app_state": map[string]any{}, "consensus": consensusOf(of)})
}

// consensusOf is the section of a genesis that lists the validators for CometBFT.
func consensusOf(of genesis.Network) map[string]any {
	var all []any
	for _, v := range of.Validators[:of.StakedCount] {
		all = append(all, map[string]any{
			"name": v.Name, "address": v.ConsensusAddress, "power": power,
			"pub_key": map[string]any{"type": "tendermint/PubKeyEd25519", "value": []byte(v.Keys.Consensus)},
		})
	}
	return map[string]any{"validators": all}
}

// change sets fields of a JSON object.
func change(text []byte, fields map[string]any) ([]byte, error) {
	all := map[string]any{}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&all); err != nil {
		return nil, fmt.Errorf("read genesis: %w", err)
	}
	maps.Copy(all, fields)
	return json.MarshalIndent(all, "", " ")
}
