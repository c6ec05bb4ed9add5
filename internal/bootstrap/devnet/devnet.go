// Package devnet generates the manifest for a new network, or for nodes that join an existing
// chain. The manifest is one file that users read, edit and keep, and includes everything from the
// namespace to Rollcall itself.
//
// The same options always produce the same file. The file contains no keys and no replica count.
// Invalid options produce no file. The package does not contact a cluster.
package devnet

import (
	_ "embed" // the network's part
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"strings"
	"time"

	yamlnode "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Options of a new network.
type Options struct {
	Profile profile.Profile
	// Image has the chain's own program.
	Image string
	// Name of network and namespace; the chain's when empty.
	Name string
	// ChainID is a new one, made of the chain's name when empty; or that of the chain to join.
	ChainID string
	// Join is how to come to a chain that exists; nil for a new one.
	Join *Join
	// Operators describes the validators on the chain that is joined.
	Operators Operators
	// Validators that the network begins with, and Accounts that there can ever be.
	Validators, Accounts int
	BlockTime            time.Duration
	// Fund lists accounts that a new chain's genesis funds, as ADDRESS=COINS.
	Fund []string
	// Each gives each validator a StatefulSet of its own.
	Each bool
	// WithoutReconcile omits the watcher and the reconcile CronJob.
	WithoutReconcile bool
	// RollcallImage has the steps, NodeImage rollcall-node; empty where the chain's image has it.
	RollcallImage, NodeImage string
}

const (
	maxAccounts = 200
	maxFunded   = 500 // Linux limits an environment variable to 128 KiB
	maxChainID  = 50  // CometBFT's
	// pair is the most validators that equal newcomers can't join, by the rule for new power.
	pair = 2
	// sturdy is the fewest validators that go on with one missing.
	sturdy = 4
	// A vote is short, but leaves time to retry a run that was interrupted after its proposal.
	minVotingPeriod = 30 * time.Second
	votingBlocks    = 20
)

var (
	label   = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	noLabel = regexp.MustCompile(`[^a-z0-9]+`)
	idForm  = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)
	image   = regexp.MustCompile(`^[a-zA-Z0-9][-a-zA-Z0-9._/:@]*$`)
)

// Complete fills what is left out, and refuses what can't work.
func (o *Options) Complete() error {
	p := o.Profile
	if o.Name == "" {
		o.Name = p.Name
	}
	if o.ChainID == "" {
		o.ChainID = p.DevnetChainID
	}
	if o.ChainID == "" {
		o.ChainID = p.Name + "-devnet-1"
	}
	switch {
	case !label.MatchString(o.Name):
		return badName(o.Name)
	case !label.MatchString(p.Name): // of a profile of one's own; it is in labels
		return badName(p.Name)
	case o.Join == nil && (profile.LiveID(o.ChainID) != "" || o.ChainID == p.ChainID):
		return fault.New(fault.Config, "chain ID %s belongs to a live network; a devnet needs its own ID", o.ChainID).
			Hint("omit --chain-id, or use --chain-id %s-devnet-1", p.Name)
	case !idForm.MatchString(o.ChainID) || len(o.ChainID) > maxChainID:
		return fault.New(fault.Config, "invalid chain ID %q: must consist of letters, digits, "+
			"\"-\", \"_\" and \".\", with at most %d characters", o.ChainID, maxChainID).
			Hint("use --chain-id %s-devnet-1", p.Name)
	case o.Accounts < 1 || o.Accounts > maxAccounts:
		return fault.New(fault.Config, "invalid number of accounts %d: must be from 1 to %d", o.Accounts, maxAccounts)
	case o.Validators < 1 || o.Validators > o.Accounts:
		return fault.New(fault.Config, "invalid number of validators %d: must be from 1 to %d, the number of accounts", o.Validators, o.Accounts).
			Hint("use --accounts to raise the limit")
	case o.Join == nil && (o.BlockTime < 100*time.Millisecond || o.BlockTime > time.Hour):
		return fault.New(fault.Config, "invalid block time %s: must be from 100ms to 1h", o.BlockTime)
	case o.Image == "":
		return noImage(p)
	}
	for _, i := range []struct{ flag, is string }{{"--image", o.Image}, {"--rollcall-image", o.RollcallImage}, {"--node-image", o.NodeImage}} {
		if !image.MatchString(i.is) {
			return fault.New(fault.Config, "%s %q is not a valid image name", i.flag, i.is).Hint("use the form registry.example.com/chain:v1")
		}
	}
	if o.Join == nil && o.Validators == 1 {
		// It makes a block as soon as it has signed it, before a second one could. So no newcomer
		// could ever be proven to sign.
		o.Accounts = 1
	}
	if err := o.Operators.check(o.Validators, o.Accounts); err != nil {
		return err
	}
	adapter, err := cosmos.New(p.Options, o.ChainID, []chain.Endpoint{"http://validator-0"}) // says what is wrong with a profile of one's own
	if err != nil {
		return err
	}
	return o.normalizeFund(adapter.AccountPrefix())
}

