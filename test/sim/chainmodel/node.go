package chainmodel

import (
	"fmt"
	"slices"
	"time"
)

// Disk is the volume of a node.
type Disk struct {
	Earliest int64 // first block in the block store
	Stored   int64 // last block in the block store
	Executed int64 // last block that the application has committed
	Signed   int64 // height in priv_validator_state.json
	// Damage is the error with which no node starts on the data.
	Damage string
	// Diverged is true when the app hash after the last executed block is wrong.
	Diverged bool

	computed computedHash
	stuckAt  int64 // the last height at which a node on it was stuck
}

// Node is a running node process.
type Node struct {
	// Host is the name in the node's RPC endpoint; empty when the RPC does not answer.
	Host    string
	Disk    *Disk
	Version int
	// Fixed nodes can execute the block at Chain.PanicHeight.
	Fixed bool
	// Forked nodes compute another app hash from Chain.ForkHeight on.
	Forked bool
	// HaltHeight is the first block that the node refuses to execute; 0 for none.
	HaltHeight int64
	// HaltsLate nodes execute that block, and refuse the next one.
	HaltsLate bool
	// HaltVariable follows from the name that the binary reports; empty if it reports none.
	HaltVariable string
	// HidesConfig nodes run neither a gRPC nor a REST server.
	HidesConfig bool
	// Key is the consensus address that the node signs with.
	Key string
	// Remote nodes get their signatures from the one signer of their key, which signs each block once.
	Remote bool
	// Mute nodes follow the chain and never vote.
	Mute bool
	// VotesOneIn, if set, is the distance between the blocks for which the node votes in time. Its other votes count only
	// if the quorum needs them. Omitted is the number of those that have not counted.
	VotesOneIn, Omitted int64
	// ForgetsProposals nodes do not vote for the block within which they first restart.
	ForgetsProposals bool
	// Isolated nodes have no peers: they answer queries and fall behind.
	Isolated bool
	// ExitsAtUpgrade makes the process end at the upgrade height. Other nodes keep their RPC open.
	ExitsAtUpgrade bool
	// ListensAt is when the process has loaded its data, and opens its RPC and P2P ports.
	ListensAt time.Time
	// SyncsAt is when the node can have caught up, and VotesAt when it starts to vote.
	SyncsAt, VotesAt time.Time

	// Synced is false while the node reports catching_up.
	Synced bool
	// Failure is the last log line of a node whose consensus has failed.
	Failure string
	// Exited is true when the process has ended with Failure.
	Exited bool

	loading bool  // until ListensAt
	stuckAt int64 // the block for which it does not vote
	cutOff  bool  // it has no path to the strongest group of validators
	unheard bool  // no such path relays votes
}

// Start starts a node. A binary that cannot execute the node's next block exits at once.
func (c *Chain) Start(n *Node) {
	n.Failure = n.Disk.Damage
	if c.Panics(n) {
		n.Failure = c.panicMessage()
	} else if n.Disk.Stored > n.Disk.Executed && n.halts(n.Disk.Stored) {
		n.Failure = n.haltMessage()
	}
	n.Exited = n.Failure != ""
	if n.Exited {
		return
	}
	if d := n.Disk; d.Executed > 0 && (n.Version > c.Version(d.Executed+1) || n.Version < c.Version(d.Stored)) {
		n.Failure, n.Exited = c.mismatch(n), true
		return
	}
	if d := n.Disk; n.ForgetsProposals && d.Executed > 0 && d.stuckAt <= d.Executed {
		n.stuckAt, d.stuckAt = d.Executed+1, d.Executed+1
	}
	n.loading = !n.ListensAt.IsZero()
	c.nodes = append(c.nodes, n)
}

const beforeTrigger = `BINARY UPDATED BEFORE TRIGGER! UPGRADE "v%d" - in binary but not executed on chain. Downgrade your binary`

func (c *Chain) panicMessage() string {
	if c.HandlerTooEarly {
		return fmt.Sprintf(beforeTrigger, c.Version(c.PanicHeight)+1)
	}
	return "panic: runtime error: index out of range"
}

