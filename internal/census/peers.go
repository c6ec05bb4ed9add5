package census

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Mesh asks the nodes of the ordinals for their peers. It needs no synced node.
func (t *Taker) Mesh(ctx context.Context, ordinals []int) mesh.Mesh {
	nodes, _ := askEach(ordinals, func(o int) (mesh.Node, error) { // a node that does not respond connects nothing
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		if linked, ok := t.Adapter.(chain.Linked); ok {
			links, err := linked.Links(ctx, t.endpoint(o))
			return mesh.Node{Links: links}, err
		}
		n, err := t.Adapter.Node(ctx, t.endpoint(o))
		return mesh.Node{Unlisted: n.Peers > 0}, err
	})
	return nodes
}

// ReadMesh adds the connections of the validators' nodes to a census that decides on a restart.
func (t *Taker) ReadMesh(ctx context.Context, c *Census) {
	var responsive []int
	for _, v := range c.Validators {
		if v.Pod != nil && v.NodeErr == nil {
			responsive = append(responsive, v.Ordinal)
		}
	}
	c.Mesh = t.Mesh(ctx, responsive)
}

// DuplicateID explains why other nodes reject a validator's node, and returns the remedy. Both are
// empty if no node holds a connection to a previous pod of the validator.
func DuplicateID(order workload.Order, m mesh.Mesh, ordinal int) (cause, remedy string) {
	stale := m.Stale(ordinal)
	if len(stale) == 0 {
		return "", ""
	}
	var holders workload.Wanted
	for _, s := range stale {
		holders = append(holders, s.Holder)
	}
	cause = fmt.Sprintf("%s is rejected as a duplicate ID, because its previous address %s is still a peer of %s", order.Name(ordinal), stale[0].IP, fault.Several(order.Names(holders)))
	return cause, fmt.Sprintf("wait up to 15 minutes, or close that connection in each of their pods: kubectl debug POD --profile=netadmin --image=IMAGE_WITH_IPROUTE2 -- ss -K dst %s", stale[0].IP)
}
