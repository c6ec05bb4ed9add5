// Package devnet generates the manifest for a new network, or for nodes that join an existing
// chain. The manifest is one file that users read, edit and keep, and includes everything from the
// nodes to Rollcall itself.
//
// The same options always produce the same file. The file contains no keys and no replica count.
// Invalid options produce no file. The package does not contact a cluster.
package devnet

import (
	"cmp"
	_ "embed" // for network.yaml
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"strings"
	"time"

	"github.com/distribution/reference"

	yamlnode "go.yaml.in/yaml/v4"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/yamltext"
)

// Options describes the network to generate.
type Options struct {
	// Profile has the settings of the chain, such as its binary and its denomination.
	Profile profile.Profile
	// Image is the container image with the chain binary.
	Image string
	// Name is the name of the ValidatorNetwork and of its namespace. It defaults to the profile's name.
	Name string
	// SharesNamespace omits the Namespace from a devnet's manifest, because the namespace serves other purposes too.
	SharesNamespace bool
	// ChainID is the ID of the chain to create or to join. For a new chain, the default derives from the profile.
	ChainID string
	// Join specifies how to join an existing chain. It is nil for a new chain.
	Join *Join
	// ValidatorDetails has the operator addresses, monikers and commission of the validators. It applies to an existing
	// chain.
	ValidatorDetails ValidatorDetails
	// Validators is the initial number of validators.
	Validators int
	// Accounts is the number of validators that get keys and funds. A later scale-up cannot exceed this number.
	Accounts  int
	BlockTime time.Duration
	Claim     Claim
	// FundedAccounts lists accounts that a new chain's genesis funds, as ADDRESS=COINS.
	FundedAccounts []string
	// StatefulSetPerValidator gives each validator a StatefulSet of its own. Otherwise one StatefulSet runs all
	// validators.
	StatefulSetPerValidator bool
	// WithoutReconcile omits the Deployment and the CronJob that repair the network automatically.
	WithoutReconcile bool
	// RollcallImage is the image that runs Rollcall's operations. NodeImage is the image with rollcall-node, the
	// wrapper that starts the chain binary. NodeImage is empty if the chain's image includes that wrapper.
	RollcallImage, NodeImage string
	// PullSecrets are the names of the Secrets with which all pods pull their images.
	PullSecrets []string
}

const (
	maxAccounts       = 200 // the limit of Options.Accounts
	maxFundedAccounts = 500 // the list is passed in one environment variable, which Linux limits to 128 KiB
	maxChainIDLength  = 50  // CometBFT's limit
	// maxSmallSetSize is the largest validator set that cannot take a new validator with an equal stake. Rollcall
	// refuses to add a validator that would get such a large share of the voting power.
	maxSmallSetSize = 2
	// minFaultTolerantSize is the smallest validator set that keeps producing blocks while one validator is down.
	minFaultTolerantSize = 4
	// A devnet's governance voting period is the longer of minVotingPeriod and minVotingBlocks blocks. That is short, but if an
	// operation is interrupted after it has submitted a proposal, a retry still has time to vote.
	minVotingPeriod = 30 * time.Second
	minVotingBlocks = 20
)

var (
	dnsLabelPattern = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	notInDNSLabel   = regexp.MustCompile(`[^a-z0-9]+`)
	chainIDPattern  = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)
)

