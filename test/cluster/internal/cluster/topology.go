package cluster

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
)

// MaxNodes limits the workers: each costs about 200 MB of memory and a copy of every image.
const MaxNodes = 16

// topology returns the numbers of workers and zones that the options ask for. One node is a
// cluster without workers.
func (o Options) topology() (workers, zones int) {
	if o.Mode != state.Full || o.Nodes <= 1 {
		return 0, 0
	}
	return o.Nodes, cmp.Or(o.Zones, o.Nodes)
}

func (o Options) checkTopology() error {
	switch {
	case o.Nodes < 0 || o.Nodes > MaxNodes:
		return fmt.Errorf("%w: %d nodes: use 1 to %d", ErrBadOption, o.Nodes, MaxNodes)
	case o.Zones != 0 && o.Nodes <= 1:
		return fmt.Errorf("%w: zones need several nodes: set --nodes or NODES", ErrBadOption)
	case o.Zones < 0 || o.Zones > o.Nodes:
		return fmt.Errorf("%w: %d zones for %d nodes: use 1 to %[3]d", ErrBadOption, o.Zones, o.Nodes)
	case o.Nodes > 1 && strings.HasPrefix(o.Name, "worker-"):
		return fmt.Errorf("%w: name %q: names that start with worker- belong to the worker nodes", ErrBadOption, o.Name)
	}
	return o.checkMember()
}

// requireTopology refuses other nodes or zones than an existing cluster has: its volumes are bound
// to its nodes.
func (c *Cluster) requireTopology(spec state.Spec) error {
	if c.opts.Member && spec.Member != c.opts.member() {
		return fmt.Errorf("%w: cluster %s exists and is not a member: run \"cluster --name %[2]s down\" first", ErrBadOption, spec.Name)
	}
	workers, zones := c.opts.topology()
	if c.opts.Nodes == 0 || workers == spec.Workers && (c.opts.Zones == 0 || zones == spec.Zones) {
		return nil
	}
	has := "one node"
	if spec.Workers > 0 {
		has = fmt.Sprintf("%d worker nodes in %d zones", spec.Workers, spec.Zones)
	}
	return fmt.Errorf("%w: cluster %s exists with %s: run \"make down\" or \"cluster --name %[2]s down\" first, or choose another --name", ErrBadOption, spec.Name, has)
}
