package steptest

import (
	"context"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Witness is the endpoint of a node that always follows the chain.
const Witness chain.Endpoint = "witness"

// fakeChain answers queries. A transaction panics.
type fakeChain struct {
	chain.Adapter
	chain.Rotator
	f *Fake
}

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
func (c fakeChain) Endpoints() (all []chain.Endpoint) {
	for o := range c.f.Validators {
		all = append(all, chain.Endpoint(strconv.Itoa(o)))
	}
	return all
}

// Node implements chain.Observer.
func (c fakeChain) Node(ctx context.Context, e chain.Endpoint) (n chain.Node, err error) {
	links, err := c.Links(ctx, e)
	c.f.Change(func() {
		n = chain.Node{Height: c.f.height(), Peers: len(links.Peers)}
		if o, parseErr := strconv.Atoi(string(e)); parseErr == nil {
			v := c.f.Validators[o]
			n.Address, n.CatchingUp = Address(v.NodeKey), v.CatchingUp
			if v.StuckAt > 0 {
				n.Height = v.StuckAt
			}
		}
		n.BlockTime = c.f.timeOf(n.Height)
	})
	return n, err
}

// Links implements chain.Linked. The nodes form a full mesh.
func (c fakeChain) Links(_ context.Context, e chain.Endpoint) (links chain.Links, err error) {
	links.ID = string(e)
	c.f.Change(func() {
		for o, v := range c.f.Validators {
			switch id, down := strconv.Itoa(o), v.Down || v.Pod == nil; {
			case id == links.ID && down:
				err = fault.New(fault.Transient, "the fake node does not respond")
			case id == links.ID && v.Isolated:
				links.Peers = nil
				return
			case id != links.ID && !down && !v.Isolated:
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
		for o, v := range c.f.Validators {
			if v.Status == chain.Bonded {
				set.Members = append(set.Members, chain.Member{Address: Address(o), Power: Power})
			}
		}
		if c.f.External > 0 {
			set.Members = append(set.Members, chain.Member{Address: "EXTERNAL", Power: c.f.External})
		}
	})
	return set, nil
}

// Commits implements chain.Observer.
func (c fakeChain) Commits(ctx context.Context, e chain.Endpoint, from, to int64) (all []chain.Commit, err error) {
	set, err := c.Set(ctx, e, to)
	c.f.Change(func() {
		for height := from; height <= to; height++ {
			votes := map[string]chain.Vote{}
			for _, m := range set.Members {
				votes[m.Address] = chain.ForBlock
			}
			for o, v := range c.f.Validators {
				if v.Status == chain.Bonded && v.Signs != nil && !v.Signs(height) {
					votes[Address(o)] = chain.Absent
				}
			}
			all = append(all, chain.Commit{Height: height, Time: c.f.timeOf(height), Votes: votes})
		}
	})
	return all, err
}

// Identity implements chain.Adapter. The operator is the ordinal.
func (fakeChain) Identity(k keys.Validator) (chain.Identity, error) {
	return chain.Identity{Operator: strconv.Itoa(k.Ordinal), Address: keys.Address(k.Consensus)}, nil
}

// Record implements chain.Adapter.
func (c fakeChain) Record(_ context.Context, id chain.Identity) (r chain.Record, err error) {
	o, err := strconv.Atoi(id.Operator)
	c.f.Change(func() {
		r = chain.Record{Status: c.f.Validators[o].Status, Power: Power, Height: c.f.height(), Address: Address(o), Foreign: id.Address != Address(o)}
	})
	return r, err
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
