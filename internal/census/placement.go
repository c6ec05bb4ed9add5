package census

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// This file determines where each validator runs: on which Kubernetes node, and in which zone and cluster. It works
// on a Census, the observed state of the pods and the chain at one moment.

// ReadZones stores the zone of each pod's Kubernetes node in the census. If a pod has no zone label, it reads the
// Node object. It skips the Nodes that it cannot read.
func (col *Taker) ReadZones(ctx context.Context, census *Census) {
	census.zones = col.nodeReader.Zones(ctx, col.Clients, census.Units.Pods())
}

// Zones returns the zones of the validators' Kubernetes nodes. Unless ReadZones has been called, it uses only the
// pods' labels.
func (c *Census) Zones() domains.Zones {
	if c.zones != nil {
		return c.zones
	}
	return domains.ZonesOf(c.Units.Pods())
}

// Locate returns where a chain node runs. Its cluster is known even if it has no pod.
func (c *Census) Locate(zones domains.Zones, validator Validator) domains.Location {
	location := zones.Locate(validator.Pod)
	location.Cluster = cmp.Or(location.Cluster, c.Units.Each[validator.Ordinal].Cluster, c.Units.Order.Cluster(validator.Ordinal))
	return location
}

// Placement returns the voting power of the consensus set, with the location of each of this network's validators.
func (c *Census) Placement() domains.Set { return c.placement(c.Signs) }

// PlacementIgnoringMissedVotes is like Placement, but a validator that has only missed some votes counts as signing.
func (c *Census) UsualPlacement() domains.Set {
	return c.placement(func(v Validator) bool { return !c.Halted() && c.Voting(v) })
}

func (c *Census) placement(isSigning func(Validator) bool) domains.Set {
	result, zones := domains.Set{Power: c.Power}, c.Zones()
	if c.Halted() {
		result.Power.Live = 0
	}
	for _, validator := range c.Validators {
		if validator.Member == nil {
			continue
		}
		node := c.Serving(validator)
		placed := domains.Holder{Name: c.Units.Order.Name(validator.Ordinal), Location: c.Locate(zones, node),
			Power: validator.Power(), Signs: isSigning(validator)}
		if placed.Signs && !c.Signs(validator) {
			result.Power.Live += placed.Power
		}
		if placed.Signs && !c.MayRun(node) { // it signed the last commits, but has lost its pod since
			placed.Signs, result.Power.Live = false, result.Power.Live-placed.Power
		}
		result.Holders = append(result.Holders, placed)
	}
	return result
}
