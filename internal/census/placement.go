package census

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
)

// ReadZones completes a census with the zones that only Nodes show, as far as it may read them.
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

// Placement returns the consensus set with the location of each of the network's members.
func (c *Census) Placement() domains.Set {
	set, zones := domains.Set{Power: c.Power}, c.Zones()
	if c.Halted() {
		set.Power.Live = 0
	}
	for _, v := range c.Validators {
		if v.Member == nil {
			continue
		}
		pod := c.Serving(v).Pod
		h := domains.Holder{Name: c.Units.Order.Name(v.Ordinal), Location: zones.Locate(pod), Power: v.Power(), Signs: c.Signs(v)}
		if h.Signs && pod == nil { // the last commits predate the loss of its pod
			h.Signs, set.Power.Live = false, set.Power.Live-h.Power
		}
		set.Holders = append(set.Holders, h)
	}
	return set
}