// Complete sets the defaults and validates the options.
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
	case !dnsLabelPattern.MatchString(o.Name):
		return invalidNameError(o.Name)
	case !dnsLabelPattern.MatchString(p.Name): // a custom profile's name, which becomes a label value
		return invalidNameError(p.Name)
	case o.Join == nil && (profile.ChainWithLiveID(o.ChainID) != "" || o.ChainID == p.ChainID):
		return fault.New(fault.Config, "chain ID %s belongs to a live network; a devnet needs its own ID", o.ChainID).
			WithAdvice("omit --chain-id, or use --chain-id %s-devnet-1", p.Name)
	case !chainIDPattern.MatchString(o.ChainID) || len(o.ChainID) > maxChainIDLength:
		return fault.New(fault.Config, "invalid chain ID %q: must consist of letters, digits, "+
			"\"-\", \"_\" and \".\", with at most %d characters", o.ChainID, maxChainIDLength).
			WithAdvice("use --chain-id %s-devnet-1", p.Name)
	case o.Accounts < 1 || o.Accounts > maxAccounts:
		return fault.New(fault.Config, "invalid number of accounts %d: must be from 1 to %d", o.Accounts, maxAccounts)
	case o.Validators < 1 || o.Validators > o.Accounts:
		return fault.New(fault.Config, "invalid number of validators %d: must be from 1 to %d, the number of accounts",
			o.Validators, o.Accounts).
			WithAdvice("use --accounts to raise the limit")
	case o.Join == nil && (o.BlockTime < 100*time.Millisecond || o.BlockTime > time.Hour):
		return fault.New(fault.Config, "invalid block time %s: must be from 100ms to 1h", o.BlockTime)
	case o.Image == "":
		return missingImageError(p)
	}
	images := []struct{ flag, name string }{{"--image", o.Image}, {"--rollcall-image", o.RollcallImage}, {"--node-image", o.NodeImage}}
	for _, image := range images {
		if _, err := reference.ParseNormalizedNamed(image.name); err != nil {
			return fault.New(fault.Config, "%s %q is not a valid image name", image.flag, image.name).
				WithAdvice("use the form registry.example.com/chain:v1")
		}
	}
	if o.Join == nil && o.Validators == 1 {
		// A chain that starts with one validator cannot grow, so it gets no further accounts. The first validator would have a quorum
		// alone, and would commit each block before the signature of a second validator arrived. Rollcall could therefore never verify
		// that the second validator signs.
		o.Accounts = 1
	}
	if err := o.ValidatorDetails.validate(o.Validators, o.Accounts); err != nil {
		return err
	}
	// Creating the adapter validates the chain options of a custom profile.
	adapter, err := cosmos.New(p.Options, o.ChainID, []chain.Endpoint{"http://validator-0"})
	if err != nil {
		return err
	}
	return cmp.Or(o.normalizeFundedAccounts(adapter.AccountPrefix()), o.checkPullSecrets())
}

// normalizeFundedAccounts validates FundedAccounts, and removes the spaces from its entries.
func (o *Options) normalizeFundedAccounts(prefix string) error {
	if len(o.FundedAccounts) > maxFundedAccounts {
		return fault.New(fault.Config, "--fund lists %d accounts, but the limit is %d", len(o.FundedAccounts), maxFundedAccounts).
			WithAdvice("fund one account, and send tokens from it to the others")
	}
	fundings, err := genesis.ParseFundings(o.FundedAccounts, prefix)
	if err != nil {
		return fault.New(fault.Config, "invalid --fund").Wrap(err)
	}
	o.FundedAccounts = nil
	for _, f := range fundings {
		o.FundedAccounts = append(o.FundedAccounts, f.String())
	}
	return nil
}

func invalidNameError(name string) error {
	err := fault.New(fault.Config, "invalid name %q: must consist of lowercase letters, digits and \"-\", with at most 63 characters", name)
	suggestion := strings.Trim(notInDNSLabel.ReplaceAllString(strings.ToLower(name), "-"), "-")
	suggestion = strings.TrimRight(suggestion[:min(len(suggestion), 63)], "-")
	if suggestion != "" {
		return err.WithAdvice("try %s", suggestion)
	}
	return err
}

func missingImageError(p profile.Profile) error {
	err := fault.New(fault.Config, "--image is required: specify an image that contains %s", p.Binary)
	if p.Image != "" {
		return err.WithAdvice("the chain publishes %s, with a tag for each version", p.Image)
	}
	return err
}

// Advice returns warnings and instructions for the user about valid options.
func (o *Options) Advice() (advice []string) {
	if o.Join != nil {
		return append(o.credentialAdvice(), o.Join.snapshotAdvice()...)
	}
	if o.Validators < minFaultTolerantSize {
		risk := "validators: the chain halts if one validator is down"
		if o.Validators == 1 {
			risk = "validator: the chain halts if the validator is down, and no validator can be added later, " +
				"because a single validator commits blocks without waiting for other signatures"
		}
		advice = append(advice, fmt.Sprintf("%d %s; tolerating a failure requires at least %d validators.", o.Validators, risk, minFaultTolerantSize))
	}
	if p := o.Profile; p.DevnetStatus == "open" { // the profile is known to lack settings that a devnet may need
		advice = append(advice, fmt.Sprintf("%s: the devnet may not start, because the chain's own scripts configure more than this profile does; %s.",
			p.Name, strings.Join(p.Notes, "; ")))
	}
	return append(advice, o.storageAdvice()...)
}

//go:embed network.yaml
var networkTemplate []byte

