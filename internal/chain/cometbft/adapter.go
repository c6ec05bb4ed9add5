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

// pathValidator is kvstore's ABCI query for the power of a public key.
const pathValidator = "/val"

// Adapter implements chain.Adapter for CometBFT's kvstore application. It is safe for concurrent use.
type Adapter struct {
	*comet.Nodes
	validatorLocks sync.Map // consensus address to *sync.Mutex; serializes the changes of a validator
}

var (
	_ chain.Adapter           = (*Adapter)(nil)
	_ chain.BlockHashReporter = (*Adapter)(nil)
)

// New returns an adapter for the chain chainID, whose nodes serve RPC at endpoints. It sends no request,
// and any error is a fault.Config. These options exist, with their defaults in parentheses:
//   - haltAfter (1m): a wait fails after this long without a block.
//   - createEmptyBlocks (true): false if the nodes produce blocks only for transactions.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint, clientOptions ...comet.Option) (*Adapter, error) {
	nodes, err := newNodes(options, setFromApplication, chainID, endpoints, clientOptions)
	if err != nil {
		return nil, err
	}
	return &Adapter{Nodes: nodes}, nil
}

// Check implements chain.Adapter. The application must report power for at least one validator of the consensus set,
// as kvstore does.
func (a *Adapter) Check(ctx context.Context, _ []chain.Identity) error {
	return a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		set, err := a.Client.Set(ctx, endpoint, 0)
		if err != nil {
			return err
		}
		for _, m := range set.Members {
			if power, err := a.queryPower(ctx, endpoint, m.PubKey); err != nil || power > 0 {
				return err
			}
		}
		return notKVStoreError(endpoint, "the application has no record of any validator in the set")
	})
}

// Identity implements chain.Adapter. A validator has only a consensus key, so its address also serves as
// the operator and the account.
func (a *Adapter) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	id, err := consensusIdentity(validatorKeys)
	id.Operator, id.Account = id.Address, id.Address
	return id, err
}

func consensusIdentity(validatorKeys keys.Validator) (chain.Identity, error) {
	if len(validatorKeys.Consensus) != ed25519.PublicKeySize {
		return chain.Identity{}, fault.New(fault.Config, "consensus key in %s has %d bytes instead of %d",
			validatorKeys.Source, len(validatorKeys.Consensus), ed25519.PublicKeySize)
	}
	return chain.Identity{Address: keys.Address(validatorKeys.Consensus), PubKey: validatorKeys.Consensus}, nil
}

// Power implements chain.Adapter: the amount is the power.
func (a *Adapter) Power(amount string) (int64, error) { return parsePower(amount) }

// Record implements chain.Adapter. It reads the power that the application has stored for the validator. If the
// identity has no public key, Record looks the key up by address in the next block's set.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (record chain.StakingRecord, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		node, err := a.Status(ctx, endpoint)
		if err != nil {
			return err
		}
		key := ed25519.PublicKey(id.PubKey)
		if len(key) == 0 {
			nextSet, err := a.Client.Set(ctx, endpoint, node.Height+1)
			if err != nil {
				return err
			}
			member, _ := nextSet.Find(id.Address)
			key = member.PubKey
		}
		var power int64
		if len(key) > 0 {
			if power, err = a.queryPower(ctx, endpoint, key); err != nil {
				return err
			}
		}
		record = chain.StakingRecord{Status: chain.Unstaked, Tokens: strconv.FormatInt(power, 10), Power: power, Height: node.Height}
		if power > 0 {
			record.Status, record.Address = chain.Bonded, id.Address
		}
		return nil
	})
	return record, err
}

// queryPower returns the power that the application has stored for a key; 0 for an unknown key.
func (a *Adapter) queryPower(ctx context.Context, endpoint chain.Endpoint, key ed25519.PublicKey) (int64, error) {
	result, err := a.ABCIQuery(ctx, endpoint, pathValidator, key, 0)
	if err != nil {
		return 0, err
	}
	if result.Code != 0 {
		return 0, notKVStoreError(endpoint, fmt.Sprintf("query %s returned code %d", pathValidator, result.Code))
	}
	storedKey, power, err := parseUpdate(result.Value)
	if err != nil || power > 0 && !storedKey.Equal(key) {
		return 0, notKVStoreError(endpoint, fmt.Sprintf("query %s returned an unexpected value", pathValidator))
	}
	return power, nil
}

func notKVStoreError(endpoint chain.Endpoint, reason string) error {
	return fault.New(fault.Config, "the application at %s does not store validators as kvstore does: %s", endpoint, reason).
		WithAdvice("set spec.chain.adapter to the adapter for this chain; to operate the validators without transactions, set the chain option %s to %s",
			validatorSetOption, setFromConsensus)
}

