package census

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds working validators that are disconnected from a quorum, and the failed peers that cause this. A
// node whose consensus has failed keeps its connections but relays no votes, so the number of peers does not reveal
// the problem.
//
// A survey holds one nodeReport for each managed node, with the node's state and log. A mesh is the graph of peer
// connections.

// maxBlockExecutionTime is how long a node may take to execute a stored block before it counts as failed.
const maxBlockExecutionTime = 10 * time.Second

// failedFollower is a follower that relays no votes.
type failedFollower struct {
	nodeReport
	cause  diag.Reason
	detail string
}

// disconnection describes the validators whose peers have failed, and those peers.
type disconnection struct {
	validators affectedNodes
	followers  []failedFollower
	unmanaged  []chain.PeerState // stuck peers that the network does not manage
	// followersAssumed is true if the field followers is a guess, and simply lists every failed follower. A guess is
	// needed when a follower is down: it has no connections, so nothing shows whether the validators were its peers.
	followersAssumed bool
}

func (d disconnection) hasFailedPeers() bool { return len(d.followers)+len(d.unmanaged) > 0 }

// DiagnoseDisconnection identifies the failed peers that disconnect validators from a running chain. It returns nil if
// there are none.
func (col *Collector) DiagnoseDisconnection(ctx context.Context) (*Diagnosis, error) {
	s, err := col.surveyNodes(ctx)
	if err != nil {
		return nil, err
	}
	disconnected := col.findDisconnection(ctx, s)
	if !disconnected.hasFailedPeers() {
		return nil, nil
	}
	d := &Diagnosis{Total: s.total, FailedFollowers: namesOf(s.failedFollowers())}
	d.explainDisconnection(col.Network, s, disconnected)
	return d, nil
}

// addPeerDiagnosis attributes a halt to the validators' peers if the state of the validators' own nodes does not
// explain it.
func (col *Collector) addPeerDiagnosis(ctx context.Context, diagnosis *Diagnosis, surveyed *survey) {
	failed := surveyed.failedFollowers()
	diagnosis.FailedFollowers = namesOf(failed)
	if len(diagnosis.affected.names) > 0 && diagnosis.Reason != CauseNoPeers {
		return
	}
	if disconnected := col.findDisconnection(ctx, surveyed); disconnected.hasFailedPeers() &&
		!surveyed.isQuorum(surveyed.workingPower()-disconnected.validators.power) {
		diagnosis.explainDisconnection(col.Network, surveyed, disconnected)
	} else if len(failed) > 0 {
		diagnosis.Message += "; " + describeFollowers(failed)
	}
}

func (s *survey) isQuorum(power int64) bool {
	return quorum.Power{Total: s.total, Live: power}.HasQuorum()
}

// relaysVotes reports whether a node responds and takes part in consensus.
func (r nodeReport) relaysVotes() bool {
	cause, _ := r.symptom()
	// CauseBinaryFails includes a block that is stored but not executed. That is normal for a moment after each block.
	return r.node != nil &&
		(cause == "" || cause == CauseBinaryFails && time.Since(r.node.BlockTime) < maxBlockExecutionTime)
}

func (s *survey) workingPower() (power int64) {
	for _, report := range s.reports {
		if report.relaysVotes() {
			power += report.power
		}
	}
	return power
}

// failedFollowers returns the followers that are known to relay no votes. Followers that are still starting come
// last.
func (s *survey) failedFollowers() []failedFollower {
	var failed, starting []failedFollower
	responding := countResponding(s.reports)
	for _, report := range s.reports {
		if !roster.IsFollower(report.ordinal) || report.clusterUnreachable || report.relaysVotes() {
			continue
		}
		if cause, detail := report.problem(responding); cause == CauseStarting {
			starting = append(starting, failedFollower{report, cause, detail})
		} else if cause != "" {
			failed = append(failed, failedFollower{report, cause, detail})
		}
	}
	return append(failed, starting...)
}

// findDisconnection queries the peer connections, and returns the validators that failed peers cut off from a quorum.
func (col *Collector) findDisconnection(ctx context.Context, surveyed *survey) disconnection {
	if _, inspects := col.Adapter.(chain.PeerInspector); !inspects && len(surveyed.failedFollowers()) == 0 {
		return disconnection{}
	}
	var responding []int
	heights := map[int]int64{}
	for _, report := range surveyed.reports {
		if report.node != nil {
			responding = append(responding, report.ordinal)
		}
		if report.relaysVotes() {
			heights[report.ordinal] = report.node.Height
		}
	}
	connections := col.QueryMesh(ctx, nil, responding)
	return surveyed.disconnectedValidators(connections, col.stuckPeers(ctx, connections, heights))
}