// NetworkManifest returns the part of the manifest that describes the network and its nodes. RollcallManifest returns the part
// that installs Rollcall.
func (o *Options) NetworkManifest() ([]byte, error) {
	docs, err := o.networkDocuments()
	if err != nil {
		return nil, err
	}
	return yamltext.EncodeDocuments(docs)
}

func (o *Options) networkDocuments() ([]*yamlnode.Node, error) {
	docs, err := parseDocuments(networkTemplate)
	if err != nil {
		return nil, err
	}
	values, err := o.templateValues()
	if err != nil {
		return nil, err
	}
	t := template{trueConditions: []string{tagNewChain, tagSharedStatefulSet}, values: values, repeatCount: o.Accounts}
	if o.Join != nil {
		t.trueConditions[0] = tagExistingChain
	}
	if o.StatefulSetPerValidator {
		t.trueConditions[1] = tagStatefulSetPerValidator
		docs = o.repeatStatefulSet(docs)
	}
	if o.NodeImage != "" {
		t.trueConditions = append(t.trueConditions, tagInstallsWrapper)
	}
	if len(o.FundedAccounts) > 0 {
		t.trueConditions = append(t.trueConditions, tagFundedAccounts)
	}
	if o.Join == nil && !o.SharesNamespace { // the keys of a joined node control real funds
		t.trueConditions = append(t.trueConditions, tagOwnsNamespace)
	}
	docs = t.filterDocuments(docs)
	statefulSetIndex := 0
	for _, doc := range docs {
		o.addPullSecrets(doc)
		switch kindOf(doc) {
		case "StatefulSet":
			maps.Copy(t.values, o.validatorWorkloadValues(statefulSetIndex))
			statefulSetIndex++
			if err := o.Join.addCredentials(doc); err != nil {
				return nil, err
			}
		case "Job":
			if t.values["digest"], err = t.jobDigest(doc); err != nil { // a Job is immutable, so its name includes a hash
				return nil, err
			}
		}
		if err := t.fill(doc); err != nil {
			return nil, err
		}
	}
	return docs, nil
}

// roundTimeoutSettings restores CometBFT's default timeouts. A chain binary can have longer defaults, which suit the block time of its
// public network. With those longer timeouts, a devnet could wait a minute for each proposer that is down.
const roundTimeoutSettings = `consensus.timeout_propose = "3s"
consensus.timeout_prevote = "1s"
consensus.timeout_precommit = "1s"
`

// gossipSettings shorten two waits of 100 ms that suit a public network. Between pods, they add a third of a second to each block.
const gossipSettings = `consensus.peer_gossip_sleep_duration = "10ms"
p2p.flush_throttle_timeout = "10ms"
`

// noSeedsSetting clears the public network's seeds, which some binaries write. A node exits if it can resolve none of its seeds.
const noSeedsSetting = "p2p.seeds = \"\"\n"

// publicAPISettings makes a devnet's REST and gRPC APIs reachable from other pods.
const publicAPISettings = "api.enable = true\napi.address = \"tcp://0.0.0.0:1317\"\ngrpc.address = \"0.0.0.0:9090\"\n"

