package handover

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file moves a validator to another Kubernetes cluster if its private key is in its Secret. The source cluster
// first releases the key: its pod stops signing, and the key is seen not to vote for plan.Silence blocks. The user then
// puts the key into the destination's Secret. The progress is recorded in the status as a Transition.

// destinationTimeout is how long a move waits for an unreachable destination cluster after the key was released.
const destinationGrace = 10 * time.Second

// releaseSourceKey removes the key from the source's pod, waits until the key has stopped voting, and assigns the
// validator to the destination.
func (m move) release(ctx context.Context, timeout step.Limit) error {
	// Require the source cluster to be reachable. During an upgrade, the session would otherwise tolerate an
	// unreachable cluster, and the pod in that cluster would seem to be gone.
	defer m.s.Focus(roster.Ordinals{m.ordinal})()
	height, err := m.silenceSource(ctx, timeout)
	pending := m.Pending(m.ordinal)
	if err == nil {
		err = refuseKeyAtSource(ctx, m.s, m.ordinal)
	}
	if pending != nil && (fault.Is(err, fault.Refused) || fault.Is(err, fault.Config)) {
		return m.stall(ctx, err, remedy.New("%s, and %s",
			remedy.RemovePrivateKey.As("keep the private key out of both clusters"), remedy.StopSigner.As("stop any process that signs with it")))
	}
	if err != nil {
		return err
	}
	// Check the destination first: a key that was assigned to an unreachable cluster could not be taken back.
	var destinationWorkload workload.Unit
	err = m.s.Wait(ctx, "cluster "+pending.ToCluster, destinationGrace, m.Patience.ReadyPoll,
		func(ctx context.Context) (_ step.Outcome, err error) {
			destinationWorkload, err = installedIn(ctx, m.s, m.ordinal, pending.ToCluster)
			if err != nil {
				return step.Waiting(withoutHint(err)), nil
			}
			return step.Done(), nil
		})
	if err != nil && !control.Disabled("move-to-lost-cluster") {
		return m.stall(ctx, err, remedy.FixNode.As("restore the destination").Advice())
	}
	pending.MinSigningHeight = height
	if err := m.record(ctx, moveTransition(*pending, destinationWorkload)); err != nil {
		return err
	}
	m.s.Event(ctx, network.Normal, v1alpha1.EventKeyReleased, fmt.Sprintf("%s released its key in cluster %s: %s",
		m.s.Order.Title(m.ordinal), pending.FromCluster, m.keyRequest()))
	return nil
}

// stopSourceSigning stops the source from signing, and returns a height above its last signature.
//
// A working pod is restarted without the key rather than stopped. The restart proves that later pods get no key. It
// also lets the rollcall-node wrapper record on the volume that the key has left.
func (m move) silenceSource(ctx context.Context, timeout step.Limit) (height int64, err error) {
	if m.Pending(m.ordinal).Pod == "" { // there is no working pod to restart
		err = m.stop(ctx, m.s)
	} else {
		err = m.restartKeyless(ctx, m.ordinal)
	}
	if err != nil {
		return 0, err
	}
	return m.awaitRelease(ctx, m.ordinal, timeout)
}

// sourceTimeout bounds a request to the source cluster. It is short, because the validator may be missing blocks
// meanwhile.
const sourceTimeout = 5 * time.Second

