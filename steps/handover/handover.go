// Package handover is the step that moves a validator's consensus key to another signer, to another Kubernetes cluster
// of the same network, or to another ValidatorNetwork. The user moves the private key; the step never reads or moves
// it. In a move, the source is the cluster or network that gives up the key, and the destination is the one that
// receives it. The step orders the events so that two signers are never active at the same time.
//
// The step asks the user to start the new signer only after the previous signer has stopped and the key has not voted
// for 20 blocks. A pod has stopped when it no longer exists. For a remote signer, which Rollcall cannot observe, the
// user confirms the stop. The step prints the minimum signing height for the new signer, which is above every height
// that the previous signer has signed. It succeeds when the chain node reports the key and the validator signs again.
// The handover is recorded in status.roster, so that any later run can finish it.
//
// A move to another cluster takes one run. The run stops the use of the key in the source cluster, records the new
// cluster, waits until the key is in the destination's Secret, and restarts the destination's pod. With a remote
// signer, the run stops the source's chain node instead. If the validator then stops signing, the run starts that node
// again.
//
// A handover between two networks takes three runs. The first run, in the destination, starts the chain node with a
// temporary key and waits until the node is synced. The second run, in the source, waits until the key has stopped
// voting, prints the minimum signing height, and marks the validator as moved: no run in the source stakes, unstakes or
// unjails it afterwards. The third run restarts the destination's node with the key.
//
// The step cannot prevent a user from restoring the key to the source's Secret. The load-keys step and the
// rollcall-node wrapper refuse such a key, but a container that starts the chain binary in another way does not.
package handover

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/handover"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	readiness.Timeouts
	ReleaseTimeout step.WaitLimit `split_words:"true" default:"40 blocks, at least 3m" desc:"timeout for the old pod to terminate and for its key to stay without a vote for 20 blocks"`
}

// Step is the handover command.
var Step = step.New("handover", "move a validator's consensus key to another signer, without two active signers at any time", run,
	step.RequiresLock("no key is handed over"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return handover.Run(ctx, s, cfg.Timeouts, cfg.ReleaseTimeout)
}
