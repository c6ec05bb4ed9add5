package census

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Several chain nodes may sign for one validator through a shared remote signer. The nodes after the primary node are
// called redundant nodes. A signature does not show which node requested it, so this file evaluates each node by its
// pod, its height and the key that it reports.
//
// A Census (the observed state of the pods and the chain) describes every node with the type Validator. That includes
// redundant nodes, and followers (non-validator nodes, such as sentries).

// AllNodes returns the validators, their redundant nodes and the followers. Do not sum voting power over the result,
// because each redundant node repeats its validator's power.
func (c *Census) Nodes() []Validator { return append(slices.Clip(c.Validators), c.Further...) }

// NodesOf returns all nodes that sign for a node's validator.
func (c *Census) NodesOf(node Validator) []Validator {
	if !node.SharesSigner {
		return []Validator{node}
	}
	layout := c.Units.Order
	return slices.DeleteFunc(c.Nodes(), func(other Validator) bool {
		return layout.ValidatorOf(other.Ordinal) != layout.ValidatorOf(node.Ordinal)
	})
}

// IsReadyAndSynced reports whether a node's pod is ready, and the node is synced and reports its validator's key.
func (c *Census) Serves(node Validator) bool {
	synced, _ := c.Synced(&node)
	return synced && workload.Ready(node.Pod)
}

// WorkingNodeOf returns a ready and synced node that signs for the same validator as the given node. It returns the
// given node if there is no such node.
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

// IsDownButCovered reports whether a node is known not to vote, while its validator signs through another node.
func (c *Census) Redundant(node Validator) bool {
	if !node.SharesSigner || c.Unknown(node) {
		return false
	}
	synced, _ := c.Synced(&node)
	down := node.Node == nil && !workload.Ready(node.Pod) ||
		node.Node != nil && !synced
	return down && c.Signs(node) && c.Serves(c.Serving(node))
}

// addAuxiliaryNodes adds the validators' redundant nodes and the followers to the census.
func (c *Census) addFurther() {
	for _, ordinal := range c.Units.Order.Further() {
		if roster.IsFollower(ordinal) {
			c.Further = append(c.Further, Validator{Ordinal: ordinal, Pod: c.Units.Each[ordinal].Pod})
		} else if validator := c.Get(c.Units.Order.ValidatorOf(ordinal)); validator != nil {
			validator.SharesSigner = true
			c.Further = append(c.Further, Validator{Ordinal: ordinal, Pod: c.Units.Each[ordinal].Pod, SharesSigner: true})
		}
	}
	c.copyToFurtherNodes()
}

// copyToRedundantNodes copies each validator's on-chain state to its redundant nodes.
func (c *Census) copyToFurtherNodes() {
	for i := range c.Further {
		node := &c.Further[i]
		if node.Follower() {
			continue
		}
		validator := c.Get(c.Units.Order.ValidatorOf(node.Ordinal))
		node.Identity, node.Member, node.Record = validator.Identity, validator.Member, validator.Record
		node.Signed, node.Excluded = validator.Signed, validator.Excluded
	}
}

// NodeProblem returns why a node is not ready or not synced; empty if it is both.
func (c *Census) NodeProblem(node Validator) string {
	if _, problem := PodProblem(node.Pod, c.Taken); problem != "" && node.Pod != nil {
		return problem
	}
	if synced, reason := c.Synced(&node); !synced {
		return "the node " + reason
	}
	return ""
}
