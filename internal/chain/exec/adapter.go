package exec

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// maxParallelCommands is how many commands run at the same time.
const maxParallelCommands = 4

// Adapter implements chain.Adapter by running a chain's command-line tool, called "the tool" in this package.
// It is safe for concurrent use.
type Adapter struct {
	*Config
	chainID          string
	endpoints        []chain.Endpoint
	voteForBlock     *regexp.Regexp
	voteForNil       *regexp.Regexp
	sequenceMismatch *regexp.Regexp
	alreadySent      *regexp.Regexp

	mu         sync.Mutex
	identities map[[sha256.Size]byte]chain.Identity // cache, by the hash of the consensus address and the operator key
}

var _ chain.Adapter = (*Adapter)(nil)

// New returns an adapter for the chain chainID, whose nodes are at endpoints. Its only option is
// "commands", a Config in YAML. New runs no command, and any error is a fault.Config.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint) (*Adapter, error) {
	config, err := parseConfig(options)
	if err != nil {
		return nil, err
	}
	if chainID == "" || len(endpoints) == 0 {
		return nil, fault.New(fault.Config, "the exec adapter requires a chain ID and an RPC endpoint")
	}
	return &Adapter{
		Config: config, chainID: chainID, endpoints: slices.Clone(endpoints), identities: map[[sha256.Size]byte]chain.Identity{},
		voteForBlock: mustCompileOrNone(config.VoteForBlock), voteForNil: mustCompileOrNone(config.VoteForNil),
		sequenceMismatch: mustCompileOrNone(config.SequenceMismatch), alreadySent: mustCompileOrNone(config.AlreadySent),
	}, nil
}

// mustCompileOrNone compiles an expression that parseConfig has already checked. The empty expression matches nothing.
func mustCompileOrNone(expression string) *regexp.Regexp {
	if expression == "" {
		return regexp.MustCompile(`[^\s\S]`)
	}
	return regexp.MustCompile(expression)
}

// ChainID implements chain.Nodes.
func (a *Adapter) ChainID() string { return a.chainID }

// WaitTimings implements chain.Nodes.
func (a *Adapter) WaitTimings() (poll, haltAfter time.Duration) {
	return pollInterval, a.HaltAfter.Duration
}

// Endpoints implements chain.Adapter.
func (a *Adapter) Endpoints() []chain.Endpoint { return slices.Clone(a.endpoints) }

// Check implements chain.Adapter. It checks nothing, because only the tool can interpret the commands' arguments.
func (a *Adapter) Check(context.Context, []chain.Identity) error { return nil }

// Power implements chain.Adapter.
func (a *Adapter) Power(amount string) (int64, error) {
	digits, err := a.amountDigits(amount)
	if err != nil {
		return 0, err
	}
	return a.power(digits), nil
}

// amountDigits returns an amount without its denomination.
func (a *Adapter) amountDigits(amount string) (string, error) {
	digits := strings.TrimSuffix(strings.TrimSpace(amount), a.Denom)
	value, ok := new(big.Int).SetString(digits, 10)
	if !ok || value.Sign() <= 0 {
		return "", fault.New(fault.Config, "stake amount %q is not a positive integer, with or without %q", amount, a.Denom)
	}
	return digits, nil
}

func (a *Adapter) power(tokens string) int64 {
	value, ok := new(big.Int).SetString(tokens, 10)
	if !ok {
		return 0
	}
	value.Quo(value, big.NewInt(a.PowerReduction))
	if !value.IsInt64() {
		return 0
	}
	return value.Int64()
}