// Panics reports whether a node has stored a block on which its binary panics.
func (c *Chain) Panics(n *Node) bool {
	return !n.Fixed && n.Disk.Stored == c.PanicHeight && n.Disk.Executed == c.PanicHeight-1
}

// Stop ends a node's process.
func (c *Chain) Stop(n *Node) {
	c.nodes = slices.DeleteFunc(c.nodes, func(other *Node) bool { return other == n })
}

// Nodes returns the running nodes. The caller must not modify the slice.
func (c *Chain) Nodes() []*Node { return c.nodes }

// Votes reports whether a running node votes for the next block if its key is in the set.
func (c *Chain) Votes(n *Node, now time.Time) bool {
	return n.Synced && !n.Mute && !n.stuck() && !n.Isolated && !n.unheard && n.Failure == "" && !now.Before(n.VotesAt) && n.Disk.Executed == c.Height()
}

func (n *Node) stuck() bool { return n.stuckAt > n.Disk.Executed }

// mismatch returns the error of x/upgrade for a binary that cannot execute its next block.
func (c *Chain) mismatch(n *Node) string {
	if n.Version > c.Version(n.Disk.Executed+1) {
		return fmt.Sprintf(beforeTrigger, n.Version)
	}
	u := c.upgrades[n.Version-1]
	if n.Disk.Executed >= u.Height {
		return fmt.Sprintf("wrong app version %d, upgrade handler is missing for %s upgrade plan", n.Version, u.Name)
	}
	return fmt.Sprintf(`UPGRADE %q NEEDED at height: %d: `, u.Name, u.Height)
}

// Follow lets every node that has a peer execute the decided blocks.
func (c *Chain) Follow(now time.Time) {
	for _, n := range c.nodes {
		n.loading = now.Before(n.ListensAt)
	}
	c.partition()
	for _, n := range c.nodes {
		if !n.Synced && n.Failure == "" && !now.Before(n.SyncsAt) && n.Disk.Stored > n.Disk.Executed {
			c.executeNext(n) // the handshake replays the last stored block, and needs no peer
		}
		decided := n.Synced && n.Disk.Signed == c.Height() // with more than two thirds of the power, it needs no peer
		if n.Failure != "" || now.Before(n.SyncsAt) || n.cutOff || !decided && len(c.Peers(n)) == 0 && !c.onlyValidator(n) {
			continue
		}
		d := n.Disk
		if at := c.Upgraded().Height; d.Stored == 0 && at > 0 && n.Version == c.Version(at) {
			// State sync, since the new binary cannot execute the blocks before the upgrade.
			d.Earliest, d.Executed = at, at-1
		}
		for d.Executed < c.Height() && n.Failure == "" {
			c.executeNext(n)
		}
		n.Synced = true
	}
	running := len(c.nodes)
	c.nodes = slices.DeleteFunc(c.nodes, func(n *Node) bool { return n.Exited })
	if len(c.nodes) < running {
		c.partition() // a node that has exited relays no vote for the next block
	}
}

// onlyValidator reports whether a node has the only key of the set. CometBFT then waits for no peer.
func (c *Chain) onlyValidator(n *Node) bool {
	set := c.sets[c.Height()+1]
	return len(set) == 1 && set[0].Address == n.Key
}

// executeNext lets a node execute its next block, or fail on it.
func (c *Chain) executeNext(n *Node) {
	d, exits := n.Disk, n.ExitsAtUpgrade || !n.Synced
	if c.blocks[d.Executed+1].forked != c.forked(d) {
		d.Damage, d.Diverged = "wrong Block.Header.AppHash", true
		n.Failure = d.Damage
		return
	}
	d.Stored = d.Executed + 1
	switch {
	case c.Version(d.Stored) != n.Version:
		n.Failure, n.Exited = c.mismatch(n), exits || n.Version > c.Version(d.Stored)
	case n.halts(d.Stored):
		n.Failure, n.Exited = n.haltMessage(), exits
	case c.Panics(n):
		n.Failure, n.Exited = c.panicMessage(), exits
	default:
		d.Executed++
		d.computed = computedHash{d.Executed, n.Forked && c.ForkHeight > 0 && d.Executed >= c.ForkHeight}
	}
}