// Preflight implements chain.Adapter.
func (a *Adapter) Preflight(ctx context.Context, request chain.StakeRequest) error {
	key, power, err := a.keyAndPower(request.Keys, request.Amount)
	if err != nil {
		return err
	}
	return a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		_, err := a.checkChange(ctx, endpoint, key, power)
		return err
	})
}

// Stake implements chain.Adapter. It does not change a validator that already has power.
func (a *Adapter) Stake(ctx context.Context, request chain.StakeRequest) (chain.Receipt, error) {
	key, power, err := a.keyAndPower(request.Keys, request.Amount)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.changePower(ctx, key, power, request.Origin)
}

func (a *Adapter) keyAndPower(validatorKeys keys.Validator, amount string) (ed25519.PublicKey, int64, error) {
	id, err := a.Identity(validatorKeys)
	if err != nil {
		return nil, 0, err
	}
	power, err := parsePower(amount)
	return id.PubKey, power, err
}

// Unstake implements chain.Adapter.
func (a *Adapter) Unstake(ctx context.Context, request chain.OperatorRequest) (chain.Receipt, error) {
	id, err := a.Identity(request.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.changePower(ctx, id.PubKey, 0, request.Origin)
}

// Unjail implements chain.Adapter, and always refuses, because kvstore jails no validator.
func (a *Adapter) Unjail(context.Context, chain.OperatorRequest) (chain.Receipt, error) {
	return chain.Receipt{}, fault.New(fault.Refused, "chain %s does not jail validators, so it does not support unjail", a.ChainID())
}

// changeState is the chain's state as far as it matters for a change of one validator's power.
type changeState struct {
	height         int64    // height at which the state was read
	alreadyApplied bool     // no transaction is needed
	waitReason     string   // describes an earlier change that must finish first; empty if there is none
	mempoolTxs     [][]byte // transactions for the key that are not in a block yet
}

// checkChange reads the state for a change of a key's power. It returns an error for a change that would halt the
// chain.
func (a *Adapter) checkChange(ctx context.Context, endpoint chain.Endpoint, key ed25519.PublicKey, power int64) (state changeState, err error) {
	// Read the mempools first. If a transaction moves from a mempool into a block meanwhile, the queries below show
	// its effect, so it cannot be missed.
	if state.mempoolTxs, err = a.findInMempools(ctx, key); err != nil {
		return state, err
	}
	node, err := a.Status(ctx, endpoint)
	if err != nil {
		return state, err
	}
	state.height = node.Height
	nextSet, err := a.Client.Set(ctx, endpoint, node.Height+1)
	if err != nil {
		return state, err
	}
	storedPower, err := a.queryPower(ctx, endpoint, key)
	if err != nil {
		return state, err
	}
	address := keys.Address(key)
	// The application stores a new power at once, but the consensus set follows two blocks later. If the two differ, an
	// earlier change is still under way.
	if member, _ := nextSet.Find(address); member.Power != storedPower {
		state.waitReason = fmt.Sprintf("power %d instead of %d is not effective yet", storedPower, member.Power)
		return state, nil
	}
	if (storedPower > 0) == (power > 0) { // the validator is already in the set, or already out of it, as requested
		state.alreadyApplied = len(state.mempoolTxs) == 0
		return state, nil
	}
	var othersPower int64
	for _, m := range nextSet.Members {
		if m.Address == address {
			continue
		}
		memberPower, err := a.queryPower(ctx, endpoint, m.PubKey)
		if err != nil {
			return state, err
		}
		othersPower += memberPower
	}
	switch {
	case othersPower == 0 && power > 0:
		return state, notKVStoreError(endpoint, "the application has no record of any validator in the set")
	case othersPower == 0:
		return state, fault.New(fault.Refused, "validator %s is the last validator in the set: removing it would halt chain %s permanently",
			address, a.ChainID()).
			WithAdvice("stake another validator first")
	case power > maxPower-othersPower:
		return state, fault.New(fault.Refused, "power %d plus the other validators' %d exceeds CometBFT's limit of %d: chain %s would halt permanently",
			power, othersPower, maxPower, a.ChainID()).WithAdvice("use a smaller stake")
	}
	return state, nil
}

// findInMempools returns the transactions for the key in all nodes' mempools. It skips nodes that do not
// respond, and fails only if none responds.
func (a *Adapter) findInMempools(ctx context.Context, key ed25519.PublicKey) (found [][]byte, err error) {
	anyResponded := false
	for _, endpoint := range a.Endpoints() {
		txs, nodeErr := a.UnconfirmedTxs(ctx, endpoint)
		if nodeErr != nil {
			err = nodeErr
			continue
		}
		anyResponded = true
		for _, tx := range txs {
			if isUpdateOf(tx, key) {
				found = append(found, tx)
			}
		}
	}
	if !anyResponded {
		return nil, err
	}
	return found, nil
}
