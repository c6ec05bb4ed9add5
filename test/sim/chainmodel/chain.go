// Package chainmodel is a model of a Cosmos SDK chain, its nodes, and a chain.Adapter for it.
//
// It models quorum, a full active set, unbonding, set changes that take effect two blocks later, jailing for downtime,
// tombstoning, key rotation, upgrades of x/upgrade and at a halt height, the peer topology, and nodes
// that lag. It does not model balances, fees, delegators or rounds.
package chainmodel

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Default parameters of x/slashing, as on the demo chain.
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
	unstakedAt  int64
	countedFrom int64 // first height whose missed block counts
}

// state is the application state after a block.
type state struct {
	validators []Validator
	plan       chain.Upgrade
	proposals  []proposal // by ID, from 1
}

func (s *state) clone() state {
	return state{validators: slices.Clone(s.validators), plan: s.plan, proposals: slices.Clone(s.proposals)}
}

func (s *state) validator(operator string) *Validator {
	for i := range s.validators {
		if s.validators[i].Operator == operator {
			return &s.validators[i]
		}
	}
	return nil
}

func (s *state) members() (set []chain.SetMember) {
	for _, v := range s.validators {
		if v.Status == chain.Bonded {
			set = append(set, chain.SetMember{Address: v.Key, Power: v.Power})
		}
	}
	return set
}

type block struct {
	chain.Commit
	state
	missed []string // operators
	forked bool     // the app hash in its header is that of the forked binary
}

// Chain is the replicated state and the running nodes. It is not safe for concurrent use.
type Chain struct {
	ID string
	// Jailed and DoubleSigned are called when the chain punishes a validator.
	Jailed, DoubleSigned func(Validator)
	// Unbonded is called when an unbonding ends.
	Unbonded func(Validator)
	// MaxValidators is the size of the active set, and UnbondingBlocks the length of an unbonding; 0 for no limit.
	MaxValidators   int
	UnbondingBlocks int64
	// PanicHeight is the block that only a fixed binary can execute; 0 for none.
	PanicHeight int64
	// ForkHeight is the first block for which a forked binary computes another app hash; 0 for none.
	ForkHeight int64
	// Window is the number of blocks in which missed blocks are counted. A validator may miss half of them.
	Window int64
	// Linked reports whether two nodes are peers; nil for a full mesh.
	Linked func(a, b *Node) bool
	// Late reports whether a vote is left out of a block that has a quorum without it; nil for never.
	Late    func() bool
	Mempool Mempool
	// Stakeless removes x/staking and x/slashing: only Appoint changes the set.
	Stakeless bool
	// Proposals are in their voting period.
	Proposals []chain.Proposal
	// DelegatorsVoteNo rejects the proposals that transactions submit.
	DelegatorsVoteNo bool
	// FailingVotes is the number of coming votes that fail in their block.
	FailingVotes int
	// HandlerTooEarly gives every binary that is not fixed the handler of a proposed upgrade. PanicHeight is then
	// the block after the vote.
	HandlerTooEarly bool

	blocks   []block             // by height; index 0 is the genesis
	sets     [][]chain.SetMember // by height, up to two above the last block
	crowd    []chain.SetMember   // at the end of each set
	nodes    []*Node
	results  map[string]result
	vote     *chain.Upgrade  // takes effect in the next block
	upgrades []chain.Upgrade // the plans whose blocks are decided
}

// New returns a chain on which the validators have signed the given number of blocks, one each interval until now.
func New(id string, validators []Validator, height int64, now time.Time, interval time.Duration) *Chain {
	genesis := state{validators: validators}
	c := &Chain{ID: id, blocks: []block{{state: genesis}}, Window: Window, results: map[string]result{}, Jailed: func(Validator) {}, DoubleSigned: func(Validator) {}}
	set, votes := genesis.members(), map[string]chain.Vote{}
	for _, m := range set {
		votes[m.Address] = chain.VoteForBlock
	}
	c.sets = append(c.sets, nil, set, set)
	for h := int64(1); h <= height; h++ {
		c.blocks = append(c.blocks, block{Commit: chain.Commit{Height: h, Time: now.Add(time.Duration(h-height) * interval), Votes: votes}, state: genesis})
		c.sets = append(c.sets, set)
	}
	return c
}

