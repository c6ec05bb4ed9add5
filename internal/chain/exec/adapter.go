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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// parallel is how many commands run at the same time.
const parallel = 4

// Adapter implements chain.Adapter by running a chain's command-line tool. It is safe for concurrent use.
type Adapter struct {
	*Config
	chainID      string
	endpoints    []chain.Endpoint
	voteForBlock *regexp.Regexp
	voteForNil   *regexp.Regexp
	sequence     *regexp.Regexp
	alreadySent  *regexp.Regexp

	mu         sync.Mutex
	identities map[[sha256.Size]byte]chain.Identity // cache, by the hash of the consensus address and the operator key
}

var _ chain.Adapter = (*Adapter)(nil)

// New returns an adapter for the chain chainID, whose nodes are at endpoints. Its only option is
// "commands", a Config in YAML. New runs no command, and any error is a fault.Config.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint) (*Adapter, error) {
	c, err := parse(options)
	if err != nil {
		return nil, err
	}
	if chainID == "" || len(endpoints) == 0 {
		return nil, fault.New(fault.Config, "the exec adapter requires a chain ID and an RPC endpoint")
	}
	return &Adapter{
		Config: c, chainID: chainID, endpoints: slices.Clone(endpoints), identities: map[[sha256.Size]byte]chain.Identity{},
		voteForBlock: pattern(c.VoteForBlock), voteForNil: pattern(c.VoteForNil),
		sequence: pattern(c.SequenceTrouble), alreadySent: pattern(c.AlreadySent),
	}, nil
}

// pattern compiles an expression that parse has checked; "" matches nothing.
func pattern(expression string) *regexp.Regexp {
	if expression == "" {
		return regexp.MustCompile(`[^\s\S]`)
	}
	return regexp.MustCompile(expression)
}

// ChainID implements chain.Nodes.
func (a *Adapter) ChainID() string { return a.chainID }

// WaitTimings implements chain.Nodes.
func (a *Adapter) WaitTimings() (poll, haltAfter time.Duration) {
	return pollEvery, a.HaltAfter.Duration
}

// Endpoints implements chain.Adapter.
func (a *Adapter) Endpoints() []chain.Endpoint { return slices.Clone(a.endpoints) }

// Check implements chain.Adapter. It checks nothing, because only the tool can interpret the commands' arguments.
func (a *Adapter) Check(context.Context, []chain.Identity) error { return nil }

// Power implements chain.Adapter.
func (a *Adapter) Power(amount string) (int64, error) {
	digits, err := a.digits(amount)
	if err != nil {
		return 0, err
	}
	return a.power(digits), nil
}

// digits returns an amount without its denomination.
func (a *Adapter) digits(amount string) (string, error) {
	digits := strings.TrimSuffix(strings.TrimSpace(amount), a.Denom)
	n, ok := new(big.Int).SetString(digits, 10)
	if !ok || n.Sign() <= 0 {
		return "", fault.New(fault.Config, "stake amount %q is not a positive integer, with or without %q", amount, a.Denom)
	}
	return digits, nil
}

func (a *Adapter) power(tokens string) int64 {
	n, ok := new(big.Int).SetString(tokens, 10)
	if !ok {
		return 0
	}
	n.Quo(n, big.NewInt(a.PowerReduction))
	if !n.IsInt64() {
		return 0
	}
	return n.Int64()
}

// Node implements chain.Observer. If the tool does not report the number of peers, Peers is 1.
func (a *Adapter) Node(ctx context.Context, e chain.Endpoint) (n chain.Node, err error) {
	r, err := a.call(ctx, &a.Config.Node, Data{ChainID: a.chainID, Node: string(e)}, nil)
	if err != nil {
		return n, err
	}
	n.Peers = 1
	var peers, catchingUp, blockTime string
	for name, to := range map[string]*string{
		"chainID": &n.ChainID, "version": &n.Version, "nodeID": &n.NodeID, "time": &blockTime, "appHash": &n.AppHash,
		"catchingUp": &catchingUp, "address": &n.Address, "peers": &peers,
	} {
		if *to, err = r.one(name); err != nil {
			return n, err
		}
	}
	if n.ChainID == "" {
		return n, r.invalidResult("chainID", errors.New("the value is empty"))
	}
	if n.ChainID != a.chainID {
		return n, chain.OtherID(e, n.ChainID, a.chainID)
	}
	if n.Height, err = r.number("height", true); err != nil {
		return n, err
	}
	if n.VotingPower, err = r.number("power", false); err != nil {
		return n, err
	}
	if peers != "" {
		p, err := r.number("peers", true)
		if err != nil {
			return n, err
		}
		n.Peers = int(p)
	}
	if blockTime != "" {
		if n.BlockTime, err = time.Parse(time.RFC3339Nano, blockTime); err != nil {
			return n, r.invalidResult("time", err)
		}
	}
	n.CatchingUp = catchingUp == "true"
	n.Address = strings.ToUpper(n.Address)
	return n, nil
}

