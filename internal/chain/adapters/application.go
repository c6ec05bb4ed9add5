package adapters

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// NoJailDeadline is the warning about a restart on a chain that is ConsensusOnly.
const NoJailDeadline = "no jail deadline is known, because Rollcall reads only CometBFT on this chain; check how many blocks the application lets a validator miss"

// ConsensusOnly reports whether Rollcall reads only CometBFT on a chain, and does not know its application.
func ConsensusOnly(c v1alpha1.ChainSpec) bool { return c.Adapter == "cometbft" && Stakeless(c) }

// RefuseUnknownApplication refuses a command that replaces a node's image or data on a chain that is
// ConsensusOnly. It would act on CometBFT's container, although the application may have its own.
func RefuseUnknownApplication(c v1alpha1.ChainSpec, command string) error {
	if !ConsensusOnly(c) {
		return nil
	}
	return fault.New(fault.Refused, "%s does not support an application without the Cosmos SDK, whose binary and data may be outside CometBFT's container", command).
		Hint("replace data with the application's own tools; to deploy an image, set it in the pod template and run %s, or on a halted chain: %s",
			remedy.Roll(), remedy.Recover())
}
