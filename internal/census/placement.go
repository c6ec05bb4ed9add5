package census

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// ReadZones adds the zones that are only available from Node objects. It skips the Nodes that it cannot read.
func (t *Taker) ReadZones(ctx context.Context, c *Census) {
	c.zones = t.nodeReader.Zones(ctx, t.Clients, c.Units.Pods())
}

// Zones returns the zones of the validators' Kubernetes nodes: those of ReadZones, or else those
// that the pods show.
func (c *Census) Zones() domains.Zones {
	if c.zones != nil {
		return c.zones
	}
	return domains.ZonesOf(c.Units.Pods())
}

// Locate returns where a node runs. Its cluster is known even without a pod.
func (c *Census) Locate(zones domains.Zones, v Validator) domains.Location {
	at := zones.Locate(v.Pod)
	at.Cluster = cmp.Or(at.Cluster, c.Units.Each[v.Ordinal].Cluster, c.Units.Order.Cluster(v.Ordinal))
	return at
}

// Placement returns the consensus set with the location of each of the network's members.
func (c *Census) Placement() domains.Set { return c.placement(c.Signs) }

// UsualPlacement is like Placement, but a member that has only missed some votes counts as signing.
func (c *Census) UsualPlacement() domains.Set {
	return c.placement(func(v Validator) bool { return !c.Halted() && c.Voting(v) })
}

func (c *Census) placement(signs func(Validator) bool) domains.Set {
	set, zones := domains.Set{Power: c.Power}, c.Zones()
	if c.Halted() {
		set.Power.Live = 0
	}
	for _, v := range c.Validators {
		if v.Member == nil {
			continue
		}
		node := c.Serving(v)
		h := domains.Holder{Name: c.Units.Order.Name(v.Ordinal), Location: c.Locate(zones, node), Power: v.Power(), Signs: signs(v)}
		if h.Signs && !c.Signs(v) {
			set.Power.Live += h.Power
		}
		if h.Signs && !c.MayRun(node) { // the last commits predate the loss of its pod
			h.Signs, set.Power.Live = false, set.Power.Live-h.Power
		}
		set.Holders = append(set.Holders, h)
	}
	return set
}
