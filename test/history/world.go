package history

import (
	"fmt"
	"slices"
)

// MaxValidators is the most validators with which a network starts.
const MaxValidators = 20

// Stakes are the voting powers of the validators with which a network starts, up to the first 0.
type Stakes [MaxValidators]int64

// Topology is the way in which nodes are connected.
type Topology string

// The topologies besides the full mesh, which is the zero value.
const (
	Star Topology = "star" // validator-0 is the only peer of every other node
	Line Topology = "line" // the peers of a node are those with the adjacent ordinals
	// PodNames is a full mesh by pod DNS names. A node resolves them once, at its start, and gets the
	// address of a peer's previous pod for as long as a DNS cache may have it.
	PodNames Topology = "pod-names"
)

// World holds the quantities of a Setup. A field with the zero value is as in the demo.
type World struct {
	MinReadySeconds int // of the StatefulSets
	AtOnce          int // the --at-once of each roll

	Stakes    Stakes // five times 100 by default
	Topology  Topology
	Sentries  Sentries
	Followers Followers
	Storage   Storage
	// Clusters is the number of member clusters. By default the network has no spec.clusters.
	Clusters int
	// Crowd is the number of further validators, which are external and never fail.
	Crowd int
	// StartSeconds is how long a node loads its data before it opens its ports.
	StartSeconds int
	// RestartSeconds is spec.safety.restartSeconds.
	RestartSeconds int
	// Window is the slashing window in blocks, 120 by default. A validator may miss half of it.
	Window int
	// BlockSeconds is the time between two blocks, 1 by default.
	BlockSeconds int
	// AttachSeconds is how long the volume of a new pod takes to attach.
	AttachSeconds int
	// Zones is the number of zones, which get the Kubernetes nodes in turn. By default no zone is known.
	Zones int
	// UnbondingBlocks is how long an unbonding takes. By default it does not end.
	UnbondingBlocks int
	// SignedBlocks is spec.safety.signedBlocks, 3 by default, and LockSeconds is spec.lock.ttlSeconds.
	SignedBlocks, LockSeconds int

	// The rates of faults in percent. They last until the last command has ended.
	FailedReads   int // of the Kubernetes API
	SlowReads     int // of the Kubernetes API
	FailedWrites  int // that the Kubernetes API does not apply
	LostReplies   int // to writes that it has applied
	FailedQueries int // of nodes
	SlowQueries   int // of nodes
	MissedVotes   int // that come too late for a block which has a quorum without them
}

// Powers returns the voting power of each validator with which the network starts.
func (w World) Powers() []int64 {
	if w.Stakes[0] == 0 {
		return slices.Repeat([]int64{100}, InitialValidators)
	}
	return slices.DeleteFunc(w.Stakes[:], func(power int64) bool { return power == 0 })
}

// Quantity is one number of a World.
type Quantity struct {
	Name  string
	Value *int
}

// Quantities returns the numbers of a world with their names.
func (w *World) Quantities() []Quantity {
	return []Quantity{
		{"min-ready-seconds", &w.MinReadySeconds}, {"at-once", &w.AtOnce},
		{"start-seconds", &w.StartSeconds}, {"restart-seconds", &w.RestartSeconds}, {"window", &w.Window}, {"block-seconds", &w.BlockSeconds},
		{"attach-seconds", &w.AttachSeconds}, {"failed-reads", &w.FailedReads}, {"failed-queries", &w.FailedQueries},
		{"slow-queries", &w.SlowQueries}, {"missed-votes", &w.MissedVotes}, {"slow-reads", &w.SlowReads}, {"zones", &w.Zones},
		{"unbonding-blocks", &w.UnbondingBlocks}, {"failed-writes", &w.FailedWrites}, {"lost-replies", &w.LostReplies},
		{"signed-blocks", &w.SignedBlocks}, {"lock-seconds", &w.LockSeconds}, {"crowd", &w.Crowd},
	}
}

func (w World) describe() string {
	text := "five validators"
	if w.Stakes[0] > 0 {
		text = fmt.Sprint("validators with the stakes ", w.Powers())
	}
	if w.Clusters > 0 {
		text += fmt.Sprintf(" in %d clusters", w.Clusters)
	}
	if w.Topology != "" {
		text += ", " + string(w.Topology)
	}
	if w.Storage != "" {
		text += ", " + string(w.Storage)
	}
	if w.Sentries != "" {
		text += ", " + string(w.Sentries)
	}
	if w.Followers != "" {
		text += ", " + string(w.Followers)
	}
	for _, q := range w.Quantities() {
		if *q.Value != 0 {
			text += fmt.Sprintf(", %s=%d", q.Name, *q.Value)
		}
	}
	return text
}
