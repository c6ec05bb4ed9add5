package steptest

import (
	"context"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// ObserverEndpoint is the endpoint of a fake non-validator node that always has the latest block. It plays the role of a
// witness: an extra RPC node that the user lists in spec.chain.witnesses to confirm the chain's state.
const ObserverEndpoint chain.Endpoint = "witness"

// fakeChain is a chain adapter that answers queries from the fields of a Fake. The endpoint of each validator's node is
// the validator's ordinal, such as "2". The embedded interfaces are nil, so sending a transaction panics.
type fakeChain struct {
	chain.Adapter
	chain.KeyRotator
	fake *Fake
}

// height returns the chain's current height, which rises by one each second until LastBlock.
func (f *Fake) height() int64 {
	height := StartHeight + int64(time.Since(f.startTime)/time.Second)
	if f.LastBlock > 0 {
		return min(height, f.LastBlock)
	}
	return height
}

func (f *Fake) timeOf(height int64) time.Time {
	return f.startTime.Add(time.Duration(height-StartHeight) * time.Second)
}

// Endpoints implements chain.Adapter.
func (c fakeChain) Endpoints() (endpoints []chain.Endpoint) {
	for ordinal := range c.fake.Validators {
		endpoints = append(endpoints, chain.Endpoint(strconv.Itoa(ordinal)))
	}
	return endpoints
}

// Node implements chain.Observer.
func (c fakeChain) Node(ctx context.Context, endpoint chain.Endpoint) (node chain.Node, err error) {
	links, err := c.Links(ctx, endpoint)
	c.fake.Change(func() {
		node = chain.Node{Height: c.fake.height(), Earliest: c.fake.EarliestBlock, Peers: len(links.Peers)}
		if ordinal, parseErr := strconv.Atoi(string(endpoint)); parseErr == nil {
			validator := c.fake.Validators[ordinal]
			node.Address, node.CatchingUp = Address(validator.NodeKeyNumber), validator.CatchingUp
			if validator.Status == chain.Bonded && validator.NodeKeyNumber == ordinal {
				node.VotingPower = VotingPower
			}
			if validator.StuckAtHeight > 0 {
				node.Height = validator.StuckAtHeight
			}
		}
		node.BlockTime = c.fake.timeOf(node.Height)
	})
	return node, err
}

// Links implements chain.PeerReporter.
func (c fakeChain) Links(_ context.Context, endpoint chain.Endpoint) (links chain.PeerConnections, err error) {
	links.ID = string(endpoint)
	own, _ := strconv.Atoi(links.ID) // an endpoint without an ordinal takes the first place in a line
	c.fake.Change(func() {
		for ordinal, validator := range c.fake.Validators {
			switch id, down := strconv.Itoa(ordinal), validator.IsUnreachable || validator.Pod == nil; {
			case id == links.ID && down:
				err = fault.New(fault.Transient, "the fake node does not respond")
			case id == links.ID && validator.HasNoPeers:
				links.Peers = nil
				return
			case c.fake.IsLine && ordinal != own-1 && ordinal != own+1:
			case id != links.ID && !down && !validator.HasNoPeers:
				links.Peers = append(links.Peers, chain.Peer{ID: id})
			}
		}
	})
	return links, err
}

// Phase implements chain.PhaseReporter.
func (c fakeChain) Phase(context.Context, chain.Endpoint) (chain.ConsensusPhase, error) {
	if c.fake.IsIdle {
		return chain.PhaseIdle, nil
	}
	return chain.PhaseDeciding, nil
}

// Set implements chain.Observer.
func (c fakeChain) Set(_ context.Context, _ chain.Endpoint, height int64) (chain.Set, error) {
	set := chain.Set{Height: height}
	c.fake.Change(func() {
		for ordinal, validator := range c.fake.Validators {
			if validator.Status == chain.Bonded {
				set.Members = append(set.Members, chain.SetMember{Address: Address(ordinal), Power: VotingPower})
			}
		}
		if c.fake.ExternalPower > 0 {
			set.Members = append(set.Members, chain.SetMember{Address: "EXTERNAL", Power: c.fake.ExternalPower})
		}
	})
	return set, nil
}

// Commits implements chain.Observer.
func (c fakeChain) Commits(ctx context.Context, endpoint chain.Endpoint, from, to int64) (commits []chain.Commit, err error) {
	set, err := c.Set(ctx, endpoint, to)
	c.fake.Change(func() {
		for height := from; height <= to; height++ {
			votes := map[string]chain.Vote{}
			for _, member := range set.Members {
				votes[member.Address] = chain.VoteForBlock
			}
			for ordinal, validator := range c.fake.Validators {
				if validator.Status == chain.Bonded && validator.Signs != nil && !validator.Signs(height) {
					votes[Address(ordinal)] = chain.VoteAbsent
				}
			}
			commits = append(commits, chain.Commit{Height: height, Time: c.fake.timeOf(height), Votes: votes})
		}
	})
	return commits, err
}

// Identity implements chain.Adapter. The fake operator address is the validator's ordinal.
func (fakeChain) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	return chain.Identity{Operator: strconv.Itoa(validatorKeys.Ordinal), Address: keys.Address(validatorKeys.Consensus)}, nil
}

// Record implements chain.Adapter.
func (c fakeChain) Record(_ context.Context, id chain.Identity) (record chain.StakingRecord, err error) {
	ordinal, err := strconv.Atoi(id.Operator)
	c.fake.Change(func() {
		record = chain.StakingRecord{
			Status:  c.fake.Validators[ordinal].Status,
			Power:   VotingPower,
			Height:  c.fake.height(),
			Address: Address(ordinal),
			Foreign: id.Address != Address(ordinal),
		}
	})
	return record, err
}

// MissableBlocks implements chain.DowntimeLimiter.
func (c fakeChain) MissableBlocks(context.Context, chain.Identity) (int64, error) {
	return c.fake.BlocksUntilJail, nil
}

// PreflightRotate implements chain.KeyRotator.
func (fakeChain) PreflightRotate(context.Context, chain.OperatorRequest) error { return nil }

// AppliedUpgrade implements chain.UpgradeHistory.
func (c fakeChain) AppliedUpgrade(context.Context, chain.Endpoint, string) (int64, error) {
	return c.fake.UpgradeHeight, nil
}

// Outcome implements chain.Adapter. Every transaction stays pending.
func (c fakeChain) Outcome(context.Context, chain.InFlightTx) (chain.TxOutcome, error) {
	return chain.TxOutcome{State: chain.TxPending, Height: c.fake.height()}, nil
}