// Node implements chain.Observer. If the tool does not report the number of peers, Peers is 1.
func (a *Adapter) Node(ctx context.Context, endpoint chain.Endpoint) (node chain.Node, err error) {
	result, err := a.runCommand(ctx, &a.Config.Node, PlaceholderValues{ChainID: a.chainID, Node: string(endpoint)}, nil)
	if err != nil {
		return node, err
	}
	node.Peers = 1
	var peers, catchingUp, blockTime string
	for name, target := range map[string]*string{
		"chainID": &node.ChainID, "version": &node.Version, "nodeID": &node.NodeID, "time": &blockTime, "appHash": &node.AppHash,
		"catchingUp": &catchingUp, "address": &node.Address, "peers": &peers,
	} {
		if *target, err = result.resultValue(name); err != nil {
			return node, err
		}
	}
	if node.ChainID == "" {
		return node, result.invalidResult("chainID", errors.New("the value is empty"))
	}
	if node.ChainID != a.chainID {
		return node, chain.NewWrongChainError(endpoint, node.ChainID, a.chainID)
	}
	const required, optional = true, false
	if node.Height, err = result.resultNumber("height", required); err != nil {
		return node, err
	}
	if node.VotingPower, err = result.resultNumber("power", optional); err != nil {
		return node, err
	}
	if peers != "" {
		peerCount, err := result.resultNumber("peers", required)
		if err != nil {
			return node, err
		}
		node.Peers = int(peerCount)
	}
	if blockTime != "" {
		if node.BlockTime, err = time.Parse(time.RFC3339Nano, blockTime); err != nil {
			return node, result.invalidResult("time", err)
		}
	}
	node.CatchingUp = catchingUp == "true"
	node.Address = strings.ToUpper(node.Address)
	return node, nil
}

// Set implements chain.Observer.
func (a *Adapter) Set(ctx context.Context, endpoint chain.Endpoint, height int64) (chain.Set, error) {
	node, err := a.Node(ctx, endpoint)
	if err != nil {
		return chain.Set{}, err
	}
	if height == 0 {
		height = node.Height
	}
	return a.querySet(ctx, endpoint, height)
}

func (a *Adapter) querySet(ctx context.Context, endpoint chain.Endpoint, height int64) (chain.Set, error) {
	result, err := a.runCommand(ctx, &a.Config.Set, PlaceholderValues{ChainID: a.chainID, Node: string(endpoint), Height: height}, nil)
	if err != nil {
		return chain.Set{}, err
	}
	pubKeys, err := result.resultValues("pubKeys")
	if err != nil {
		return chain.Set{}, err
	}
	powers, err := result.resultValues("powers")
	if err != nil {
		return chain.Set{}, err
	}
	if len(pubKeys) == 0 || len(pubKeys) != len(powers) {
		return chain.Set{}, result.invalidResult("powers", fmt.Errorf("%d powers for %d keys", len(powers), len(pubKeys)))
	}
	set := chain.Set{Height: height}
	for i, text := range pubKeys {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(key) != ed25519.PublicKeySize {
			return chain.Set{}, result.invalidResult("pubKeys", fmt.Errorf("%q is not an ed25519 key in base64", clip(text)))
		}
		power, ok := new(big.Int).SetString(powers[i], 10)
		if !ok || !power.IsInt64() || power.Sign() < 0 {
			return chain.Set{}, result.invalidResult("powers", fmt.Errorf("%q is not a voting power", clip(powers[i])))
		}
		set.Members = append(set.Members, chain.SetMember{Address: keys.Address(key), PubKey: key, Power: power.Int64()})
	}
	return set, nil
}

// Commits implements chain.Observer. Each query starts a process, so Commits reads the validator set only at the
// heights from and to. It reads the sets in between only if those two sets differ.
func (a *Adapter) Commits(ctx context.Context, endpoint chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	if from < 1 || to < from || to-from > 1000 {
		return nil, fmt.Errorf("query %s for commits: invalid height range %d to %d", endpoint, from, to)
	}
	lastSet, err := a.Set(ctx, endpoint, to)
	if err != nil {
		return nil, err
	}
	firstSet := lastSet
	if from < to {
		if firstSet, err = a.querySet(ctx, endpoint, from); err != nil {
			return nil, err
		}
	}
	setUnchanged := reflect.DeepEqual(firstSet.Members, lastSet.Members)
	commits := make([]chain.Commit, to-from+1)
	errs := make([]error, len(commits))
	concurrent.Each(commits, maxParallelCommands, func(i int, _ chain.Commit) {
		height, set := from+int64(i), lastSet
		if !setUnchanged {
			set, errs[i] = a.querySet(ctx, endpoint, height)
			if errs[i] != nil {
				return
			}
		}
		commits[i], errs[i] = a.queryCommit(ctx, endpoint, height, set)
	})
	return commits, errors.Join(errs...)
}

