package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Faults between member clusters. With an N of 0, a fault lasts until the last command and one
// reconciliation have ended.
const (
	// CutAPI leaves the cluster's validators signing, and its controllers running.
	CutAPI Kind = "cut off the API server of cluster CLUSTER for N s"
	// CutCluster also cuts the peer connections. The runs in the cluster still reach its own API server.
	CutCluster Kind = "cut cluster CLUSTER off from all others for N s"
	// LoseCluster kills the cluster's nodes and runs. Its Jobs are retried when it returns, unless N is 0.
	LoseCluster Kind = "power off cluster CLUSTER for N s"
	// CutPair cuts requests and peer connections between two clusters. Both still reach all others.
	CutPair Kind = "cut the connection between the clusters CLUSTER and OTHER for N s"
	// CutMajority is CutAPI for so many clusters that no majority is left.
	CutMajority Kind = "cut off half of the API servers, from cluster CLUSTER on, for N s"
)

// Reassign is a mistake: the user expects an edit to move a validator, and has copied its key.
const Reassign Kind = "copy the stopped StatefulSet and the key of NAME to cluster OTHER, and name that cluster in the spec"

// Move includes the user's steps: a node in the destination, and the transfer of a private key once it is released.
const Move Kind = "sync a node in cluster OTHER; handover NAME --to OTHER"

var (
	clusterFaults = []Kind{CutAPI, CutCluster, LoseCluster, CutPair, CutMajority}
	clusterEdits  = []Kind{Reassign}
)

// IsClusterFault reports whether the kind is a fault between member clusters.
func (k Kind) IsClusterFault() bool { return slices.Contains(clusterFaults, k) }

// ClusterName returns the name of the member cluster with an index.
func ClusterName(index int) string { return string(rune('a' + index)) }

// ClusterOf returns the index of the member in which a validator is installed. The members get the
// validators in turn, and the first one runs a shared StatefulSet.
func (s Setup) ClusterOf(validator int) int {
	if s.Clusters == 0 || !s.Each {
		return 0
	}
	return validator % s.Clusters
}

func init() { Families["clusters"] = Clusters }

// Clusters returns a short random history of a network in three to five member clusters: one piece of work,
// a fault between the clusters before or during it, and sometimes a further action. The validators have
// equal stakes and start within seconds.
func Clusters(seed uint64) History {
	d := dice{rand.New(rand.NewPCG(seed, 54))}
	s := Setup{
		Each: !d.oneIn(16), Watcher: d.oneIn(3), OnDelete: d.oneIn(8), Unjail: d.oneIn(4), Unguarded: d.oneIn(3), ExitsAtHalt: d.oneIn(3),
		Resyncs: true, NodeStatus: true, SilentCuts: d.oneIn(2), Survive: d.oneIn(12),
	}
	s.Clusters = pick(d.Rand, []int{3, 4, 4, 4, 5})
	if d.oneIn(2) {
		s.Stakes = Stakes{100, 100, 100, 100}
	}
	focus := d.IntN(len(s.Powers()))
	work := d.clusterWork(s, focus)
	last := &work[len(work)-1]
	fault := d.clusterFault(s, pick(d.Rand, []int{last.Cluster, s.ClusterOf(focus), s.ClusterOf(focus), d.IntN(s.Clusters)}))
	h := History{Seed: seed, Setup: s}
	if d.oneIn(3) {
		last.Delay += time.Duration(d.IntN(12)) * time.Second
		if last.Kind == Replace && d.oneIn(2) { // a small network admits the successor of a silent validator only after its jailing
			last.Delay += time.Minute
		}
		h.Actions = slices.Insert(work, len(work)-1, fault)
	} else {
		fault.During, fault.Delay = d.clusterEffect(s), time.Duration(d.IntN(pick(d.Rand, []int{1, 30, 200})))*100*time.Millisecond
		h.Actions = slices.Concat(work, []Action{fault})
	}
	switch d.IntN(10) {
	case 0:
		h.Actions = append(h.Actions, d.clusterWork(s, focus)...)
	case 1:
		second := d.clusterFault(s, d.IntN(s.Clusters))
		second.During = d.clusterEffect(s)
		h.Actions = append(h.Actions, second)
	case 2:
		h.Actions = append(h.Actions, Action{Kind: pick(d.Rand, []Kind{Drain, DeletePod, Reapply}), Validator: d.IntN(len(s.Powers())), During: d.clusterEffect(s)})
	}
	return h
}

// clusterEffect draws an effect of a command. A write of the lock or the network is one effect in each member.
func (d dice) clusterEffect(s Setup) int { return 1 + d.IntN(pick(d.Rand, []int{8, 14})*s.Clusters) }

func (d dice) otherCluster(s Setup, cluster int) int {
	return (cluster + 1 + d.IntN(s.Clusters-1)) % s.Clusters
}

func (d dice) clusterFault(s Setup, cluster int) Action {
	return Action{
		Kind:    pick(d.Rand, []Kind{CutAPI, CutAPI, CutAPI, LoseCluster, LoseCluster, LoseCluster, CutCluster, CutPair, CutPair, CutMajority}),
		Cluster: cluster, Other: d.otherCluster(s, cluster), N: pick(d.Rand, []int{0, 0, 5, 15, 15, 30, 30, 80}),
	}
}

// clusterWork returns a command or an edit in any member, after the incident that it needs.
func (d dice) clusterWork(s Setup, focus int) []Action {
	a := Action{Validator: focus, Cluster: d.IntN(s.Clusters), Other: d.otherCluster(s, s.ClusterOf(focus)), Kind: pick(d.Rand, []Kind{
		Scale, Scale, ScaleNetwork, Remove, Replace, Replace, RollOne, RollOne, RollTemplate, RollCrashing, Upgrade, Upgrade, DeclareUpgrade,
		Unjail, ResyncArchive, RecoverImage, Reassign, Drain, Move, Move,
	})}
	if a.Kind.IsCommand() && d.oneIn(5) {
		a.Interruption, a.At = pick(d.Rand, interruptions), d.clusterEffect(s)
	}
	switch a.Kind {
	case Scale, ScaleNetwork:
		a.N = len(s.Powers()) + 1
		if a.N > InitialValidators && d.oneIn(2) {
			a.N -= 2
		}
	case Remove:
		if len(s.Powers()) < InitialValidators { // it would always be refused
			a.Kind = Replace
		}
	case Move:
		if d.oneIn(4) { // with a remote signer
			return []Action{{Kind: Handover, Validator: focus}, a}
		}
	case Unjail:
		a.Delay = 75 * time.Second
		return []Action{{Kind: Isolate, Validator: focus, N: 70}, a}
	case ResyncArchive:
		if d.oneIn(2) {
			return []Action{{Kind: CorruptData, Validator: focus}, a}
		}
	case RecoverImage:
		a.Delay = 35 * time.Second
		return []Action{{Kind: PanicSoon}, a}
	case Reassign:
		return []Action{a, {Kind: pick(d.Rand, []Kind{Scale, RollOne}), N: len(s.Powers()), Validator: focus, Cluster: a.Cluster}}
	}
	return []Action{a}
}
