package chainmodel

import (
	"fmt"
	"time"
)

// This file models an upgrade without a vote: the setting halt-height, and a forked binary that
// computes another app hash. Nodes with different app hashes do not accept each other's proposals.

// computedHash is the kind of app hash that a node has computed for a block.
type computedHash struct {
	height int64
	forked bool
}

func (n *Node) halts(height int64) bool {
	return n.HaltHeight > 0 && (height > n.HaltHeight || height == n.HaltHeight && !n.HaltsLate)
}

func (n *Node) haltMessage() string {
	return fmt.Sprintf("halt per configuration height %d time 0", n.HaltHeight)
}

// forked reports whether a volume has the app hash of the forked binary. Restored data has the chain's.
func (c *Chain) forked(d *Disk) bool {
	if d.computed.height == d.Executed {
		return d.computed.forked
	}
	return c.blocks[min(d.Executed+1, c.Height())].forked
}

// Forked reports whether the chain has continued with the app hash of the forked binary.
func (c *Chain) Forked() bool { return c.blocks[c.Height()].forked }

// sides returns the voting power behind each app hash for the next block.
func (c *Chain) sides(now time.Time) (plain, forked int64) {
	if c.ForkHeight == 0 {
		return 0, 0
	}
	set := c.Set(c.Height() + 1)
	for _, n := range c.nodes {
		switch m, _ := set.Find(n.Key); {
		case !c.Votes(n, now):
		case c.forked(n.Disk):
			forked += m.Power
		default:
			plain += m.Power
		}
	}
	return plain, forked
}

func (c *Chain) mostlyForked(now time.Time) bool {
	plain, forked := c.sides(now)
	return forked > plain
}

// Split reports whether validators vote with different app hashes.
func (c *Chain) Split(now time.Time) bool {
	plain, forked := c.sides(now)
	return plain > 0 && forked > 0
}