// stuckPeers returns, by node ID, the unmanaged peers that are still in consensus on a block which a connected node has
// already committed. The keys of heights are the ordinals of the nodes to query, and the values are their latest
// committed heights.
func (col *Collector) stuckPeers(ctx context.Context, connections mesh.Mesh, heights map[int]int64) map[string]chain.PeerState {
	inspector, inspects := col.Adapter.(chain.PeerInspector)
	if !inspects {
		return nil
	}
	managed := connections.WithoutOutsidePeers()
	// Query only the nodes that have an unmanaged peer.
	ordinals := slices.DeleteFunc(slices.Sorted(maps.Keys(heights)), func(ordinal int) bool {
		return len(managed[ordinal].Peers) == len(connections[ordinal].Peers)
	})
	states, _ := queryByOrdinal(ordinals, func(ordinal int) ([]chain.PeerState, error) {
		// If this query fails, the node's peers count as working.
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(ordinal))
		defer cancel()
		return inspector.PeerStates(ctx, col.endpoint(ordinal))
	})
	stuck := map[string]chain.PeerState{}
	for _, ordinal := range ordinals {
		for _, peer := range states[ordinal] {
			// Deciding is the height on which the peer is voting, or 0 while the peer syncs.
			if peer.Deciding > 0 && peer.Deciding <= heights[ordinal] {
				stuck[peer.ID] = peer
			}
		}
	}
	for _, node := range connections {
		// Keep only the unmanaged peers.
		delete(stuck, node.ID)
	}
	return stuck
}

// connectedGroups divides the working nodes into groups whose nodes reach each other through working peers.
func (s *survey) connectedGroups(connections mesh.Mesh, stuck map[string]chain.PeerState) []mesh.Group {
	working := mesh.Mesh{}
	for ordinal, node := range connections {
		node.Peers = slices.DeleteFunc(slices.Clone(node.Peers), func(p chain.Peer) bool { return stuck[p.ID].Deciding > 0 })
		working[ordinal] = node
	}
	var failed []int
	for _, report := range s.reports {
		if !report.relaysVotes() {
			failed = append(failed, report.ordinal)
		}
	}
	return working.ConnectedGroups(mesh.OutsideConnected, failed...)
}

func (s *survey) validatorsAmong(nodes []int) (affected affectedNodes) {
	for _, report := range s.reports {
		if report.power > 0 && slices.Contains(nodes, report.ordinal) {
			affected.names, affected.power = append(affected.names, report.name), affected.power+report.power
		}
	}
	return affected
}

// disconnectedValidators finds the validators whose connected group has neither a quorum nor a working unmanaged
// peer. It returns them together with their failed peers.
func (s *survey) disconnectedValidators(connections mesh.Mesh, stuck map[string]chain.PeerState) (result disconnection) {
	var disconnected []int
	groupLacksFollower := false
	for _, group := range s.connectedGroups(connections, stuck) {
		if power := s.validatorsAmong(group.Ordinals).power; power > 0 && !group.HasOutsidePeer && !s.isQuorum(power) {
			disconnected = append(disconnected, group.Ordinals...)
			groupLacksFollower = groupLacksFollower || !slices.ContainsFunc(group.Ordinals, roster.IsFollower)
		}
	}
	isPeerOfDisconnected := map[string]bool{}
	for _, ordinal := range disconnected {
		for _, p := range connections[ordinal].Peers {
			isPeerOfDisconnected[p.ID] = true
		}
	}
	result.validators = s.validatorsAmong(disconnected)
	result.followers = slices.DeleteFunc(s.failedFollowers(), func(f failedFollower) bool { return !isPeerOfDisconnected[connections[f.ordinal].ID] })
	result.unmanaged = slices.DeleteFunc(slices.Collect(maps.Values(stuck)), func(p chain.PeerState) bool { return !isPeerOfDisconnected[p.ID] })
	slices.SortFunc(result.unmanaged, func(a, b chain.PeerState) int {
		return cmp.Or(strings.Compare(a.Moniker, b.Moniker), strings.Compare(a.ID, b.ID))
	})
	if !result.hasFailedPeers() && groupLacksFollower {
		result.followers, result.followersAssumed = s.failedFollowers(), true
	}
	return result
}
