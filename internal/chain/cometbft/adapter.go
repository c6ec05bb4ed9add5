package cometbft

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"strconv"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// pathValidator asks the application for the power of a public key.
const pathValidator = "/val"

// Adapter implements chain.Adapter. It may be used by several goroutines.
type Adapter struct {
	*comet.Nodes
	changing sync.Map // by consensus address, a *sync.Mutex: one change of a validator at a time
}

var (
	_ chain.Adapter   = (*Adapter)(nil)
	_ chain.Historian = (*Adapter)(nil)
)

// New makes an adapter for the chain chainID, whose nodes' RPC is at endpoints.
// The options, which may be left out, are haltAfter, without a block for this long
// (1m) a wait ends, and createEmptyBlocks, "false" if the nodes make blocks only when
// there is a transaction. An error is a fault.Config. Nothing is asked of the nodes.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint, client ...comet.Option) (*Adapter, error) {
	nodes, err := newNodes(options, fromApplication, chainID, endpoints, client)
	if err != nil {
		return nil, err
	}
	return &Adapter{Nodes: nodes}, nil
}

// Check implements chain.Adapter: the application must know the validators that the
// set has, as kvstore does.
func (a *Adapter) Check(ctx context.Context, _ []chain.Identity) error {
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		set, err := a.Client.Set(ctx, e, 0)
		if err != nil {
			return err
		}
		for _, m := range set.Members {
			if power, err := a.power(ctx, e, m.PubKey); err != nil || power > 0 {
				return err
			}
		}
		return notKVStore(e, "the application has no record of any validator in the set")
	})
}

// Identity implements chain.Adapter. There is nothing but the consensus key: its
// address stands for the operator and the account, too.
func (a *Adapter) Identity(k keys.Validator) (chain.Identity, error) {
	id, err := consensusIdentity(k)
	id.Operator, id.Account = id.Address, id.Address
	return id, err
}

func consensusIdentity(k keys.Validator) (chain.Identity, error) {
	if len(k.Consensus) != ed25519.PublicKeySize {
		return chain.Identity{}, fault.New(fault.Config, "consensus key in %s has %d bytes instead of %d", k.Source, len(k.Consensus), ed25519.PublicKeySize)
	}
	return chain.Identity{Address: keys.Address(k.Consensus), PubKey: k.Consensus}, nil
}

// Power implements chain.Adapter: the amount is the power.
func (a *Adapter) Power(amount string) (int64, error) { return parsePower(amount) }

// Record implements chain.Adapter, by the application's own list. Identities that
// were made without the key are found by their address in the set that decides
// the next block.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (r chain.Record, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		node, err := a.Status(ctx, e)
		if err != nil {
			return err
		}
		key := ed25519.PublicKey(id.PubKey)
		if len(key) == 0 {
			next, err := a.Client.Set(ctx, e, node.Height+1)
			if err != nil {
				return err
			}
			m, _ := next.Find(id.Address)
			key = m.PubKey
		}
		var power int64
		if len(key) > 0 {
			if power, err = a.power(ctx, e, key); err != nil {
				return err
			}
		}
		r = chain.Record{Status: chain.Unstaked, Tokens: strconv.FormatInt(power, 10), Power: power, Height: node.Height}
		if power > 0 {
			r.Status, r.Address = chain.Bonded, id.Address
		}
		return nil
	})
	return r, err
}

// power is what the application will have CometBFT believe of a key, 0 for one
// that it doesn't know.
func (a *Adapter) power(ctx context.Context, e chain.Endpoint, key ed25519.PublicKey) (int64, error) {
	q, err := a.ABCIQuery(ctx, e, pathValidator, key, 0)
	if err != nil {
		return 0, err
	}
	if q.Code != 0 {
		return 0, notKVStore(e, fmt.Sprintf("query %s returned code %d", pathValidator, q.Code))
	}
	stored, power, err := parseUpdate(q.Value)
	if err != nil || power > 0 && !stored.Equal(key) {
		return 0, notKVStore(e, fmt.Sprintf("query %s returned an unexpected value", pathValidator))
	}
	return power, nil
}