// Set implements chain.Observer.
func (a *Adapter) Set(ctx context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	n, err := a.Node(ctx, e)
	if err != nil {
		return chain.Set{}, err
	}
	if height == 0 {
		height = n.Height
	}
	return a.set(ctx, e, height)
}

func (a *Adapter) set(ctx context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	r, err := a.call(ctx, &a.Config.Set, Data{ChainID: a.chainID, Node: string(e), Height: height}, nil)
	if err != nil {
		return chain.Set{}, err
	}
	pubKeys, err := r.all("pubKeys")
	if err != nil {
		return chain.Set{}, err
	}
	powers, err := r.all("powers")
	if err != nil {
		return chain.Set{}, err
	}
	if len(pubKeys) == 0 || len(pubKeys) != len(powers) {
		return chain.Set{}, r.invalidResult("powers", fmt.Errorf("%d powers for %d keys", len(powers), len(pubKeys)))
	}
	set := chain.Set{Height: height}
	for i, text := range pubKeys {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(key) != ed25519.PublicKeySize {
			return chain.Set{}, r.invalidResult("pubKeys", fmt.Errorf("%q is not an ed25519 key in base64", clip(text)))
		}
		power, ok := new(big.Int).SetString(powers[i], 10)
		if !ok || !power.IsInt64() || power.Sign() < 0 {
			return chain.Set{}, r.invalidResult("powers", fmt.Errorf("%q is not a voting power", clip(powers[i])))
		}
		set.Members = append(set.Members, chain.Member{Address: keys.Address(key), PubKey: key, Power: power.Int64()})
	}
	return set, nil
}

// Commits implements chain.Observer. Each query starts a process, so Commits reads the set only at from
// and to. It reads the sets in between only if those two differ.
func (a *Adapter) Commits(ctx context.Context, e chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	if from < 1 || to < from || to-from > 1000 {
		return nil, fmt.Errorf("query %s for commits: invalid height range %d to %d", e, from, to)
	}
	last, err := a.Set(ctx, e, to)
	if err != nil {
		return nil, err
	}
	first := last
	if from < to {
		if first, err = a.set(ctx, e, from); err != nil {
			return nil, err
		}
	}
	same := reflect.DeepEqual(first.Members, last.Members)
	out := make([]chain.Commit, to-from+1)
	errs := make([]error, len(out))
	var wg sync.WaitGroup
	free := make(chan struct{}, parallel)
	for i := range out {
		wg.Go(func() {
			free <- struct{}{}
			defer func() { <-free }()
			height, set := from+int64(i), last
			if !same {
				set, errs[i] = a.set(ctx, e, height)
				if errs[i] != nil {
					return
				}
			}
			out[i], errs[i] = a.commit(ctx, e, height, set)
		})
	}
	wg.Wait()
	return out, errors.Join(errs...)
}