// normalizeFund validates Fund, and removes the spaces from its entries.
func (o *Options) normalizeFund(prefix string) error {
	if len(o.Fund) > maxFunded {
		return fault.New(fault.Config, "--fund lists %d accounts, but the limit is %d", len(o.Fund), maxFunded).
			Hint("fund one account, and send tokens from it to the others")
	}
	fundings, err := genesis.ParseFundings(o.Fund, prefix)
	if err != nil {
		return fault.New(fault.Config, "invalid --fund").Wrap(err)
	}
	o.Fund = nil
	for _, f := range fundings {
		o.Fund = append(o.Fund, f.String())
	}
	return nil
}

func badName(name string) error {
	err := fault.New(fault.Config, "invalid name %q: must consist of lowercase letters, digits and \"-\", with at most 63 characters", name)
	try := strings.Trim(noLabel.ReplaceAllString(strings.ToLower(name), "-"), "-")
	if try = strings.TrimRight(try[:min(len(try), 63)], "-"); try != "" {
		return err.Hint("try %s", try)
	}
	return err
}

func noImage(p profile.Profile) error {
	err := fault.New(fault.Config, "--image is required: specify an image that contains %s", p.Binary)
	if p.Image != "" {
		return err.Hint("the chain publishes %s, with a tag for each version", p.Image)
	}
	return err
}

// Advice is what the person should know of a network that can be had.
func (o *Options) Advice() (all []string) {
	if o.Join != nil {
		return append(o.credentialAdvice(), o.Join.snapshotAdvice()...)
	}
	if o.Validators < sturdy {
		are := "validators: the chain halts if one validator is down"
		if o.Validators == 1 {
			are = "validator: the chain halts if the validator is down, and no validator can be added later, " +
				"because a single validator commits blocks without waiting for other signatures"
		}
		all = append(all, fmt.Sprintf("%d %s; tolerating a failure requires at least %d validators.", o.Validators, are, sturdy))
	}
	if p := o.Profile; p.Devnet == "open" {
		all = append(all, fmt.Sprintf("%s: the devnet may not start, because the chain's own scripts configure more than this profile does; %s.",
			p.Name, strings.Join(p.Notes, "; ")))
	}
	return all
}

//go:embed network.yaml
var networkPart []byte

// Network returns the network's part of the file.
func (o *Options) Network() ([]byte, error) {
	all, err := o.network()
	if err != nil {
		return nil, err
	}
	return encode(all)
}

