package handover

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file moves a validator to another Kubernetes cluster. It covers validators whose private key is in a Secret,
// rather than in a remote signer. The source cluster first releases the key: its pod stops signing, and the key is seen
// not to vote for plan.UnsignedBlocksBeforeHandover blocks. The user then puts the key into the destination's Secret.
// The progress is recorded in the status as a Transition.

// destinationTimeout is how long a move waits for an unreachable destination cluster after the key was released.
const destinationTimeout = 10 * time.Second

// releaseSourceKey removes the key from the source's pod, waits until the key has stopped voting, and assigns the
// validator to the destination.
func (m clusterMove) releaseSourceKey(ctx context.Context, timeout step.WaitLimit) error {
	// Require the source cluster to be reachable. An upgrade run can call this function too, and its session tolerates
	// unreachable clusters. Such a session lists no pods for an unreachable source, so a pod that still signs there
	// would seem to be gone.
	defer m.session.RequireOnlyClustersOf(roster.Ordinals{m.ordinal})()
	height, err := m.stopSourceSigning(ctx, timeout)
	pending := m.PendingTransition(m.ordinal)
	if err == nil {
		err = checkKeyRemovedFromSource(ctx, m.session, m.ordinal)
	}
	if pending != nil && (fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config)) {
		return m.needsUser(err, remedy.New("%s, and %s",
			remedy.RemovePrivateKey.WithText("keep the private key out of both clusters"), remedy.StopSigner.WithText("stop any process that signs with it")))
	}
	if err != nil {
		return err
	}
	// Check that the destination is reachable before the validator is assigned to it. Moving the key back afterwards
	// would require proof that the destination does not sign, and an unreachable cluster cannot give that proof.
	var destinationWorkload workload.NodeState
	err = m.session.Wait(ctx, "cluster "+pending.ToCluster, destinationTimeout, m.Timeouts.ReadyPoll,
		func(ctx context.Context) (_ step.PollResult, err error) {
			destinationWorkload, err = workloadInCluster(ctx, m.session, m.ordinal, pending.ToCluster)
			if err != nil {
				return step.Waiting(messageWithoutAdvice(err)), nil
			}
			return step.Done(), nil
		})
	if err != nil && !guardswitch.DisabledByTest("move-to-lost-cluster") {
		return m.needsUser(err, remedy.FixNode.WithText("restore the destination").Advice())
	}
	pending.MinSigningHeight = height
	if err := m.recordTransition(ctx, moveTransition(*pending, destinationWorkload)); err != nil {
		return err
	}
	m.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventKeyReleased, fmt.Sprintf("%s released its key in cluster %s: %s",
		m.session.Layout.DisplayName(m.ordinal), pending.FromCluster, m.keyInstructions()))
	return nil
}

// stopSourceSigning stops the source from signing, and returns a height above its last signature.
//
// A working pod is restarted without the key rather than stopped. If the new pod starts without the key, that proves
// that later pods will not get the key either. It also lets rollcall-node, the wrapper that starts the chain binary,
// record on the volume that the key has left.
func (m clusterMove) stopSourceSigning(ctx context.Context, timeout step.WaitLimit) (height int64, err error) {
	if m.PendingTransition(m.ordinal).Pod == "" { // there is no working pod to restart
		err = m.stopChainNode(ctx, m.session)
	} else {
		err = m.restartWithoutKey(ctx, m.ordinal)
	}
	if err != nil {
		return 0, err
	}
	return m.awaitRelease(ctx, m.ordinal, timeout)
}

// sourceTimeout bounds a request to the source cluster. It is short, because the validator might be missing blocks
// meanwhile.
const sourceTimeout = 5 * time.Second

