package cosmos

import (
	"reflect"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Adapter implements chain.Adapter. It is safe for concurrent use.
type Adapter struct {
	*comet.Nodes
	settings
	maxJailWait time.Duration // longest wait for the end of a jail period
	// previewing is true in the copy of the adapter that Preview uses for its dry run of a transaction. A dry run must
	// not wait for a jail period to end.
	previewing bool

	mu            sync.Mutex
	reservedSlots map[string]int64    // voting power by operator address, for validators with a reserved slot in the active set
	operators     map[string]operator // cache of operatorFor, by consensus address
}

var (
	_ chain.Adapter           = (*Adapter)(nil)
	_ chain.BlockHashReporter = (*Adapter)(nil)
)

// New returns an adapter for the chain chainID, whose nodes serve RPC at endpoints. The package
// documentation lists the options, which are all optional. An error is a fault.Config that lists every
// problem. New sends no request.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint, clientOptions ...comet.Option) (*Adapter, error) {
	parsed, err := parseSettings(options)
	if err != nil {
		return nil, err
	}
	nodes, err := comet.NewNodes(chainID, endpoints, parsed.haltAfter, clientOptions...)
	if err != nil {
		return nil, err
	}
	nodes.BlocksOnDemand = parsed.blocksOnDemand
	return &Adapter{
		Nodes: nodes, settings: parsed, maxJailWait: 2 * time.Minute,
		reservedSlots: map[string]int64{}, operators: map[string]operator{},
	}, nil
}

// Identity implements chain.Adapter.
func (a *Adapter) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	op, err := a.operatorFor(validatorKeys)
	if err != nil {
		return chain.Identity{}, err
	}
	return op.identity(), nil
}

// operatorFor returns the account that signs for a validator. It caches the derived key.
func (a *Adapter) operatorFor(validatorKeys keys.Validator) (operator, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	address := keys.Address(validatorKeys.Consensus)
	if op, ok := a.operators[address]; ok && reflect.DeepEqual(op.sourceKeys, validatorKeys) {
		return op, nil
	}
	op, err := a.deriveOperator(validatorKeys)
	if err == nil {
		a.operators[address] = op
	}
	return op, err
}

func (o operator) identity() chain.Identity {
	return chain.Identity{Operator: o.valoper, Account: o.account, Address: o.consensusAddress, PubKey: o.consensusKey}
}
