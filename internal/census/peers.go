package census

import (
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file reads the mesh, the graph of peer connections between the chain nodes. The mesh is an optional part of a
// Census.

// QueryMesh returns the peer connections of the given nodes, which need not be synced. A node that does not respond is
// left out. If the census was taken a moment ago, its peer lists are reused. The census may be nil.
func (col *Collector) QueryMesh(ctx context.Context, census *Census, ordinals []int) mesh.Mesh {
	nodes, _ := queryByOrdinal(ordinals, func(ordinal int) (mesh.Node, error) {
		if census.IsFresh() {
			if validator := census.Get(ordinal); validator != nil && validator.Node != nil && validator.Node.Links != nil {
				return mesh.Node{PeerConnections: *validator.Node.Links}, nil
			}
		}
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(ordinal))
		defer cancel()
		if reporter, ok := col.Adapter.(chain.PeerReporter); ok {
			links, err := reporter.Links(ctx, col.endpoint(ordinal))
			// Safety check: a node whose peers cannot be read is left out of the mesh, so that no restart relies on its
			// connections. Only a test can disable the check, and the node then counts as connected.
			if err != nil && guardswitch.DisabledByTest("unknown-peers") {
				return mesh.Node{HasUnidentifiedPeers: true}, nil
			}
			return mesh.Node{PeerConnections: links}, err
		}
		status, err := col.Adapter.Node(ctx, col.endpoint(ordinal))
		return mesh.Node{HasUnidentifiedPeers: status.Peers > 0}, err
	})
	return nodes
}

// ReadMesh stores the peer connections of all responding nodes in the census. Call it before deciding whether a node
// may restart.
func (col *Collector) ReadMesh(ctx context.Context, census *Census) {
	var responsive []int
	for _, v := range census.AllNodes() {
		if v.Pod != nil && v.NodeErr == nil {
			responsive = append(responsive, v.Ordinal)
		}
	}
	census.Mesh = col.QueryMesh(ctx, census, responsive)
}

// ReadMeshForFollowerRestart calls ReadMesh if a follower is among the restarted nodes. Only the connections show
// whether the chain can continue without a sentry.
func (col *Collector) ReadMeshForFollowerRestart(ctx context.Context, census *Census, restarted roster.Ordinals) {
	if slices.ContainsFunc(restarted, roster.IsFollower) {
		col.ReadMesh(ctx, census)
	}
}

// readMeshIfNeeded reads the peer connections in only two cases, so that a healthy network needs no extra requests:
//   - A node has no peers.
//   - The validators are set to stop at a halt height, but a follower is not.
func (col *Collector) readMeshIfNeeded(ctx context.Context, census *Census) {
	willHalt := func(v Validator) bool { return workload.HaltHeight(workload.NodeContainer(v.Pod)) > census.Height }
	willRunPastHalt := func(v Validator) bool {
		return v.Node != nil &&
			(v.IsFollower() || v.SetEntry != nil) && !willHalt(v)
	}
	hasIsolatedNode := slices.ContainsFunc(census.AllNodes(), func(v Validator) bool { return census.isIsolated(&v) })
	validatorsHalt := slices.ContainsFunc(census.Validators, willHalt) && !slices.ContainsFunc(census.Validators, willRunPastHalt)
	if hasIsolatedNode || validatorsHalt && slices.ContainsFunc(census.Followers(), willRunPastHalt) {
		col.ReadMesh(ctx, census)
	}
}

// ExplainDuplicateNodeID explains, with advice, why other nodes reject a validator's new pod: they still hold a
// connection to its previous pod, which had the same node ID. It is empty if no node holds such a connection.
func ExplainDuplicateNodeID(nodeStates *workload.NodeStates, connections mesh.Mesh, ordinal int) string {
	stale := connections.StaleConnectionsTo(ordinal)
	// A stale connection is one that only the peer still reports. If it leads to the pod's current IP address, it does
	// not come from a previous pod. It was cut a moment ago, and the peer has not noticed yet.
	if len(stale) == 0 || stale[0].IP == "" || stale[0].IP == nodeStates.ByOrdinal[ordinal].Pod.Status.PodIP {
		return ""
	}
	// The result is plain text, so the command is formatted here.
	restart := remedy.Kubectl("delete pod %s", nodeStates.ByOrdinal[stale[0].ReportedBy].Pod.Name).InCluster(nodeStates.ByOrdinal[stale[0].ReportedBy].Cluster)
	return fmt.Sprintf("its peers reject it as a duplicate ID for up to 15 minutes, because they keep a dead connection to %s; "+
		"to end that, restart one of them, which pauses a chain that cannot spare both: %s",
		stale[0].IP, remedy.Caller{Namespace: nodeStates.Layout.Namespace()}.Line(restart))
}

// whyIsolated returns the known cause of a node's lack of peers, to be appended to a message.
func (c *Census) whyIsolated(validator Validator) string {
	if cause := ExplainDuplicateNodeID(c.NodeStates, c.Mesh, validator.Ordinal); cause != "" {
		return ": " + cause
	}
	return ""
}
