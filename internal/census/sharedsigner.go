package census

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Several nodes may sign for one validator through a remote signer. The nodes after the first are called further
// nodes. A signature does not show which node sent it, so each node is evaluated by its pod, its height and the
// key that it reports.

// Nodes returns the validators, their further nodes and the followers (nodes without a stake). Do not sum voting
// power over the result, because each further node repeats its validator's power.
func (c *Census) Nodes() []Validator { return append(slices.Clip(c.Validators), c.Further...) }

// NodesOf returns all nodes that sign for a node's validator.
func (c *Census) NodesOf(v Validator) []Validator {
	if !v.SharesSigner {
		return []Validator{v}
	}
	order := c.Units.Order
	return slices.DeleteFunc(c.Nodes(), func(other Validator) bool {
		return order.ValidatorOf(other.Ordinal) != order.ValidatorOf(v.Ordinal)
	})
}

// Serves reports whether a node's pod is ready, and the node is synced and reports its validator's key.
func (c *Census) Serves(v Validator) bool {
	synced, _ := c.Synced(&v)
	return synced && workload.Ready(v.Pod)
}

// Serving returns a node of v's validator for which Serves is true, or v if there is none.
func (c *Census) Serving(v Validator) Validator {
	if !v.SharesSigner {
		return v
	}
	for _, node := range c.NodesOf(v) {
		if c.Serves(node) {
			return node
		}
	}
	return v
}

// Redundant reports whether a node is known not to vote, while its validator signs through another node.
func (c *Census) Redundant(v Validator) bool {
	if !v.SharesSigner || c.Unknown(v) {
		return false
	}
	synced, _ := c.Synced(&v)
	down := v.Node == nil && !workload.Ready(v.Pod) ||
		v.Node != nil && !synced
	return down && c.Signs(v) && c.Serves(c.Serving(v))
}

// addFurther adds the further nodes of the census' validators, and the followers.
func (c *Census) addFurther() {
	for _, o := range c.Units.Order.Further() {
		if roster.IsFollower(o) {
			c.Further = append(c.Further, Validator{Ordinal: o, Pod: c.Units.Each[o].Pod})
		} else if v := c.Get(c.Units.Order.ValidatorOf(o)); v != nil {
			v.SharesSigner = true
			c.Further = append(c.Further, Validator{Ordinal: o, Pod: c.Units.Each[o].Pod, SharesSigner: true})
		}
	}
	c.copyToFurtherNodes()
}

// copyToFurtherNodes copies each validator's on-chain state to its further nodes.
func (c *Census) copyToFurtherNodes() {
	for i := range c.Further {
		node := &c.Further[i]
		if node.Follower() {
			continue
		}
		v := c.Get(c.Units.Order.ValidatorOf(node.Ordinal))
		node.Identity, node.Member, node.Record, node.Signed, node.Excluded = v.Identity, v.Member, v.Record, v.Signed, v.Excluded
	}
}

// NodeProblem returns why a node does not serve its validator; empty if it does.
func (c *Census) NodeProblem(v Validator) string {
	if _, problem := PodProblem(v.Pod, c.Taken); problem != "" && v.Pod != nil {
		return problem
	}
	if synced, why := c.Synced(&v); !synced {
		return "the node " + why
	}
	return ""
}