// stopKeylessSource fences the source: it scales the StatefulSet to zero, and adds a scheduling gate that keeps its pod
// from starting. It reports whether that succeeded. A failure does not stop the move, because the source no longer has
// the key.
func (m move) stopKeylessSource(ctx context.Context) bool {
	pending := m.Pending(m.ordinal)
	if pending.FromCluster == pending.ToCluster { // the move was cancelled
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	err := gate.Fence(ctx, m.s, m.ordinal, pending.FromCluster)
	if err != nil {
		m.s.Log.Warn("failed to stop and fence the node without a key", "cluster", pending.FromCluster, "error", err)
	}
	return err == nil
}

// keyInstructions tells the user what to put into the destination's Secret.
func (m move) keyRequest() string {
	pending := m.Pending(m.ordinal)
	return fmt.Sprintf("put the private key, and %s as priv_validator_state.json, into Secret %s in cluster %s",
		signingState(pending.MinSigningHeight), m.s.Order.Secret(m.ordinal), pending.ToCluster)
}

// startDestinationWithKey waits until the user has supplied the key, and starts the destination's pod with it.
func (m move) takeKey(ctx context.Context, timeout step.Limit) error {
	if _, err := unfence(ctx, m.s, m.ordinal); err != nil {
		return err
	}
	// Pause the StatefulSet's rollout, so that a changed pod template restarts no pod meanwhile.
	workloads, err := m.Pause(ctx)
	if err != nil {
		return err
	}
	pending, destination := m.Pending(m.ordinal), workloads.Each[m.ordinal]
	if pending.Side == plan.In && destination.Asked && !gate.Untouched(destination, pending) {
		return nil // an earlier run has already restarted the pod with the key
	}
	if err := m.awaitKey(ctx); err != nil {
		return err
	}
	observed, err := m.awaitOnlySigner(ctx, timeout)
	if err != nil {
		return err
	}
	validator, destination := observed.Get(m.ordinal), observed.Units.Each[m.ordinal]
	pending = moveTransition(*pending, destination)
	pending.Side = plan.In
	if validator.Pod != nil && !runsWith(validator, pending.ToKey) {
		pending.Pod = string(validator.Pod.UID)
	}
	if err := m.record(ctx, pending); err != nil {
		return err
	}
	if !destination.Asked { // the StatefulSet is scaled to zero
		if err := gate.StartNode(ctx, m.s, admission.Move, m.ordinal); err != nil {
			return err
		}
	}
	return m.giveKey(ctx, m.ordinal)
}

// awaitKey waits until the destination's Secret holds the private key. If this run only finishes an earlier run's move,
// no user is present to supply the key, so the Secret is checked only once.
func (m move) awaitKey(ctx context.Context) error {
	timeout := step.Limit{Floor: m.Patience.ReadyTimeout}
	if m.Inherited {
		timeout = step.Limit{}
	}
	var readErr error
	err := m.s.WaitBlocks(ctx, "the key", timeout, m.Patience.ReadyPoll, func(ctx context.Context, liveness *step.Pulse) (step.Outcome, error) {
		address, publicKeyOnly, err := admission.SecretKey(ctx, m.s, m.ordinal)
		readErr = err
		if err == nil && !publicKeyOnly && address == m.Pending(m.ordinal).ToKey {
			return step.Done(), nil
		}
		// If the chain has halted for an upgrade, give up the wait so that the upgrade can take the lock.
		if liveness.HaltSuspected() && m.UpgradeWaits(ctx, liveness) {
			return step.Failed(restart.ErrYields), nil
		}
		waitingFor := "you to " + m.keyRequest()
		if err != nil { // the user may be recreating the Secret
			waitingFor += " (" + withoutHint(err) + ")"
		}
		return step.Waiting(waitingFor), nil
	})
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case fault.Is(readErr, fault.Transient):
		return readErr
	}
	return m.stall(ctx, fault.New(fault.TimedOut, "%s misses blocks until it gets its key",
		m.s.Order.Title(m.ordinal)), remedy.SupplyNewKey.As("%s", m.keyRequest()).Advice())
}

// awaitSafeStart waits until the destination already runs with the key, or can start with it without double-signing. It
// returns the observed state of the pods and the chain that shows this.
func (m move) awaitOnlySigner(ctx context.Context, timeout step.Limit) (observed *census.Census, err error) {
	pending := m.Pending(m.ordinal)
	if err := gate.RefuseKeyCopies(ctx, m.s, map[int]string{m.ordinal: pending.ToKey}); err != nil {
		return nil, m.stall(ctx, err, remedy.RemoveKeyCopy.As("remove that entry, and delete any pod that has loaded it").Advice())
	}
	err = m.s.WaitBlocks(ctx, "a safe start with the key",
		timeout, m.Patience.ReadyPoll, func(ctx context.Context, _ *step.Pulse) (_ step.Outcome, err error) {
			if observed, err = m.Decide(ctx, m.ordinal); err != nil {
				return step.Outcome{}, err
			}
			validator := observed.Get(m.ordinal)
			switch {
			case runsWith(validator, pending.ToKey):
				return step.Done(), nil
			case pending.FromCluster == pending.ToCluster && observed.Halted():
				// The move was cancelled, so the key has never left. A halted chain has no new blocks to check for votes.
				return step.Done(), nil
			case !admission.Silent(ctx, m.s, observed, pending.ToKey, plan.Silence) && !control.Disabled("move-silence"):
				return step.Waitingf("the key of %s to be silent for %d blocks", observed.Title(m.ordinal), plan.Silence), nil
			}
			if refusal := plan.RefuseRelay(observed, *validator); refusal != nil {
				return step.Waiting(step.Quote(ctx, refusal)), nil // keep waiting, because the cause may be temporary
			}
			return step.Done(), nil
		})
	if fault.Is(err, fault.TimedOut) && observed != nil && ctx.Err() == nil {
		return nil, m.stall(ctx, err, remedy.StopSigner.As("stop any other process that signs with the key").Advice())
	}
	return observed, err
}

// runsWithKey reports whether a validator's chain node has responded with this consensus address.
func runsWith(validator *census.Validator, address string) bool {
	return validator.Node != nil && validator.Node.Address == address
}