// templateValues returns the values for the placeholders in network.yaml.
func (o *Options) templateValues() (map[string]any, error) {
	p := o.Profile
	powerReduction, ok := new(big.Int).SetString(p.Options["powerReduction"], 10)
	if !ok {
		return nil, fault.New(fault.Config, "profile %s: powerReduction %q is not a number", p.Name, p.Options["powerReduction"])
	}
	denom := p.Options["denom"]
	tokens := func(power int64) string { return new(big.Int).Mul(powerReduction, big.NewInt(power)).String() }
	// These amounts are in units of voting power: the stake of a genesis validator, and the balance of each account.
	const genesisPower, fundsPower = 100, 100_000
	addedValidatorPower := int64(genesisPower)
	if o.Validators <= maxSmallSetSize {
		addedValidatorPower = 40 // with genesisPower, a new validator would get too large a share; see maxSmallSetSize
	}
	faultBudget := 1 // how many validators may fail without halting the chain
	if o.Validators < minFaultTolerantSize {
		faultBudget = 0
	}
	var balances []string
	for _, fundedDenom := range append([]string{denom}, p.ExtraFundDenoms...) {
		balances = append(balances, tokens(fundsPower)+fundedDenom)
	}
	settings, err := o.genesisYAML()
	if err != nil {
		return nil, err
	}
	values := map[string]any{
		"name":           o.Name,
		"chain":          p.Name,
		"chainID":        o.ChainID,
		"options":        p.Options,
		"validators":     o.Validators,
		"accounts":       o.Accounts,
		"minValidators":  min(o.Validators, minFaultTolerantSize),
		"faultBudget":    faultBudget,
		"stake":          tokens(addedValidatorPower) + denom,
		"genesisStake":   tokens(genesisPower) + denom,
		"funds":          strings.Join(balances, ","),
		"genesisFee":     p.GenesisFee,
		"image":          o.Image,
		"rollcallImage":  o.RollcallImage,
		"nodeImage":      o.NodeImage,
		"run":            o.nodeCommand(),
		"init":           append([]string{o.rollcallNodePath(), "init", "--chain-id=" + o.ChainID, "--", p.Binary}, p.InitArgs...),
		"fundedAccounts": strings.Join(o.FundedAccounts, " "),
		"validate":       []string{o.rollcallNodePath(), "validate", "--", p.Binary},
		"configTOML":     fmt.Sprintf("consensus.timeout_commit = %q\n", o.BlockTime) + roundTimeoutSettings + gossipSettings + noSeedsSetting,
		"appTOML":        gasPriceSetting("0"+denom) + publicAPISettings + o.pruningSettings(),
		"genesisYAML":    settings,
		"storage":        o.storage().String(),
		"accessMode":     o.accessMode(),
		"votingPeriod":   formatSeconds(max(minVotingPeriod, minVotingBlocks*o.BlockTime)),
	}
	if o.Join != nil {
		maps.Copy(values, o.Join.templateValues(p))
	}
	maps.Copy(values, o.workloadNameValues())
	maps.Copy(values, o.operatorValues())
	return values, nil
}

// rollcallNodePath returns the path of rollcall-node in a container with the chain's image.
func (o *Options) rollcallNodePath() string {
	if o.NodeImage == "" {
		return "/usr/bin/rollcall-node"
	}
	return "/rollcall/rollcall-node"
}

// nodeCommand returns the command of the node's container.
func (o *Options) nodeCommand() []string {
	p := o.Profile
	command := []string{o.rollcallNodePath(), "run"}
	if initArgs := strings.Join(p.InitArgs, " "); initArgs != "init" {
		command = append(command, "--init="+initArgs)
	}
	if o.Join == nil {
		command = append(command, "--route-clients")
	}
	command = append(command, o.Join.flags(o.ChainID)...)
	command = append(command, "--", p.Binary, "start")
	for _, arg := range p.StartArgs {
		if o.Join == nil || !strings.Contains(arg, "{blockTime}") { // an existing chain has its own block time
			command = append(command, strings.ReplaceAll(arg, "{blockTime}", o.BlockTime.String()))
		}
	}
	return command
}

// genesisYAML returns a devnet's overrides for the genesis app_state: a short unbonding time, a short jail
// duration, and the profile's own overrides.
func (o *Options) genesisYAML() (string, error) {
	const minUnbondingBlocks = 20 // unbonding must last at least this many blocks
	overrides := map[string]any{
		"staking":  map[string]any{"params": map[string]any{"unbonding_time": formatSeconds(max(time.Minute, minUnbondingBlocks*o.BlockTime))}},
		"slashing": map[string]any{"params": map[string]any{"downtime_jail_duration": "60s"}},
	}
	fromProfile, err := genesis.NormalizeSettings(o.Profile.Genesis)
	if err != nil {
		return "", fault.New(fault.Config, "profile %s, field genesis", o.Profile.Name).Wrap(err)
	}
	mergeMaps(overrides, fromProfile)
	encoded, err := yamltext.Encode(overrides)
	if err != nil {
		return "", fmt.Errorf("write genesis settings: %w", err)
	}
	return string(encoded), nil
}

// mergeMaps merges the second map into the first recursively, and overwrites existing values.
func mergeMaps(into, from map[string]any) {
	for k, v := range from {
		existing, isObject := into[k].(map[string]any)
		override, overrideIsObject := v.(map[string]any)
		if isObject && overrideIsObject {
			mergeMaps(existing, override)
			continue
		}
		into[k] = v
	}
}

// formatSeconds formats a duration in whole seconds, as in a genesis file.
func formatSeconds(d time.Duration) string { return fmt.Sprintf("%ds", int64(d.Seconds())) }
