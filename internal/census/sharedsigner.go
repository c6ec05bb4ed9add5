package census

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Several chain nodes may sign for one validator through a shared remote signer. One of them is the validator's primary
// node, and the others are called redundant nodes. A signature does not show which node requested it, so this file
// evaluates each node by its pod, its height and the key that it reports.
//
// A Census describes every node with the type Validator. That includes redundant nodes, and followers.

// AllNodes returns the validators, their redundant nodes and the followers. Do not sum voting power over the result,
// because each redundant node repeats its validator's power.
func (c *Census) AllNodes() []Validator {
	return append(slices.Clip(c.Validators), c.AuxiliaryNodes...)
}

// NodesOf returns all nodes that sign for the same validator as the given node, including that node.
func (c *Census) NodesOf(node Validator) []Validator {
	if !node.SharesSigner {
		return []Validator{node}
	}
	layout := c.NodeStates.Layout
	return slices.DeleteFunc(c.AllNodes(), func(other Validator) bool {
		return layout.ValidatorOf(other.Ordinal) != layout.ValidatorOf(node.Ordinal)
	})
}

// IsReadyAndSynced reports whether a node's pod is ready, and the node is synced and reports its validator's key.
func (c *Census) IsReadyAndSynced(node Validator) bool {
	synced, _ := c.IsSynced(&node)
	return synced && workload.IsReady(node.Pod)
}

// WorkingNodeOf returns a ready and synced node that signs for the same validator as the given node. It returns the
// given node if there is no such node.
func (c *Census) WorkingNodeOf(v Validator) Validator {
	if !v.SharesSigner {
		return v
	}
	for _, node := range c.NodesOf(v) {
		if c.IsReadyAndSynced(node) {
			return node
		}
	}
	return v
}

// IsDownButCovered reports whether a node is known not to vote, while its validator signs through another node.
func (c *Census) IsDownButCovered(node Validator) bool {
	if !node.SharesSigner || c.IsPodUnknown(node) {
		return false
	}
	synced, _ := c.IsSynced(&node)
	down := node.Node == nil && !workload.IsReady(node.Pod) ||
		node.Node != nil && !synced
	return down && c.IsSigning(node) && c.IsReadyAndSynced(c.WorkingNodeOf(node))
}

// addAuxiliaryNodes adds the validators' redundant nodes and the followers to the census.
func (c *Census) addAuxiliaryNodes() {
	for _, ordinal := range c.NodeStates.Layout.AuxiliaryNodes() {
		if roster.IsFollower(ordinal) {
			c.AuxiliaryNodes = append(c.AuxiliaryNodes, Validator{Ordinal: ordinal, Pod: c.NodeStates.ByOrdinal[ordinal].Pod})
		} else if validator := c.Get(c.NodeStates.Layout.ValidatorOf(ordinal)); validator != nil {
			validator.SharesSigner = true
			c.AuxiliaryNodes = append(c.AuxiliaryNodes, Validator{Ordinal: ordinal, Pod: c.NodeStates.ByOrdinal[ordinal].Pod, SharesSigner: true})
		}
	}
	c.copyToRedundantNodes()
}

// copyToRedundantNodes copies each validator's on-chain state to its redundant nodes.
func (c *Census) copyToRedundantNodes() {
	for i := range c.AuxiliaryNodes {
		node := &c.AuxiliaryNodes[i]
		if node.IsFollower() {
			continue
		}
		validator := c.Get(c.NodeStates.Layout.ValidatorOf(node.Ordinal))
		node.Identity, node.SetEntry, node.StakingRecord = validator.Identity, validator.SetEntry, validator.StakingRecord
		node.SignedCommits, node.IsExcludedFromSet = validator.SignedCommits, validator.IsExcludedFromSet
	}
}

// NodeProblem returns why a node is not ready or not synced; empty if it is both.
func (c *Census) NodeProblem(node Validator) string {
	if _, problem := PodProblem(node.Pod, c.TakenAt); problem != "" && node.Pod != nil {
		return problem
	}
	if synced, reason := c.IsSynced(&node); !synced {
		return "the node " + reason
	}
	return ""
}