// queryCommit reads the commit at height. A member of set counts as absent unless the commit lists its vote.
func (a *Adapter) queryCommit(ctx context.Context, endpoint chain.Endpoint, height int64, set chain.Set) (parsed chain.Commit, err error) {
	result, err := a.runCommand(ctx, &a.Commit, PlaceholderValues{ChainID: a.chainID, Node: string(endpoint), Height: height}, nil)
	if err != nil {
		return parsed, err
	}
	addresses, err := result.resultValues("addresses")
	if err != nil {
		return parsed, err
	}
	votes, err := result.resultValues("votes")
	if err != nil {
		return parsed, err
	}
	if len(votes) != len(addresses) || len(votes) == 0 {
		return parsed, result.invalidResult("votes", fmt.Errorf("%d votes for %d validators", len(votes), len(addresses)))
	}
	parsed = chain.Commit{Height: height, Votes: map[string]chain.Vote{}}
	for _, m := range set.Members {
		parsed.Votes[m.Address] = chain.VoteAbsent
	}
	for i, text := range addresses {
		address, err := consensusAddress(text)
		switch {
		case err != nil:
			return parsed, result.invalidResult("addresses", err)
		case address == "":
		case a.voteForBlock.MatchString(votes[i]):
			parsed.Votes[address] = chain.VoteForBlock
		case a.voteForNil.MatchString(votes[i]):
			parsed.Votes[address] = chain.VoteForNil
		}
	}
	timeText, err := result.resultValue("time")
	if err != nil || timeText == "" {
		return parsed, err
	}
	if parsed.Time, err = time.Parse(time.RFC3339Nano, timeText); err != nil {
		return parsed, result.invalidResult("time", err)
	}
	return parsed, nil
}

// consensusAddress converts an address from hex or base64 to uppercase hex. An empty text stays empty.
func consensusAddress(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	if len(text) == 40 && strings.Trim(strings.ToUpper(text), "0123456789ABCDEF") == "" {
		return strings.ToUpper(text), nil
	}
	raw, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(raw) != 20 {
		return "", fmt.Errorf("%q is not a consensus address in hex or base64", clip(text))
	}
	return fmt.Sprintf("%X", raw), nil
}

// Identity implements chain.Adapter. The tool derives the addresses, once for
// each validator.
func (a *Adapter) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	if len(validatorKeys.Operator) == 0 && validatorKeys.OperatorAddress != "" {
		return chain.Identity{Operator: validatorKeys.OperatorAddress, Address: keys.Address(validatorKeys.Consensus), PubKey: validatorKeys.Consensus}, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*a.Timeout.Duration)
	defer cancel()
	var id chain.Identity
	err := a.withLoadedKey(ctx, validatorKeys, func(_ PlaceholderValues, derived chain.Identity) error {
		id = derived
		return nil
	})
	return id, err
}

// withLoadedKey loads the operator key into a temporary in-memory home directory for the tool, and calls use.
func (a *Adapter) withLoadedKey(ctx context.Context, validatorKeys keys.Validator, use func(PlaceholderValues, chain.Identity) error) error {
	if len(validatorKeys.Operator) == 0 {
		return fault.New(fault.Config, "%s has no operator key, and the exec adapter cannot find an operator by its consensus key", validatorKeys.Source).
			WithAdvice("store the operator key, or set the validator's operator address in spec.stake.validators")
	}
	consensusHex := keys.Address(validatorKeys.Consensus)
	placeholders := PlaceholderValues{
		ChainID: a.chainID, Address: consensusHex, PubKey: base64.StdEncoding.EncodeToString(validatorKeys.Consensus), Denom: a.Denom,
	}
	dir, cleanup, err := makeHome()
	if err != nil {
		return err
	}
	defer cleanup()
	placeholders.Home, placeholders.KeyFile = dir, filepath.Join(dir, keyFileName)
	if err := os.WriteFile(placeholders.KeyFile, validatorKeys.Operator, 0o600); err != nil {
		return fmt.Errorf("write the operator key to memory: %w", err)
	}
	if _, err := a.runCommand(ctx, &a.Key, placeholders, validatorKeys.Operator); err != nil {
		return fmt.Errorf("load the key in %s: %w", validatorKeys.Source, err)
	}
	cacheKey := sha256.Sum256(append([]byte(consensusHex), validatorKeys.Operator...))
	a.mu.Lock()
	id, cached := a.identities[cacheKey]
	a.mu.Unlock()
	if !cached {
		id = chain.Identity{Address: consensusHex, PubKey: validatorKeys.Consensus}
		for _, derivation := range []struct {
			command *Command
			target  *string
		}{{&a.Account, &id.Account}, {&a.Operator, &id.Operator}} {
			result, err := a.runCommand(ctx, derivation.command, placeholders, validatorKeys.Operator)
			if err != nil {
				return fmt.Errorf("derive an address from the key in %s: %w", validatorKeys.Source, err)
			}
			address := strings.TrimSpace(string(result.text))
			if address == "" || len(address) > 200 || strings.ContainsAny(address, " \n") {
				return fault.New(fault.Chain, "%s %w: %q is not an address", result.description, chain.ErrInvalidResponse,
					clip(redact(address, validatorKeys.Operator, "")))
			}
			*derivation.target = address
		}
		a.mu.Lock()
		a.identities[cacheKey] = id
		a.mu.Unlock()
	}
	placeholders.Account, placeholders.Operator = id.Account, id.Operator
	return use(placeholders, id)
}

