package census

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// This file determines where each validator runs: on which Kubernetes node, and in which zone and cluster. It works on
// a Census.

// ReadZones stores the zone of each pod's Kubernetes node in the census. If a pod has no zone label, it reads the
// Node object. It skips the Node objects that it cannot read.
func (col *Collector) ReadZones(ctx context.Context, census *Census) {
	census.zones = col.nodeReader.Zones(ctx, col.Clients, census.NodeStates.Pods())
}

// Zones returns the zones of the validators' Kubernetes nodes. Unless ReadZones has been called, it uses only the
// pods' labels.
func (c *Census) Zones() domains.Zones {
	if c.zones != nil {
		return c.zones
	}
	return domains.ZonesOf(c.NodeStates.Pods())
}

// Locate returns where a chain node runs. Its cluster is known even if it has no pod.
func (c *Census) Locate(zones domains.Zones, validator Validator) domains.Location {
	location := zones.Locate(validator.Pod)
	location.Cluster = cmp.Or(location.Cluster, c.NodeStates.ByOrdinal[validator.Ordinal].Cluster, c.NodeStates.Layout.Cluster(validator.Ordinal))
	return location
}

// Placement returns the voting power of the consensus set, with the location of each of this network's validators.
func (c *Census) Placement() domains.Placement { return c.placement(c.IsSigning) }

// PlacementIgnoringMissedVotes is like Placement, but a validator that signs only some of the blocks counts as signing
// too.
func (c *Census) PlacementIgnoringMissedVotes() domains.Placement {
	return c.placement(func(v Validator) bool { return !c.IsHalted() && c.OutageWouldCostSignatures(v) })
}

func (c *Census) placement(isSigning func(Validator) bool) domains.Placement {
	result, zones := domains.Placement{Power: c.Power}, c.Zones()
	if c.IsHalted() {
		result.Power.Live = 0
	}
	for _, validator := range c.Validators {
		if validator.SetEntry == nil {
			continue
		}
		node := c.WorkingNodeOf(validator)
		placed := domains.Validator{Name: c.NodeStates.Layout.Name(validator.Ordinal), Location: c.Locate(zones, node),
			Power: validator.Power(), IsSigning: isSigning(validator)}
		// c.Power.Live includes only the validators for which c.IsSigning is true. Add those that only the more lenient
		// isSigning accepts.
		if placed.IsSigning && !c.IsSigning(validator) {
			result.Power.Live += placed.Power
		}
		if placed.IsSigning && !c.MightHavePod(node) { // the validator signed the last commits, but has lost its pod since
			placed.IsSigning, result.Power.Live = false, result.Power.Live-placed.Power
		}
		result.Validators = append(result.Validators, placed)
	}
	return result
}
