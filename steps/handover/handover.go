// Package handover is the step that moves a validator's consensus key to another signer, member
// cluster or network.
//
// The step requests the new signer only after the previous signer has stopped and the key has not
// voted for 20 blocks. A pod has stopped when it no longer exists. For a remote signer, which
// Rollcall cannot observe, the user confirms the stop. The step prints the minimum signing height,
// which is above every signature of the previous signer. It succeeds when the node reports the key
// and the validator signs again. The handover is recorded in the roster, so that any later run can
// finish it. The step never reads or moves the private key; the user moves it.
//
// A move to another member cluster takes one run. It releases the key in the source, records the new
// cluster, waits for the key in the destination's Secret, and restarts that pod. With a remote signer,
// it stops the source's node, and starts it again unless the validator continues to sign.
//
// A handover between two networks takes three runs. The first run, in the destination, starts the
// node with a temporary key and waits until the node is synced. The second run, in the source,
// waits until the key has stopped voting, prints the minimum signing height, and marks the
// validator as moved: no run in the source stakes, unstakes or unjails it afterwards. The third
// run restarts the destination's node with the key. The step does not prevent the key from being
// restored to the source's Secret. load-keys and rollcall-node refuse that key, but other entry
// points do not.
package handover

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/handover"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
	ReleaseTimeout step.Limit `split_words:"true" default:"40 blocks, at least 3m" desc:"timeout for the old pod to terminate and for its key to stay without a vote for 20 blocks"`
}

// Step is handover.
var Step = step.New("handover", "move a validator's consensus key to another signer, without two active signers at any time", run, step.UnderLock("no key is handed over"))

func run(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	return handover.Run(ctx, s, c.Patience, c.ReleaseTimeout)
}
