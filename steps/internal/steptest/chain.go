package steptest

import (
	"context"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// ObserverEndpoint is the endpoint of a fake non-validator node that always has the latest block.
const Witness chain.Endpoint = "witness"

// fakeChain is a chain adapter that answers queries from the fields of a Fake. The endpoint of each validator's node is
// its ordinal. The embedded interfaces are nil, so sending a transaction panics.
type fakeChain struct {
	chain.Adapter
	chain.Rotator
	f *Fake
}

// height returns the chain's current height, which rises by one each second until LastBlock.
func (f *Fake) height() int64 {
	height := Height + int64(time.Since(f.began)/time.Second)
	if f.LastBlock > 0 {
		return min(height, f.LastBlock)
	}
	return height
}

func (f *Fake) timeOf(height int64) time.Time {
	return f.began.Add(time.Duration(height-Height) * time.Second)
}

// Endpoints implements chain.Adapter.
func (c fakeChain) Endpoints() (endpoints []chain.Endpoint) {
	for ordinal := range c.f.Validators {
		endpoints = append(endpoints, chain.Endpoint(strconv.Itoa(ordinal)))
	}
	return endpoints
}

// Node implements chain.Observer.
func (c fakeChain) Node(ctx context.Context, endpoint chain.Endpoint) (node chain.Node, err error) {
	links, err := c.Links(ctx, endpoint)
	c.f.Change(func() {
		node = chain.Node{Height: c.f.height(), Peers: len(links.Peers)}
		if ordinal, parseErr := strconv.Atoi(string(endpoint)); parseErr == nil {
			validator := c.f.Validators[ordinal]
			node.Address, node.CatchingUp = Address(validator.NodeKey), validator.CatchingUp
			if validator.StuckAt > 0 {
				node.Height = validator.StuckAt
			}
		}
		node.BlockTime = c.f.timeOf(node.Height)
	})
	return node, err
}

// Links implements chain.Linked. The nodes form a full mesh.
func (c fakeChain) Links(_ context.Context, endpoint chain.Endpoint) (links chain.Links, err error) {
	links.ID = string(endpoint)
	c.f.Change(func() {
		for ordinal, validator := range c.f.Validators {
			switch id, down := strconv.Itoa(ordinal), validator.Down || validator.Pod == nil; {
			case id == links.ID && down:
				err = fault.New(fault.Transient, "the fake node does not respond")
			case id == links.ID && validator.Isolated:
				links.Peers = nil
				return
			case id != links.ID && !down && !validator.Isolated:
				links.Peers = append(links.Peers, chain.Peer{ID: id})
			}
		}
	})
	return links, err
}

// Phase implements chain.Phased.
func (c fakeChain) Phase(context.Context, chain.Endpoint) (chain.Phase, error) {
	if c.f.Idle {
		return chain.Idle, nil
	}
	return chain.Deciding, nil
}

// Set implements chain.Observer.
func (c fakeChain) Set(_ context.Context, _ chain.Endpoint, height int64) (chain.Set, error) {
	set := chain.Set{Height: height}
	c.f.Change(func() {
		for ordinal, validator := range c.f.Validators {
			if validator.Status == chain.Bonded {
				set.Members = append(set.Members, chain.Member{Address: Address(ordinal), Power: Power})
			}
		}
		if c.f.External > 0 {
			set.Members = append(set.Members, chain.Member{Address: "EXTERNAL", Power: c.f.External})
		}
	})
	return set, nil
}

// Commits implements chain.Observer.
func (c fakeChain) Commits(ctx context.Context, endpoint chain.Endpoint, from, to int64) (commits []chain.Commit, err error) {
	set, err := c.Set(ctx, endpoint, to)
	c.f.Change(func() {
		for height := from; height <= to; height++ {
			votes := map[string]chain.Vote{}
			for _, member := range set.Members {
				votes[member.Address] = chain.ForBlock
			}
			for ordinal, validator := range c.f.Validators {
				if validator.Status == chain.Bonded && validator.Signs != nil && !validator.Signs(height) {
					votes[Address(ordinal)] = chain.Absent
				}
			}
			commits = append(commits, chain.Commit{Height: height, Time: c.f.timeOf(height), Votes: votes})
		}
	})
	return commits, err
}

// Identity implements chain.Adapter. The fake operator address is the validator's ordinal.
func (fakeChain) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	return chain.Identity{Operator: strconv.Itoa(validatorKeys.Ordinal), Address: keys.Address(validatorKeys.Consensus)}, nil
}

// Record implements chain.Adapter.
func (c fakeChain) Record(_ context.Context, id chain.Identity) (record chain.Record, err error) {
	ordinal, err := strconv.Atoi(id.Operator)
	c.f.Change(func() {
		record = chain.Record{
			Status:  c.f.Validators[ordinal].Status,
			Power:   Power,
			Height:  c.f.height(),
			Address: Address(ordinal),
			Foreign: id.Address != Address(ordinal),
		}
	})
	return record, err
}

// MayMiss implements chain.Jailer.
func (c fakeChain) MayMiss(context.Context, chain.Identity) (int64, error) { return c.f.MayMiss, nil }

// PreflightRotate implements chain.Rotator.
func (fakeChain) PreflightRotate(context.Context, chain.UnstakeRequest) error { return nil }

// AppliedUpgrade implements chain.UpgradeHistory.
func (c fakeChain) AppliedUpgrade(context.Context, chain.Endpoint, string) (int64, error) {
	return c.f.UpgradedAt, nil
}

// Outcome implements chain.Adapter. Every transaction stays pending.
func (c fakeChain) Outcome(context.Context, chain.InFlight) (chain.Outcome, error) {
	return chain.Outcome{State: chain.TxPending, Height: c.f.height()}, nil
}