// AddCrowd adds members that always vote, and have neither a node nor a staking record. It must directly follow New.
func (c *Chain) AddCrowd(members []chain.SetMember) {
	c.crowd = members
	set := slices.Concat(c.sets[1], members)
	for height := 1; height < len(c.sets); height++ {
		c.sets[height] = set
	}
	for _, m := range members {
		c.blocks[1].Votes[m.Address] = chain.VoteForBlock // the blocks of New share their votes
	}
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

// Upgraded returns the last upgrade whose block is decided; its height is 0 before the first.
func (c *Chain) Upgraded() chain.Upgrade {
	if len(c.upgrades) == 0 {
		return chain.Upgrade{}
	}
	return c.upgrades[len(c.upgrades)-1]
}

// MaxMissed returns the number of blocks of the window that a validator may miss.
func (c *Chain) MaxMissed() int64 { return c.Window / 2 }

// SetWindow changes the slashing window. The model then counts the missed blocks from zero.
func (c *Chain) SetWindow(blocks int64) {
	c.Window = blocks
	for i := range c.head().validators {
		v := &c.head().validators[i]
		v.Missed, v.countedFrom = 0, c.Height()+1
	}
}

// Vote replaces the upgrade plan in the next block. A plan without a height cancels it. As in
// x/upgrade, a plan with the name of a completed upgrade has no effect.
func (c *Chain) Vote(plan chain.Upgrade) { c.vote = &plan }

// Version returns the version of the binary that can execute the block at a height, counted from 1.
func (c *Chain) Version(height int64) int {
	version := 1
	for _, u := range c.upgrades {
		if height >= u.Height {
			version++
		}
	}
	if at := c.Plan().Height; at > 0 && height >= at {
		version++
	}
	return version
}

// Advance lets the nodes catch up, and decides the next block if more than two thirds of the
// power vote. It reports whether there is a new block.
func (c *Chain) Advance(now time.Time) bool {
	c.Follow(now)
	height := c.Height() + 1
	set := c.Set(height)
	votes := make(map[string]chain.Vote, len(set.Members))
	var power int64
	var twice []string
	forked := c.mostlyForked(now)
	for _, m := range set.Members {
		votes[m.Address] = chain.VoteAbsent
		remote := false
		for _, n := range c.nodes {
			if n.Key != m.Address || !c.Votes(n, now) || c.forked(n.Disk) != forked || remote && n.Remote {
				continue
			}
			remote = remote || n.Remote
			if votes[m.Address] == chain.VoteForBlock {
				twice = append(twice, m.Address)
				continue
			}
			votes[m.Address], power, n.Disk.Signed = chain.VoteForBlock, power+m.Power, height
		}
	}
	for _, m := range c.crowd {
		votes[m.Address], power = chain.VoteForBlock, power+m.Power
	}
	total := set.TotalPower()
	if 3*power <= 2*total {
		return false
	}
	c.omitLateVotes(set, votes, power)
	c.commit(chain.Commit{Height: height, Time: now, Votes: votes}, twice, forked)
	c.Follow(now)
	return true
}

// omitLateVotes removes votes without which the block has a quorum. power is that of all votes.
func (c *Chain) omitLateVotes(set chain.Set, votes map[string]chain.Vote, power int64) {
	total := set.TotalPower()
	dispensable := func(m chain.SetMember) bool {
		return votes[m.Address] == chain.VoteForBlock && 3*(power-m.Power) > 2*total
	}
	omit := func(m chain.SetMember) { votes[m.Address], power = chain.VoteAbsent, power-m.Power }
	for _, n := range c.nodes {
		if n.VotesOneIn == 0 || set.Height%n.VotesOneIn == 0 {
			continue
		}
		if m, member := set.Find(n.Key); member && dispensable(m) {
			omit(m)
			n.Omitted++
		}
	}
	for _, m := range set.Members {
		if c.Late != nil && dispensable(m) && c.Late() {
			omit(m)
		}
	}
}

// commit appends a block. twice are the keys with two votes.
func (c *Chain) commit(commit chain.Commit, twice []string, forked bool) {
	b := block{Commit: commit, forked: forked, state: c.head().clone()}
	if b.plan.Height == b.Height {
		// The block of the upgrade stays empty, so that no result is visible before a node executes it.
		c.upgrades, b.plan = append(c.upgrades, b.plan), chain.Upgrade{}
	} else {
		c.execute(&b)
	}
	c.punish(&b, twice)
	c.seat(&b.state)
	c.endUnbondings(&b)
	c.blocks = append(c.blocks, b)
	c.sets = append(c.sets, append(b.members(), c.crowd...))
}

func (c *Chain) execute(b *block) {
	c.includeTxs(b)
	c.tally(b)
	if v := c.vote; v != nil && !c.completed(v.Name) && (v.Height == 0 || v.Height > b.Height) {
		b.plan = *v
	}
	c.vote = nil
}

func (c *Chain) completed(name string) bool {
	return slices.ContainsFunc(c.upgrades, func(u chain.Upgrade) bool { return u.Name == name })
}

func (c *Chain) punish(b *block, twice []string) {
	for i := range b.validators {
		v := &b.validators[i]
		if slices.Contains(twice, v.Key) && v.Status != chain.Tombstoned {
			v.Status = chain.Tombstoned
			c.DoubleSigned(*v)
		}
		if v.Status != chain.Bonded || c.Stakeless {
			continue
		}
		if left := b.Height - c.Window; left >= max(1, v.countedFrom) && slices.Contains(c.blocks[left].missed, v.Operator) {
			v.Missed--
		}
		if b.Votes[v.Key] == chain.VoteAbsent {
			b.missed = append(b.missed, v.Operator)
			v.Missed++
		}
		if v.Missed > c.MaxMissed() {
			v.Status, v.JailedUntil, v.Missed, v.countedFrom = chain.Jailed, b.Time.Add(jailTime), 0, b.Height+1
			c.Jailed(*v)
		}
	}
}

// Voting reports whether a vote has not taken effect yet.
func (c *Chain) Voting() bool {
	return c.vote != nil || slices.ContainsFunc(c.head().proposals, proposal.IsOpen)
}
