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
}

// Node is a running node process.
type Node struct {
	// Host is the name in the node's RPC endpoint; empty when the RPC does not answer.
	Host    string
	Disk    *Disk
	Version int
	// Fixed nodes can execute the block at Chain.PanicHeight.
	Fixed bool
	// Key is the consensus address that the node signs with.
	Key string
	// Mute nodes follow the chain and never vote.
	Mute bool
	// Isolated nodes have no peers: they answer queries and fall behind.
	Isolated bool
	// ExitsAtUpgrade makes the process end at the upgrade height. Other nodes keep their RPC open.
	ExitsAtUpgrade bool
	// SyncsAt is when the node can have caught up, and VotesAt when it starts to vote.
	SyncsAt, VotesAt time.Time

	// Synced is false while the node reports catching_up.
	Synced bool
	// Failure is the last log line of a node whose consensus has failed.
	Failure string
	// Exited is true when the process has ended with Failure.
	Exited bool
}

// Start starts a node. A binary that cannot execute the node's next block exits at once.
func (c *Chain) Start(n *Node) {
	if n.Failure = n.Disk.Damage; c.Panics(n) {
		n.Failure = panicMessage
	}
	if n.Exited = n.Failure != ""; n.Exited {
		return
	}
	if d := n.Disk; d.Executed > 0 && c.Version(d.Executed+1) != n.Version && (n.Version == 2 || d.Stored >= c.upgraded.Height && c.upgraded.Height > 0) {
		n.Failure, n.Exited = c.mismatch(n), true
		return
	}
	c.nodes = append(c.nodes, n)
}

const panicMessage = "panic: runtime error: index out of range"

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
	return n.Synced && !n.Mute && !n.Isolated && n.Failure == "" && !now.Before(n.VotesAt) && n.Disk.Executed == c.Height()
}

// mismatch returns the error of x/upgrade for a binary that cannot execute its next block.
func (c *Chain) mismatch(n *Node) string {
	switch {
	case n.Version == 2:
		return `BINARY UPDATED BEFORE TRIGGER! UPGRADE "v2" - in binary but not executed on chain. Downgrade your binary`
	case n.Disk.Executed >= c.upgraded.Height:
		return fmt.Sprintf("wrong app version 1, upgrade handler is missing for %s upgrade plan", c.upgraded.Name)
	}
	return fmt.Sprintf(`UPGRADE %q NEEDED at height: %d: `, c.upgraded.Name, c.upgraded.Height)
}

// peers returns the number of a node's peers.
func (c *Chain) peers(n *Node) (count int) {
	for _, other := range c.nodes {
		if other != n && !other.Isolated && !n.Isolated {
			count++
		}
	}
	return count
}

// follow lets every node that has a peer execute the decided blocks.
func (c *Chain) follow(now time.Time) {
	for _, n := range c.nodes {
		if n.Failure != "" || now.Before(n.SyncsAt) || c.peers(n) == 0 {
			continue
		}
		d := n.Disk
		if d.Stored == 0 && c.upgraded.Height > 0 && n.Version == 2 {
			// State sync, since the new binary cannot execute the blocks before the upgrade.
			d.Earliest, d.Executed = c.upgraded.Height, c.upgraded.Height-1
		}
		for d.Executed < c.Height() && n.Failure == "" {
			switch d.Stored = d.Executed + 1; {
			case c.Version(d.Stored) != n.Version:
				n.Failure, n.Exited = c.mismatch(n), n.ExitsAtUpgrade || n.Version == 2 || !n.Synced
			case c.Panics(n):
				n.Failure, n.Exited = panicMessage, n.ExitsAtUpgrade || !n.Synced
			default:
				d.Executed++
			}
		}
		n.Synced = true
	}
	c.nodes = slices.DeleteFunc(c.nodes, func(n *Node) bool { return n.Exited })
}