func notKVStore(e chain.Endpoint, why string) error {
	return fault.New(fault.Config, "the application at %s does not store validators as kvstore does: %s", e, why).
		Hint("set spec.chain.adapter to the adapter for this chain; to operate the validators without transactions, set the chain option %s to %s", setOption, fromConsensus)
}

// Preflight implements chain.Adapter.
func (a *Adapter) Preflight(ctx context.Context, r chain.StakeRequest) error {
	key, power, err := a.keyAndPower(r.Keys, r.Amount)
	if err != nil {
		return err
	}
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		_, err := a.look(ctx, e, key, power)
		return err
	})
}

// Stake implements chain.Adapter. A validator that has power already is left as
// it is.
func (a *Adapter) Stake(ctx context.Context, r chain.StakeRequest) (chain.Receipt, error) {
	key, power, err := a.keyAndPower(r.Keys, r.Amount)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.change(ctx, key, power, r.Origin)
}

func (a *Adapter) keyAndPower(k keys.Validator, amount string) (ed25519.PublicKey, int64, error) {
	id, err := a.Identity(k)
	if err != nil {
		return nil, 0, err
	}
	power, err := parsePower(amount)
	return id.PubKey, power, err
}

// Unstake implements chain.Adapter.
func (a *Adapter) Unstake(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	id, err := a.Identity(r.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.change(ctx, id.PubKey, 0, r.Origin)
}

// Unjail implements chain.Adapter: nobody is ever jailed.
func (a *Adapter) Unjail(context.Context, chain.UnstakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, fault.New(fault.Refused, "chain %s does not jail validators, so it does not support unjail", a.ChainID())
}

// state is what a change is decided on.
type state struct {
	height  int64    // at which it was read
	done    bool     // there is nothing to do
	pending string   // why the change must wait: the last one isn't effective yet
	waiting [][]byte // transactions for the key that are in no block yet
}

// look reads the state, and refuses what would stop the chain.
func (a *Adapter) look(ctx context.Context, e chain.Endpoint, key ed25519.PublicKey, power int64) (s state, err error) {
	// Mempools first: what leaves one of them then is in the facts below.
	if s.waiting, err = a.inMempools(ctx, key); err != nil {
		return s, err
	}
	node, err := a.Status(ctx, e)
	if err != nil {
		return s, err
	}
	s.height = node.Height
	next, err := a.Client.Set(ctx, e, node.Height+1)
	if err != nil {
		return s, err
	}
	has, err := a.power(ctx, e, key)
	if err != nil {
		return s, err
	}
	address := keys.Address(key)
	if now, _ := next.Find(address); now.Power != has {
		s.pending = fmt.Sprintf("power %d instead of %d is not effective yet", has, now.Power)
		return s, nil
	}
	if (has > 0) == (power > 0) {
		s.done = len(s.waiting) == 0
		return s, nil
	}
	var others int64
	for _, m := range next.Members {
		if m.Address == address {
			continue
		}
		p, err := a.power(ctx, e, m.PubKey)
		if err != nil {
			return s, err
		}
		others += p
	}
	switch {
	case others == 0 && power > 0:
		return s, notKVStore(e, "the application has no record of any validator in the set")
	case others == 0:
		return s, fault.New(fault.Refused, "validator %s is the last validator in the set: removing it would halt chain %s permanently",
			address, a.ChainID()).
			Hint("stake another validator first")
	case power > maxPower-others:
		return s, fault.New(fault.Refused, "power %d plus the other validators' %d exceeds CometBFT's limit of %d: chain %s would halt permanently",
			power, others, maxPower, a.ChainID()).Hint("use a smaller stake")
	}
	return s, nil
}

// inMempools returns the transactions for the key that are in no block yet. Nodes
// that don't answer are passed over, but not all of them.
func (a *Adapter) inMempools(ctx context.Context, key ed25519.PublicKey) (found [][]byte, err error) {
	answered := false
	for _, e := range a.Endpoints() {
		txs, failed := a.UnconfirmedTxs(ctx, e)
		if failed != nil {
			err = failed
			continue
		}
		answered = true
		for _, tx := range txs {
			if changes(tx, key) {
				found = append(found, tx)
			}
		}
	}
	if !answered {
		return nil, err
	}
	return found, nil
}