func (o *Options) network() ([]*yamlnode.Node, error) {
	all, err := documents(networkPart)
	if err != nil {
		return nil, err
	}
	values, err := o.values()
	if err != nil {
		return nil, err
	}
	t := template{is: []string{newChain, sharedSet}, values: values, count: o.Accounts}
	if o.Join != nil {
		t.is[0] = existingChain
	}
	if o.Each {
		t.is[1] = ownSets
		all = o.repeatWorkload(all)
	}
	if o.NodeImage != "" {
		t.is = append(t.is, install)
	}
	if len(o.Fund) > 0 {
		t.is = append(t.is, funded)
	}
	all = t.documents(all)
	workloads := 0
	for _, d := range all {
		switch kind(d) {
		case "StatefulSet":
			maps.Copy(t.values, o.workload(workloads))
			workloads++
			if err := o.Join.addCredentials(d); err != nil {
				return nil, err
			}
		case "Job":
			if t.values["digest"], err = t.digest(d); err != nil {
				return nil, err
			}
		}
		if err := t.fill(d); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// roundTimeouts are CometBFT's defaults. A binary's own defaults suit the block time of its live network:
// with those, a devnet may wait a minute for each proposer that is down.
const roundTimeouts = `consensus.timeout_propose = "3s"
consensus.timeout_prevote = "1s"
consensus.timeout_precommit = "1s"
`

func (o *Options) values() (map[string]any, error) {
	p := o.Profile
	unit, ok := new(big.Int).SetString(p.Options["powerReduction"], 10)
	if !ok {
		return nil, fault.New(fault.Config, "profile %s: powerReduction %q is not a number", p.Name, p.Options["powerReduction"])
	}
	denom := p.Options["denom"]
	power := func(units int64) string { return new(big.Int).Mul(unit, big.NewInt(units)).String() }
	const first, funds = 100, 100_000
	newcomer := int64(first)
	if o.Validators <= pair {
		newcomer = 40 // equal ones could never join
	}
	faults := 1
	if o.Validators < sturdy {
		faults = 0
	}
	var all []string
	for _, d := range append([]string{denom}, p.Fund...) {
		all = append(all, power(funds)+d)
	}
	settings, err := o.genesisYAML()
	if err != nil {
		return nil, err
	}
	values := map[string]any{
		"name": o.Name, "chain": p.Name, "chainID": o.ChainID, "options": p.Options,
		"validators": o.Validators, "accounts": o.Accounts, "minValidators": min(o.Validators, sturdy), "faultBudget": faults,
		"stake": power(newcomer) + denom, "genesisStake": power(first) + denom, "funds": strings.Join(all, ","), "genesisFee": p.GenesisFee,
		"image": o.Image, "rollcallImage": o.RollcallImage, "nodeImage": o.NodeImage,
		"run": o.run(), "init": append([]string{o.starter(), "init", "--chain-id=" + o.ChainID, "--", p.Binary}, p.Init...),
		"fundedAccounts": strings.Join(o.Fund, " "),
		"validate":       []string{o.starter(), "validate", "--", p.Binary},
		"configTOML":     fmt.Sprintf("consensus.timeout_commit = %q\n", o.BlockTime) + roundTimeouts,
		"appTOML":        gasPriceSetting("0"+denom) + "api.enable = true\napi.address = \"tcp://0.0.0.0:1317\"\ngrpc.address = \"0.0.0.0:9090\"\n",
		"genesisYAML":    settings, "storage": "2Gi", "votingPeriod": seconds(max(minVotingPeriod, votingBlocks*o.BlockTime)),
	}
	if o.Join != nil {
		maps.Copy(values, o.Join.values(p))
	}
	maps.Copy(values, o.workloads())
	maps.Copy(values, o.operatorValues())
	return values, nil
}

// starter is where a container of the chain's image has rollcall-node.
func (o *Options) starter() string {
	if o.NodeImage == "" {
		return "/usr/bin/rollcall-node"
	}
	return "/rollcall/rollcall-node"
}

// run is the command of a node.
func (o *Options) run() []string {
	p := o.Profile
	run := []string{o.starter(), "run"}
	if words := strings.Join(p.Init, " "); words != "init" {
		run = append(run, "--init="+words)
	}
	run = append(run, o.Join.flags(o.ChainID)...)
	run = append(run, "--", p.Binary, "start")
	for _, arg := range p.Start {
		if o.Join == nil || !strings.Contains(arg, "{blockTime}") { // an existing chain has its own block time
			run = append(run, strings.ReplaceAll(arg, "{blockTime}", o.BlockTime.String()))
		}
	}
	return run
}

// genesisYAML is what a devnet wants otherwise in the application's state: a stake that is
// free soon, a jail that opens soon, and what the chain needs.
func (o *Options) genesisYAML() (string, error) {
	const blocks = 20 // a withdrawal has to take longer than some blocks
	all := map[string]any{
		"staking":  map[string]any{"params": map[string]any{"unbonding_time": seconds(max(time.Minute, blocks*o.BlockTime))}},
		"slashing": map[string]any{"params": map[string]any{"downtime_jail_duration": "60s"}},
	}
	overlay(all, o.Profile.Genesis)
	text, err := yaml.Marshal(all)
	if err != nil {
		return "", fmt.Errorf("write genesis settings: %w", err)
	}
	return string(text), nil
}

// overlay lays values over others, object by object.
func overlay(into, from map[string]any) {
	for k, v := range from {
		old, isObject := into[k].(map[string]any)
		own, ownIsObject := v.(map[string]any)
		if isObject && ownIsObject {
			overlay(old, own)
			continue
		}
		into[k] = v
	}
}

// seconds is a time as a genesis has it.
func seconds(d time.Duration) string { return fmt.Sprintf("%ds", int64(d.Seconds())) }
