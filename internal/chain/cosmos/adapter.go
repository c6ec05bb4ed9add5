package cosmos

import (
	"reflect"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Adapter implements chain.Adapter. It may be used by several goroutines.
type Adapter struct {
	*comet.Nodes
	settings
	jail time.Duration // the longest time that is waited for a jail to open
	// previewing is true for the copy that Preview makes, which must not wait for a jail period.
	previewing bool

	mu        sync.Mutex
	places    map[string]int64    // voting power of the operators with a reserved place in the set
	operators map[string]operator // by their validators' consensus addresses
}

var (
	_ chain.Adapter   = (*Adapter)(nil)
	_ chain.Historian = (*Adapter)(nil)
)

// New makes an adapter for the chain chainID, whose nodes' RPC is at endpoints;
// the first that answers is used. The options are those of the package's
// documentation, and all may be left out. An error is a fault.Config with every
// problem of the options. Nothing is asked of the nodes.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint, client ...comet.Option) (*Adapter, error) {
	s, err := parseSettings(options)
	if err != nil {
		return nil, err
	}
	nodes, err := comet.NewNodes(chainID, endpoints, s.haltAfter, client...)
	if err != nil {
		return nil, err
	}
	nodes.OnDemand = s.onDemand
	return &Adapter{Nodes: nodes, settings: s, jail: 2 * time.Minute, places: map[string]int64{}, operators: map[string]operator{}}, nil
}

// Identity implements chain.Adapter.
func (a *Adapter) Identity(k keys.Validator) (chain.Identity, error) {
	op, err := a.operator(k)
	if err != nil {
		return chain.Identity{}, err
	}
	return op.identity(), nil
}

// operator returns who signs for a validator. Its key is derived once.
func (a *Adapter) operator(k keys.Validator) (operator, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	address := keys.Address(k.Consensus)
	if op, ok := a.operators[address]; ok && reflect.DeepEqual(op.from, k) {
		return op, nil
	}
	op, err := a.settings.operator(k)
	if err == nil {
		a.operators[address] = op
	}
	return op, err
}

func (o operator) identity() chain.Identity {
	return chain.Identity{Operator: o.valoper, Account: o.account, Address: o.address, PubKey: o.consensus}
}

// atOnce runs functions at the same time and returns the first error in the
// order of the arguments.
func atOnce(fs ...func() error) error {
	errs := make([]error, len(fs))
	var wg sync.WaitGroup
	for i, f := range fs {
		wg.Go(func() { errs[i] = f() })
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