// fenceKeylessSource fences the source: it scales the StatefulSet to zero, and adds a scheduling gate that keeps its pod
// from starting. It reports whether that succeeded. A failure does not stop the move, because the source no longer has
// the key.
func (m clusterMove) fenceKeylessSource(ctx context.Context) bool {
	pending := m.PendingTransition(m.ordinal)
	if pending.FromCluster == pending.ToCluster { // the move was cancelled
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	err := gate.FenceOldNode(ctx, m.session, m.ordinal, pending.FromCluster)
	if err != nil {
		m.session.Log.Warn("failed to stop and fence the node without a key", "cluster", pending.FromCluster, "error", err)
	}
	return err == nil
}

// keyInstructions tells the user what to put into the destination's Secret.
func (m clusterMove) keyInstructions() string {
	pending := m.PendingTransition(m.ordinal)
	return fmt.Sprintf("put the private key, and %s as priv_validator_state.json, into Secret %s in cluster %s",
		signingState(pending.MinSigningHeight), m.session.Layout.SecretName(m.ordinal), pending.ToCluster)
}

// startDestinationWithKey waits until the user has supplied the key, and starts the destination's pod with it.
func (m clusterMove) startDestinationWithKey(ctx context.Context, timeout step.WaitLimit) error {
	if _, err := unfence(ctx, m.session, m.ordinal); err != nil {
		return err
	}
	// Pause the StatefulSet's rollout, so that a changed pod template restarts no pod meanwhile.
	workloads, err := m.PauseRollouts(ctx)
	if err != nil {
		return err
	}
	pending, destination := m.PendingTransition(m.ordinal), workloads.ByOrdinal[m.ordinal]
	if pending.Side == plan.SideIn && destination.ExpectsPod && !gate.OldPodStillExists(destination, pending) {
		return nil // an earlier run has already restarted the pod with the key
	}
	if err := m.awaitKey(ctx); err != nil {
		return err
	}
	observed, err := m.awaitSafeStart(ctx, timeout)
	if err != nil {
		return err
	}
	validator, destination := observed.Get(m.ordinal), observed.NodeStates.ByOrdinal[m.ordinal]
	pending = moveTransition(*pending, destination)
	pending.Side = plan.SideIn // records that the destination's Secret has the key, and that its pod is allowed to start with it
	if validator.Pod != nil && !runsWithKey(validator, pending.ToKey) {
		pending.Pod = string(validator.Pod.UID)
	}
	if err := m.recordTransition(ctx, pending); err != nil {
		return err
	}
	if !destination.ExpectsPod { // the StatefulSet is scaled to zero
		if err := gate.StartNode(ctx, m.session, precondition.Move, m.ordinal); err != nil {
			return err
		}
	}
	return m.restartWithKey(ctx, m.ordinal)
}

// awaitKey waits until the destination's Secret holds the private key. If this run only finishes an earlier run's move,
// no user is present to supply the key, so the Secret is checked only once.
func (m clusterMove) awaitKey(ctx context.Context) error {
	timeout := step.WaitLimit{MinDuration: m.Timeouts.ReadyTimeout}
	if m.ResumesEarlierRun {
		timeout = step.WaitLimit{}
	}
	var readErr error
	err := m.session.WaitOnBlocks(ctx, "the key", timeout, m.Timeouts.ReadyPoll,
		func(ctx context.Context, blockMonitor *step.BlockMonitor) (step.PollResult, error) {
			address, publicKeyOnly, err := precondition.ReadSecretKey(ctx, m.session, m.ordinal)
			readErr = err
			if err == nil && !publicKeyOnly && address == m.PendingTransition(m.ordinal).ToKey {
				return step.Done(), nil
			}
			// If the chain has halted for an upgrade, give up the wait so that the upgrade can take the network's lock.
			if blockMonitor.IsHaltSuspected() && m.IsUpgradeWaiting(ctx, blockMonitor) {
				return step.Failed(restart.ErrUpgradeNeedsLock), nil
			}
			waitingFor := "you to " + m.keyInstructions()
			if err != nil { // the user might be recreating the Secret
				waitingFor += " (" + messageWithoutAdvice(err) + ")"
			}
			return step.Waiting(waitingFor), nil
		})
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case fault.HasCode(readErr, fault.Transient):
		return readErr
	}
	return m.needsUser(fault.New(fault.TimedOut, "%s misses blocks until it gets its key",
		m.session.Layout.DisplayName(m.ordinal)), remedy.SupplyNewKey.WithText("%s", m.keyInstructions()).Advice())
}

// awaitSafeStart waits until the destination already runs with the key, or can start with it without double-signing. It
// returns the state of the pods and the chain from its last poll.
func (m clusterMove) awaitSafeStart(ctx context.Context, timeout step.WaitLimit) (observed *census.Census, err error) {
	pending := m.PendingTransition(m.ordinal)
	if err := gate.CheckNoKeyCopies(ctx, m.session, map[int]string{m.ordinal: pending.ToKey}); err != nil {
		return nil, m.needsUser(err, remedy.RemoveKeyCopy.WithText("remove that entry, and delete any pod that has loaded it").Advice())
	}
	err = m.session.WaitOnBlocks(ctx, "a safe start with the key",
		timeout, m.Timeouts.ReadyPoll, func(ctx context.Context, _ *step.BlockMonitor) (_ step.PollResult, err error) {
			if observed, err = m.TakeCensusWithPeers(ctx, m.ordinal); err != nil {
				return step.PollResult{}, err
			}
			validator := observed.Get(m.ordinal)
			switch {
			case runsWithKey(validator, pending.ToKey):
				return step.Done(), nil
			case pending.FromCluster == pending.ToCluster && observed.IsHalted():
				// The move was cancelled, so the key has never left. A halted chain has no new blocks to check for votes.
				return step.Done(), nil
			case !precondition.HasNoRecentVotes(ctx, m.session, observed, pending.ToKey, plan.UnsignedBlocksBeforeHandover) &&
				!guardswitch.DisabledByTest("move-silence"):
				return step.Waitingf("the key of %s to be silent for %d blocks", observed.DisplayName(m.ordinal), plan.UnsignedBlocksBeforeHandover), nil
			}
			if refusal := plan.CheckNonSigningRestart(observed, *validator); refusal != nil {
				return step.Waiting(step.QuoteError(ctx, refusal)), nil // keep waiting, because the cause might be temporary
			}
			return step.Done(), nil
		})
	if fault.HasCode(err, fault.TimedOut) && observed != nil && ctx.Err() == nil {
		return nil, m.needsUser(err, remedy.StopSigner.WithText("stop any other process that signs with the key").Advice())
	}
	return observed, err
}

// runsWithKey reports whether a validator's chain node has responded with this consensus address.
func runsWithKey(validator *census.Validator, address string) bool {
	return validator.Node != nil && validator.Node.Address == address
}
