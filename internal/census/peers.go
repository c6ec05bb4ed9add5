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

// Mesh asks the nodes of the ordinals for their peers. It needs no synced node, and does not query those
// that have listed their peers for c, if that census is fresh.
func (t *Taker) Mesh(ctx context.Context, c *Census, ordinals []int) mesh.Mesh {
	nodes, _ := askEach(ordinals, func(o int) (mesh.Node, error) { // a node that does not respond connects nothing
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

// ReadMeshFor is ReadMesh for a plan that restarts some nodes, if a follower is among them. Only the mesh shows
// whether the chain can spare a sentry.
func (t *Taker) ReadMeshFor(ctx context.Context, c *Census, restarted roster.Ordinals) {
	if slices.ContainsFunc(restarted, roster.IsFollower) {
		t.ReadMesh(ctx, c)
	}
}

// readMeshIfNeeded reads the mesh only if a node has no peers, or a follower would pass the validators' halt height,
// so that a healthy network pays nothing.
func (t *Taker) readMeshIfNeeded(ctx context.Context, c *Census) {
	halts := func(v Validator) bool { return workload.HaltHeight(workload.NodeContainer(v.Pod)) > c.Height }
	passes := func(v Validator) bool { return v.Node != nil && (v.Follower() || v.Member != nil) && !halts(v) }
	if slices.ContainsFunc(c.Nodes(), func(v Validator) bool { return c.isolated(&v) }) ||
		slices.ContainsFunc(c.Followers(), passes) && slices.ContainsFunc(c.Validators, halts) && !slices.ContainsFunc(c.Validators, passes) {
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
	// A verdict has only text, so the command is rendered here.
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
