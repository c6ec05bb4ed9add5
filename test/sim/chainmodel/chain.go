// Package chainmodel is a model of a Cosmos SDK chain, its nodes, and a chain.Adapter for it.
//
// It models quorum, set changes that take effect two blocks later, jailing for downtime,
// tombstoning, key rotation, one upgrade of x/upgrade, and nodes that lag. It does not model
// balances, fees, delegators, rounds or the peer-to-peer topology.
package chainmodel

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Parameters of x/slashing, as on the demo chain.
const (
	// Window is the number of blocks in which missed blocks are counted.
	Window = 120
	// MaxMissed is the number of blocks of the window that a validator may miss.
	MaxMissed = 60

	jailTime = 10 * time.Second
)

// Validator is a record of x/staking and x/slashing.
type Validator struct {
	Operator    string
	Key         string // consensus address
	Power       int64
	Status      chain.Status
	JailedUntil time.Time
	Missed      int64 // in the window
	sequence    int64
	countedFrom int64 // first height whose missed block counts
}

// state is the application state after a block.
type state struct {
	validators []Validator
	plan       chain.Upgrade
}

func (s *state) validator(operator string) *Validator {
	for i := range s.validators {
		if s.validators[i].Operator == operator {
			return &s.validators[i]
		}
	}
	return nil
}

func (s *state) members() (set []chain.Member) {
	for _, v := range s.validators {
		if v.Status == chain.Bonded {
			set = append(set, chain.Member{Address: v.Key, Power: v.Power})
		}
	}
	return set
}

type block struct {
	chain.Commit
	state
	missed []string // operators
}

// Chain is the replicated state and the running nodes. It is not safe for concurrent use.
type Chain struct {
	ID string
	// Jailed and DoubleSigned are called when the chain punishes a validator.
	Jailed, DoubleSigned func(Validator)
	// PanicHeight is the block that only a fixed binary can execute; 0 for none.
	PanicHeight int64
	Mempool     Mempool

	blocks   []block          // by height; index 0 is the genesis
	sets     [][]chain.Member // by height, up to two above the last block
	nodes    []*Node
	results  map[string]result
	vote     *chain.Upgrade // takes effect in the next block
	upgraded chain.Upgrade  // the plan whose block is decided
}

// New returns a chain on which the validators have signed the given number of blocks, one each second until now.
func New(id string, validators []Validator, height int64, now time.Time) *Chain {
	genesis := state{validators: validators}
	c := &Chain{ID: id, blocks: []block{{state: genesis}}, results: map[string]result{}, Jailed: func(Validator) {}, DoubleSigned: func(Validator) {}}
	set, votes := genesis.members(), map[string]chain.Vote{}
	for _, m := range set {
		votes[m.Address] = chain.ForBlock
	}
	c.sets = append(c.sets, nil, set, set)
	for h := int64(1); h <= height; h++ {
		c.blocks = append(c.blocks, block{Commit: chain.Commit{Height: h, Time: now.Add(time.Duration(h-height) * time.Second), Votes: votes}, state: genesis})
		c.sets = append(c.sets, set)
	}
	return c
}

// Height returns the height of the last decided block.
func (c *Chain) Height() int64 { return int64(len(c.blocks) - 1) }

// Commit returns the commit of a decided block.
func (c *Chain) Commit(height int64) chain.Commit { return c.blocks[height].Commit }

// Set returns the consensus set of a height, which is at most two above Height.
func (c *Chain) Set(height int64) chain.Set {
	return chain.Set{Height: height, Members: c.sets[height]}
}

func (c *Chain) head() *state { return &c.blocks[c.Height()].state }

// Validators returns the records after the last block. The caller must not modify them.
func (c *Chain) Validators() []Validator { return c.head().validators }

// Validator returns the record of an operator after the last block.
func (c *Chain) Validator(operator string) Validator {
	if v := c.head().validator(operator); v != nil {
		return *v
	}
	return Validator{Operator: operator, Status: chain.Unstaked}
}

// Plan returns the upgrade that is planned and whose block is not decided yet.
func (c *Chain) Plan() chain.Upgrade { return c.head().plan }

// Upgraded returns the upgrade whose block is decided; its height is 0 before that.
func (c *Chain) Upgraded() chain.Upgrade { return c.upgraded }

// Vote replaces the upgrade plan in the next block. A plan without a height cancels it. The
// model has two binaries, so a vote after the upgrade has no effect.
func (c *Chain) Vote(plan chain.Upgrade) { c.vote = &plan }

// Version returns the version of the binary that can execute the block at a height: 1 or 2.
func (c *Chain) Version(height int64) int {
	if at := max(c.upgraded.Height, c.Plan().Height); at > 0 && height >= at {
		return 2
	}
	return 1
}

// Advance lets the nodes catch up, and decides the next block if more than two thirds of the
// power vote. It reports whether there is a new block.
func (c *Chain) Advance(now time.Time) bool {
	c.follow(now)
	height := c.Height() + 1
	set := c.Set(height)
	votes := make(map[string]chain.Vote, len(set.Members))
	var power int64
	var twice []string
	for _, m := range set.Members {
		votes[m.Address] = chain.Absent
		for _, n := range c.nodes {
			if n.Key != m.Address || !c.Votes(n, now) {
				continue
			}
			if votes[m.Address] == chain.ForBlock {
				twice = append(twice, m.Address)
				continue
			}
			votes[m.Address], power, n.Disk.Signed = chain.ForBlock, power+m.Power, height
		}
	}
	if 3*power <= 2*set.Power() {
		return false
	}
	c.commit(chain.Commit{Height: height, Time: now, Votes: votes}, twice)
	c.follow(now)
	return true
}

// commit appends a block. twice are the keys with two votes.
func (c *Chain) commit(commit chain.Commit, twice []string) {
	b := block{Commit: commit, state: state{validators: slices.Clone(c.head().validators), plan: c.Plan()}}
	if b.plan.Height == b.Height {
		// The block of the upgrade stays empty, so that no result is visible before a node executes it.
		c.upgraded, b.plan = b.plan, chain.Upgrade{}
	} else {
		c.execute(&b)
	}
	c.punish(&b, twice)
	c.blocks = append(c.blocks, b)
	c.sets = append(c.sets, b.members())
}

func (c *Chain) execute(b *block) {
	c.includeTxs(b)
	if v := c.vote; v != nil && c.upgraded.Height == 0 && (v.Height == 0 || v.Height > b.Height) {
		b.plan = *v
	}
	c.vote = nil
}

func (c *Chain) punish(b *block, twice []string) {
	for i := range b.validators {
		v := &b.validators[i]
		if slices.Contains(twice, v.Key) && v.Status != chain.Tombstoned {
			v.Status = chain.Tombstoned
			c.DoubleSigned(*v)
		}
		if v.Status != chain.Bonded {
			continue
		}
		if left := b.Height - Window; left >= max(1, v.countedFrom) && slices.Contains(c.blocks[left].missed, v.Operator) {
			v.Missed--
		}
		if b.Votes[v.Key] == chain.Absent {
			b.missed = append(b.missed, v.Operator)
			v.Missed++
		}
		if v.Missed > MaxMissed {
			v.Status, v.JailedUntil, v.Missed, v.countedFrom = chain.Jailed, b.Time.Add(jailTime), 0, b.Height+1
			c.Jailed(*v)
		}
	}
}

// Voting reports whether a vote has not taken effect yet.
func (c *Chain) Voting() bool { return c.vote != nil }