// TryNodes implements chain.Nodes.
func (a *Adapter) TryNodes(ctx context.Context, query func(endpoint chain.Endpoint, node chain.Node) error) error {
	return chain.TryNodes(ctx, a, query)
}

// Record implements chain.Adapter.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (record chain.StakingRecord, err error) {
	err = a.TryNodes(ctx, func(endpoint chain.Endpoint, node chain.Node) (err error) {
		record, _, err = a.queryRecord(ctx, endpoint, node, id)
		return err
	})
	return record, err
}

// queryRecord queries a validator's staking record on one node. exists is false if the chain has no such validator.
func (a *Adapter) queryRecord(
	ctx context.Context, endpoint chain.Endpoint, node chain.Node, id chain.Identity,
) (stakingRecord chain.StakingRecord, exists bool, err error) {
	stakingRecord = chain.StakingRecord{Status: chain.Unstaked, Tokens: "0", Height: node.Height}
	placeholders := PlaceholderValues{ChainID: a.chainID, Node: string(endpoint), Operator: id.Operator, Account: id.Account, Address: id.Address}
	response, err := a.runCommand(ctx, &a.Config.Record, placeholders, nil)
	if errors.Is(err, errNotFound) {
		return stakingRecord, false, nil
	}
	if err != nil {
		return stakingRecord, false, err
	}
	var status, jailed, jailedUntil, key string
	for name, target := range map[string]*string{
		"status": &status, "tokens": &stakingRecord.Tokens, "jailed": &jailed, "jailedUntil": &jailedUntil, "pubKey": &key,
	} {
		if *target, err = response.resultValue(name); err != nil {
			return stakingRecord, false, err
		}
	}
	statuses := a.Statuses
	tokens, ok := new(big.Int).SetString(stakingRecord.Tokens, 10)
	switch {
	case stakingRecord.Tokens == "":
		stakingRecord.Tokens, tokens = "0", new(big.Int)
	case !ok:
		return stakingRecord, false, response.invalidResult("tokens", fmt.Errorf("%q is not a number", clip(stakingRecord.Tokens)))
	}
	if tokens.Sign() == 0 {
		statuses = a.StatusesWithoutStake
	}
	stakingRecord.Power = a.power(stakingRecord.Tokens)
	stakingRecord.Status, ok = statuses[status]
	if !ok {
		return stakingRecord, false, response.invalidResult("status", fmt.Errorf("unknown status %q", clip(status)))
	}
	if jailed == "true" && tokens.Sign() > 0 {
		stakingRecord.Status = chain.Jailed
	}
	if jailedUntil != "" {
		if stakingRecord.JailedUntil, err = time.Parse(time.RFC3339Nano, jailedUntil); err != nil {
			return stakingRecord, false, response.invalidResult("jailedUntil", err)
		}
	}
	if raw, err := base64.StdEncoding.DecodeString(key); err == nil && len(raw) == ed25519.PublicKeySize {
		stakingRecord.Address = keys.Address(raw)
	}
	stakingRecord.Foreign = key != "" && len(id.PubKey) > 0 && key != base64.StdEncoding.EncodeToString(id.PubKey)
	return stakingRecord, true, nil
}
