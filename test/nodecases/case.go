// Package nodecases is the table of cases that both rollcall-node and the simulator's model of it
// must pass. internal/wrapper/node plays the table against a fake chain binary and mock peers, and
// test/sim plays it against the model.
//
// The table omits what needs a full volume or minutes of real time: archives that are too large,
// too old or too slow.
package nodecases

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

const (
	// Height is the chain's height at every start.
	Height = 100
	// Signed is the height that a used volume has signed with FirstKey.
	Signed = 50
)

// Case is a sequence of container starts on one volume.
type Case struct {
	// NewVolume is true for an empty volume. Any other has chain data, and has signed height Signed.
	NewVolume bool
	// Joiner is true for a validator that is not in the genesis.
	Joiner bool
	Starts []Start
}

// Secret is the content of the validator's Secret.
type Secret int

// The contents of a Secret.
const (
	FirstKey Secret = iota
	SecondKey
	// PublicKey is the public half of FirstKey.
	PublicKey
	NoSecret
)

// Source is where a resync request takes the new data from.
type Source int

// The sources.
const (
	StateSync Source = iota
	GoodArchive
	// DamagedArchive fails during the download.
	DamagedArchive
	// BrokenArchive is intact, but the chain binary fails on its data.
	BrokenArchive
)

// Request is a resync request.
type Request struct {
	ID               string
	Source           Source
	MinSigningHeight int64
}

// Start is the state of the pod and the chain when the container starts.
type Start struct {
	Secret Secret
	// Rotated is true if the validator's key on the chain is SecondKey instead of FirstKey.
	Rotated bool
	// Voted is the height of the last vote by the key on the chain; 0 for Signed.
	Voted int64
	// Alone is true if no peer responds.
	Alone bool
	// Twin is true if a peer runs with FirstKey.
	Twin bool
	// Signer is true if a remote signer connects to the node.
	Signer bool

	Request Request
	// Interrupted is true if the container is killed before the node has a new block.
	Interrupted bool

	// BadSettings is true if the ConfigMap has settings with which the chain binary fails.
	BadSettings bool
	// NewPod is true if the container is the first of its pod.
	NewPod     bool
	HaltHeight int64

	Want Outcome
}

// Outcome is what a step can observe of a start, and the state of the volume afterwards.
type Outcome struct {
	// Exit is the container's exit code; fault.OK if the chain binary runs.
	Exit fault.Code
	// Result is the phase of the last report on a request, if that is final.
	Result nodeapi.ResyncPhase
	// NewData is true if the chain data is not what the volume had before the first start.
	NewData bool
	// Raised is the height in the signing state, if it differs from that before the first start.
	Raised int64
	// PreviousSettings is true if the chain binary runs with the last settings that worked.
	PreviousSettings bool
	// Request and HaltHeight are from the report that precedes a chain binary that runs.
	Request    string
	HaltHeight int64
}