// commit reads one commit. A member of the set that the commit does not list is absent.
func (a *Adapter) commit(ctx context.Context, e chain.Endpoint, height int64, set chain.Set) (c chain.Commit, err error) {
	r, err := a.call(ctx, &a.Commit, Data{ChainID: a.chainID, Node: string(e), Height: height}, nil)
	if err != nil {
		return c, err
	}
	addresses, err := r.all("addresses")
	if err != nil {
		return c, err
	}
	votes, err := r.all("votes")
	if err != nil {
		return c, err
	}
	if len(votes) != len(addresses) || len(votes) == 0 {
		return c, r.invalidResult("votes", fmt.Errorf("%d votes for %d validators", len(votes), len(addresses)))
	}
	c = chain.Commit{Height: height, Votes: map[string]chain.Vote{}}
	for _, m := range set.Members {
		c.Votes[m.Address] = chain.Absent
	}
	for i, text := range addresses {
		address, err := consensusAddress(text)
		switch {
		case err != nil:
			return c, r.invalidResult("addresses", err)
		case address == "":
		case a.voteForBlock.MatchString(votes[i]):
			c.Votes[address] = chain.ForBlock
		case a.voteForNil.MatchString(votes[i]):
			c.Votes[address] = chain.ForNil
		}
	}
	at, err := r.one("time")
	if err != nil || at == "" {
		return c, err
	}
	if c.Time, err = time.Parse(time.RFC3339Nano, at); err != nil {
		return c, r.invalidResult("time", err)
	}
	return c, nil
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
func (a *Adapter) Identity(k keys.Validator) (chain.Identity, error) {
	if len(k.Operator) == 0 && k.OperatorAddress != "" {
		return chain.Identity{Operator: k.OperatorAddress, Address: keys.Address(k.Consensus), PubKey: k.Consensus}, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*a.Timeout.Duration)
	defer cancel()
	var id chain.Identity
	err := a.withKey(ctx, k, func(_ Data, derived chain.Identity) error {
		id = derived
		return nil
	})
	return id, err
}

// withKey loads the operator key into a temporary in-memory home directory for the tool, and calls f.
func (a *Adapter) withKey(ctx context.Context, k keys.Validator, f func(Data, chain.Identity) error) error {
	if len(k.Operator) == 0 {
		return fault.New(fault.Config, "%s has no operator key, and the exec adapter cannot find an operator by its consensus key", k.Source).
			Hint("store the operator key, or set the validator's operator address in spec.stake.validators")
	}
	address := keys.Address(k.Consensus)
	d := Data{ChainID: a.chainID, Address: address, PubKey: base64.StdEncoding.EncodeToString(k.Consensus), Denom: a.Denom}
	dir, done, err := makeHome()
	if err != nil {
		return err
	}
	defer done()
	d.Home, d.KeyFile = dir, filepath.Join(dir, fileKey)
	if err := os.WriteFile(d.KeyFile, k.Operator, 0o600); err != nil {
		return fmt.Errorf("write the operator key to memory: %w", err)
	}
	if _, err := a.call(ctx, &a.Key, d, k.Operator); err != nil {
		return fmt.Errorf("load the key in %s: %w", k.Source, err)
	}
	pair := sha256.Sum256(append([]byte(address), k.Operator...))
	a.mu.Lock()
	id, known := a.identities[pair]
	a.mu.Unlock()
	if !known {
		id = chain.Identity{Address: address, PubKey: k.Consensus}
		for _, part := range []struct {
			command *Command
			to      *string
		}{{&a.Account, &id.Account}, {&a.Operator, &id.Operator}} {
			r, err := a.call(ctx, part.command, d, k.Operator)
			if err != nil {
				return fmt.Errorf("derive an address from the key in %s: %w", k.Source, err)
			}
			address := strings.TrimSpace(string(r.text))
			if address == "" || len(address) > 200 || strings.ContainsAny(address, " \n") {
				return fault.New(fault.Chain, "%s %w: %q is not an address", r.what, chain.ErrInvalidResponse, clip(redact(address, k.Operator, "")))
			}
			*part.to = address
		}
		a.mu.Lock()
		a.identities[pair] = id
		a.mu.Unlock()
	}
	d.Account, d.Operator = id.Account, id.Operator
	return f(d, id)
}

// Ask implements chain.Nodes.
func (a *Adapter) Ask(ctx context.Context, f func(e chain.Endpoint, n chain.Node) error) error {
	return chain.Ask(ctx, a, f)
}

// Record implements chain.Adapter.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (r chain.Record, err error) {
	err = a.Ask(ctx, func(e chain.Endpoint, n chain.Node) (err error) {
		r, _, err = a.record(ctx, e, n, id)
		return err
	})
	return r, err
}

// record queries a validator's record on one node. known is false if the validator does not exist on the chain.
func (a *Adapter) record(ctx context.Context, e chain.Endpoint, n chain.Node, id chain.Identity) (r chain.Record, known bool, err error) {
	r = chain.Record{Status: chain.Unstaked, Tokens: "0", Height: n.Height}
	d := Data{ChainID: a.chainID, Node: string(e), Operator: id.Operator, Account: id.Account, Address: id.Address}
	got, err := a.call(ctx, &a.Config.Record, d, nil)
	if errors.Is(err, errNotFound) {
		return r, false, nil
	}
	if err != nil {
		return r, false, err
	}
	var status, jailed, until, key string
	for name, to := range map[string]*string{
		"status": &status, "tokens": &r.Tokens, "jailed": &jailed, "jailedUntil": &until, "pubKey": &key,
	} {
		if *to, err = got.one(name); err != nil {
			return r, false, err
		}
	}
	statuses := a.Statuses
	tokens, ok := new(big.Int).SetString(r.Tokens, 10)
	switch {
	case r.Tokens == "":
		r.Tokens, tokens = "0", new(big.Int)
	case !ok:
		return r, false, got.invalidResult("tokens", fmt.Errorf("%q is not a number", clip(r.Tokens)))
	}
	if tokens.Sign() == 0 {
		statuses = a.StatusesWithoutStake
	}
	r.Power = a.power(r.Tokens)
	r.Status, ok = statuses[status]
	if !ok {
		return r, false, got.invalidResult("status", fmt.Errorf("unknown status %q", clip(status)))
	}
	if jailed == "true" && tokens.Sign() > 0 {
		r.Status = chain.Jailed
	}
	if until != "" {
		if r.JailedUntil, err = time.Parse(time.RFC3339Nano, until); err != nil {
			return r, false, got.invalidResult("jailedUntil", err)
		}
	}
	if raw, err := base64.StdEncoding.DecodeString(key); err == nil && len(raw) == ed25519.PublicKeySize {
		r.Address = keys.Address(raw)
	}
	r.Foreign = key != "" && len(id.PubKey) > 0 && key != base64.StdEncoding.EncodeToString(id.PubKey)
	return r, true, nil
}
