package adapters

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// NoJailDeadlineWarning is shown before a restart on a chain for which IsConsensusOnly is true. Rollcall cannot know
// there how long a validator can be down without being jailed.
const NoJailDeadlineWarning = "no jail deadline is known, because Rollcall reads only CometBFT on this chain; " +
	"check how many blocks the application lets a validator miss"

// IsConsensusOnly reports whether Rollcall reads only CometBFT on a chain, and does not know its application.
func IsConsensusOnly(chainSpec v1alpha1.ChainSpec) bool {
	return chainSpec.Adapter == "cometbft" && IsStakeless(chainSpec)
}

// RequireKnownApplication returns an error if IsConsensusOnly is true. It guards the commands that replace a node's
// image or data. Such a command acts on CometBFT's container, but an unknown application may keep its binary and data
// in another container.
func RequireKnownApplication(chainSpec v1alpha1.ChainSpec, command string) error {
	if !IsConsensusOnly(chainSpec) {
		return nil
	}
	return fault.New(fault.Refused,
		"%s does not support an application without the Cosmos SDK, whose binary and data may be outside CometBFT's container", command).
		WithAdvice("replace data with the application's own tools; to deploy an image, set it in the pod template and run %s, or on a halted chain: %s",
			remedy.RollOutdated(), remedy.Recover())
}

// IsAdoptable reports whether adopt can add nodes to an existing network of this chain.
func IsAdoptable(c v1alpha1.ChainSpec) bool { return c.Adapter == "cosmos" || IsConsensusOnly(c) }
