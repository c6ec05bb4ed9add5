package census

import (
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Mesh returns the peer connections of the given nodes, which need not be synced. If the census c is fresh, it
// reuses the peer lists in c.
func (t *Taker) Mesh(ctx context.Context, c *Census, ordinals []int) mesh.Mesh {
	nodes, _ := queryByOrdinal(ordinals, func(o int) (mesh.Node, error) { // a node that does not respond connects nothing
		if c.Fresh() {
			if v := c.Get(o); v != nil && v.Node != nil && v.Node.Links != nil {
				return mesh.Node{Links: *v.Node.Links}, nil
			}
		}
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(o))
		defer cancel()
		if linked, ok := t.Adapter.(chain.Linked); ok {
			links, err := linked.Links(ctx, t.endpoint(o))
			if err != nil && control.Disabled("unknown-peers") {
				return mesh.Node{Unlisted: true}, nil
			}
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
	for _, v := range c.Nodes() {
		if v.Pod != nil && v.NodeErr == nil {
			responsive = append(responsive, v.Ordinal)
		}
	}
	c.Mesh = t.Mesh(ctx, c, responsive)
}

// ReadMeshFor calls ReadMesh if a follower (a node without a stake) is among the restarted nodes. Only the
// connections show whether the chain can continue without a sentry.
func (t *Taker) ReadMeshFor(ctx context.Context, c *Census, restarted roster.Ordinals) {
	if slices.ContainsFunc(restarted, roster.IsFollower) {
		t.ReadMesh(ctx, c)
	}
}

// readMeshIfNeeded reads the peer connections only if a node has no peers, or if a follower would run past the
// validators' halt height. A healthy network needs no extra requests.
func (t *Taker) readMeshIfNeeded(ctx context.Context, c *Census) {
	halts := func(v Validator) bool { return workload.HaltHeight(workload.NodeContainer(v.Pod)) > c.Height }
	passes := func(v Validator) bool {
		return v.Node != nil &&
			(v.Follower() || v.Member != nil) && !halts(v)
	}
	hasIsolatedNode := slices.ContainsFunc(c.Nodes(), func(v Validator) bool { return c.isolated(&v) })
	validatorsHalt := slices.ContainsFunc(c.Validators, halts) && !slices.ContainsFunc(c.Validators, passes)
	if hasIsolatedNode || validatorsHalt && slices.ContainsFunc(c.Followers(), passes) {
		t.ReadMesh(ctx, c)
	}
}

// DuplicateID explains why other nodes reject a validator's node, with the remedy. It is empty if no
// node holds a connection to a previous pod of the validator.
func DuplicateID(u *workload.Units, m mesh.Mesh, ordinal int) string {
	stale := m.Stale(ordinal)
	// A node whose own connections have just been cut is listed with its current address.
	if len(stale) == 0 || stale[0].IP == "" || stale[0].IP == u.Each[ordinal].Pod.Status.PodIP {
		return ""
	}
	// The result is plain text, so the command is formatted here.
	restart := remedy.Kubectl("delete pod %s", u.Each[stale[0].Holder].Pod.Name).InCluster(u.Each[stale[0].Holder].Cluster)
	return fmt.Sprintf("its peers reject it as a duplicate ID for up to 15 minutes, because they keep a dead connection to %s; "+
		"to end that, restart one of them, which pauses a chain that cannot spare both: %s", stale[0].IP, remedy.Caller{Namespace: u.Order.Namespace()}.Line(restart))
}

// whyIsolated returns the known cause of a node's lack of peers, to be appended to a message.
func (c *Census) whyIsolated(v Validator) string {
	if cause := DuplicateID(c.Units, c.Mesh, v.Ordinal); cause != "" {
		return ": " + cause
	}
	return ""
}
