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
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds the working validators that cannot reach a quorum, and the peers that are the cause. A node
// whose consensus has failed keeps its connections and relays no votes, so the number of peers does not show it. A
// follower is a managed node without a stake, such as a sentry.

// executionTime is how long a node may take to execute a stored block before it counts as failed.
const executionTime = 10 * time.Second

// failedFollower is a follower that relays no votes.
type failedFollower struct {
	nodeReport
	cause  Cause
	detail string
}

// cutOff describes the validators whose peers have failed, and those peers.
type cutOff struct {
	validators affectedNodes
	followers  []failedFollower
	unmanaged  []chain.PeerState
	// presumed is true if the followers are only assumed to be the validators' peers. They are down, so no
	// connection confirms it.
	presumed bool
}

func (c cutOff) explained() bool { return len(c.followers)+len(c.unmanaged) > 0 }

// DiagnoseCutOff identifies the failed peers that disconnect validators from a running chain. It returns nil if
// there are none.
func (t *Taker) DiagnoseCutOff(ctx context.Context) (*Diagnosis, error) {
	s, err := t.survey(ctx)
	if err != nil {
		return nil, err
	}
	cut := t.findCutOff(ctx, s)
	if !cut.explained() {
		return nil, nil
	}
	d := &Diagnosis{Total: s.total, FailedFollowers: namesOf(s.failedFollowers())}
	d.explainCutOff(t.Network, s, cut)
	return d, nil
}

// addPeers attributes a halt to the validators' peers if the validators' own nodes do not explain it.
func (t *Taker) addPeers(ctx context.Context, d *Diagnosis, s *survey) {
	failed := s.failedFollowers()
	d.FailedFollowers = namesOf(failed)
	if len(d.blamed.names) > 0 && d.Cause != CauseNoPeers {
		return
	}
	if cut := t.findCutOff(ctx, s); cut.explained() && !s.quorum(s.workingPower()-cut.validators.power) {
		d.explainCutOff(t.Network, s, cut)
	} else if len(failed) > 0 {
		d.Message += "; " + describeFollowers(failed)
	}
}

func (s *survey) quorum(power int64) bool { return quorum.Power{Total: s.total, Live: power}.OK() }

// relays reports whether a node responds and takes part in consensus.
func (r nodeReport) relays() bool {
	cause, _ := r.symptom()
	return r.node != nil &&
		(cause == "" || cause == CauseBinaryFails && time.Since(r.node.BlockTime) < executionTime)
}

func (s *survey) workingPower() (power int64) {
	for _, r := range s.reports {
		if r.relays() {
			power += r.power
		}
	}
	return power
}

// failedFollowers returns the followers that are known to relay nothing. Those that are only starting come last.
func (s *survey) failedFollowers() []failedFollower {
	var failed, starting []failedFollower
	responding := countResponding(s.reports)
	for _, r := range s.reports {
		if !roster.IsFollower(r.ordinal) || r.unknown || r.relays() {
			continue
		}
		if cause, detail := r.problem(responding); cause == CauseStarting {
			starting = append(starting, failedFollower{r, cause, detail})
		} else if cause != "" {
			failed = append(failed, failedFollower{r, cause, detail})
		}
	}
	return append(failed, starting...)
}

func (t *Taker) findCutOff(ctx context.Context, s *survey) cutOff {
	if _, inspects := t.Adapter.(chain.PeerInspector); !inspects && len(s.failedFollowers()) == 0 {
		return cutOff{}
	}
	var responding []int
	heights := map[int]int64{}
	for _, r := range s.reports {
		if r.node != nil {
			responding = append(responding, r.ordinal)
		}
		if r.relays() {
			heights[r.ordinal] = r.node.Height
		}
	}
	m := t.Mesh(ctx, nil, responding)
	return s.cutOff(m, t.stuckPeers(ctx, m, heights))
}

// stuckPeers returns, by node ID, the unmanaged peers that are still in consensus on a block which a connected
// node has already committed. heights has the nodes to query, with their heights.
func (t *Taker) stuckPeers(ctx context.Context, m mesh.Mesh, heights map[int]int64) map[string]chain.PeerState {
	inspector, inspects := t.Adapter.(chain.PeerInspector)
	if !inspects {
		return nil
	}
	managed := m.Identified()
	ordinals := slices.DeleteFunc(slices.Sorted(maps.Keys(heights)), func(o int) bool { return len(managed[o].Peers) == len(m[o].Peers) })
	states, _ := queryByOrdinal(ordinals, func(o int) ([]chain.PeerState, error) { // without a response, the peers count as working
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(o))
		defer cancel()
		return inspector.PeerStates(ctx, t.endpoint(o))
	})
	stuck := map[string]chain.PeerState{}
	for _, o := range ordinals {
		for _, p := range states[o] {
			if p.Deciding > 0 && p.Deciding <= heights[o] {
				stuck[p.ID] = p
			}
		}
	}
	for _, node := range m {
		delete(stuck, node.ID)
	}
	return stuck
}

// groups divides the working nodes by their connections through working peers.
func (s *survey) groups(m mesh.Mesh, stuck map[string]chain.PeerState) []mesh.Group {
	working := mesh.Mesh{}
	for o, node := range m {
		node.Peers = slices.DeleteFunc(slices.Clone(node.Peers), func(p chain.Peer) bool { return stuck[p.ID].Deciding > 0 })
		working[o] = node
	}
	var failed []int
	for _, r := range s.reports {
		if !r.relays() {
			failed = append(failed, r.ordinal)
		}
	}
	return working.Groups(mesh.OutsideConnected, failed...)
}

func (s *survey) validatorsAmong(nodes []int) (f affectedNodes) {
	for _, r := range s.reports {
		if r.power > 0 && slices.Contains(nodes, r.ordinal) {
			f.names, f.power = append(f.names, r.name), f.power+r.power
		}
	}
	return f
}

// cutOff returns the validators whose groups have neither a quorum nor a working unmanaged peer.
func (s *survey) cutOff(m mesh.Mesh, stuck map[string]chain.PeerState) (cut cutOff) {
	var nodes []int
	lacksFollower := false
	for _, g := range s.groups(m, stuck) {
		if power := s.validatorsAmong(g.Ordinals).power; power > 0 && !g.Outside && !s.quorum(power) {
			nodes = append(nodes, g.Ordinals...)
			lacksFollower = lacksFollower || !slices.ContainsFunc(g.Ordinals, roster.IsFollower)
		}
	}
	connected := map[string]bool{}
	for _, o := range nodes {
		for _, p := range m[o].Peers {
			connected[p.ID] = true
		}
	}
	cut.validators = s.validatorsAmong(nodes)
	cut.followers = slices.DeleteFunc(s.failedFollowers(), func(f failedFollower) bool { return !connected[m[f.ordinal].ID] })
	cut.unmanaged = slices.DeleteFunc(slices.Collect(maps.Values(stuck)), func(p chain.PeerState) bool { return !connected[p.ID] })
	slices.SortFunc(cut.unmanaged, func(a, b chain.PeerState) int {
		return cmp.Or(strings.Compare(a.Moniker, b.Moniker), strings.Compare(a.ID, b.ID))
	})
	if !cut.explained() && lacksFollower {
		cut.followers, cut.presumed = s.failedFollowers(), true
	}
	return cut
}
