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

// This file moves a validator to another cluster if its private key is in its Secret. The source releases the key:
// its pod stops signing, and the key does not vote for plan.Silence blocks. The user then puts the key into the
// destination's Secret.

// destinationGrace is how long a move waits for an unreachable destination cluster after the key was released.
const destinationGrace = 10 * time.Second

// release removes the key from the source's pod, waits until the key has stopped voting, and assigns the validator
// to the destination.
func (m move) release(ctx context.Context, limit step.Limit) error {
	// During an upgrade, the session tolerates an unreachable cluster, whose pod would seem to be gone. Focus
	// prevents that.
	defer m.s.Focus(roster.Ordinals{m.ordinal})()
	height, err := m.silenceSource(ctx, limit)
	t := m.Pending(m.ordinal)
	if err == nil {
		err = refuseKeyAtSource(ctx, m.s, m.ordinal)
	}
	if t != nil && (fault.Is(err, fault.Refused) || fault.Is(err, fault.Config)) {
		return m.stall(ctx, err, remedy.New("%s, and %s",
			remedy.RemovePrivateKey.As("keep the private key out of both clusters"), remedy.StopSigner.As("stop any process that signs with it")))
	}
	if err != nil {
		return err
	}
	// Check the destination first: a key that was assigned to an unreachable cluster could not be taken back.
	var unit workload.Unit
	err = m.s.Wait(ctx, "cluster "+t.ToCluster, destinationGrace, m.Patience.ReadyPoll,
		func(ctx context.Context) (_ step.Outcome, err error) {
			unit, err = installedIn(ctx, m.s, m.ordinal, t.ToCluster)
			if err != nil {
				return step.Waiting(withoutHint(err)), nil
			}
			return step.Done(), nil
		})
	if err != nil && !control.Disabled("move-to-lost-cluster") {
		return m.stall(ctx, err, remedy.FixNode.As("restore the destination").Advice())
	}
	t.MinSigningHeight = height
	if err := m.record(ctx, moveTransition(*t, unit)); err != nil {
		return err
	}
	m.s.Event(ctx, network.Normal, v1alpha1.EventKeyReleased, fmt.Sprintf("%s released its key in cluster %s: %s",
		m.s.Order.Title(m.ordinal), t.FromCluster, m.keyRequest()))
	return nil
}

// silenceSource stops the source from signing, and returns a height above its last signature. A working pod is
// restarted rather than stopped. The restart shows that later pods have no key, and lets rollcall-node mark the
// volume.
func (m move) silenceSource(ctx context.Context, limit step.Limit) (height int64, err error) {
	if m.Pending(m.ordinal).Pod == "" {
		err = m.stop(ctx, m.s)
	} else {
		err = m.restartKeyless(ctx, m.ordinal)
	}
	if err != nil {
		return 0, err
	}
	return m.awaitRelease(ctx, m.ordinal, limit)
}

// sourceTimeout bounds a request to the source while the validator may be missing blocks.
const sourceTimeout = 5 * time.Second

// stopKeylessSource scales the source to zero, and adds a scheduling gate (the fence) that keeps its pod from
// starting. It reports whether that succeeded. A failure does not stop the move, because the source no longer has
// the key.
func (m move) stopKeylessSource(ctx context.Context) bool {
	t := m.Pending(m.ordinal)
	if t.FromCluster == t.ToCluster {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	err := gate.Fence(ctx, m.s, m.ordinal, t.FromCluster)
	if err != nil {
		m.s.Log.Warn("failed to stop and fence the node without a key", "cluster", t.FromCluster, "error", err)
	}
	return err == nil
}

func (m move) keyRequest() string {
	t := m.Pending(m.ordinal)
	return fmt.Sprintf("put the private key, and %s as priv_validator_state.json, into Secret %s in cluster %s",
		signingState(t.MinSigningHeight), m.s.Order.Secret(m.ordinal), t.ToCluster)
}

// takeKey waits until the user has supplied the key, and starts the destination's pod with it.
func (m move) takeKey(ctx context.Context, limit step.Limit) error {
	if _, err := unfence(ctx, m.s, m.ordinal); err != nil {
		return err
	}
	u, err := m.Pause(ctx)
	if err != nil {
		return err
	}
	t, unit := m.Pending(m.ordinal), u.Each[m.ordinal]
	if t.Side == plan.In && unit.Asked && !gate.Untouched(unit, t) {
		return nil
	}
	if err := m.awaitKey(ctx); err != nil {
		return err
	}
	c, err := m.awaitOnlySigner(ctx, limit)
	if err != nil {
		return err
	}
	v, unit := c.Get(m.ordinal), c.Units.Each[m.ordinal]
	t = moveTransition(*t, unit)
	t.Side = plan.In
	if v.Pod != nil && !runsWith(v, t.ToKey) {
		t.Pod = string(v.Pod.UID)
	}
	if err := m.record(ctx, t); err != nil {
		return err
	}
	if !unit.Asked {
		if err := gate.StartNode(ctx, m.s, admission.Move, m.ordinal); err != nil {
			return err
		}
	}
	return m.giveKey(ctx, m.ordinal)
}

// awaitKey waits until the destination's Secret holds the private key. If this run only finishes an earlier run's
// move, no user is present, so it checks once.
func (m move) awaitKey(ctx context.Context) error {
	limit := step.Limit{Floor: m.Patience.ReadyTimeout}
	if m.Inherited {
		limit = step.Limit{}
	}
	var readErr error
	err := m.s.WaitBlocks(ctx, "the key", limit, m.Patience.ReadyPoll, func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
		address, remote, err := admission.SecretKey(ctx, m.s, m.ordinal)
		readErr = err
		if err == nil && !remote && address == m.Pending(m.ordinal).ToKey {
			return step.Done(), nil
		}
		if pulse.HaltSuspected() && m.UpgradeWaits(ctx, pulse) {
			return step.Failed(restart.ErrYields), nil
		}
		waiting := "you to " + m.keyRequest()
		if err != nil { // the user may be recreating the Secret
			waiting += " (" + withoutHint(err) + ")"
		}
		return step.Waiting(waiting), nil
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

// awaitOnlySigner waits until the destination already runs with the key, or can start with it without
// double-signing. It returns the snapshot of the chain that shows this.
func (m move) awaitOnlySigner(ctx context.Context, limit step.Limit) (c *census.Census, err error) {
	t := m.Pending(m.ordinal)
	if err := gate.RefuseKeyCopies(ctx, m.s, map[int]string{m.ordinal: t.ToKey}); err != nil {
		return nil, m.stall(ctx, err, remedy.RemoveKeyCopy.As("remove that entry, and delete any pod that has loaded it").Advice())
	}
	err = m.s.WaitBlocks(ctx, "a safe start with the key",
		limit, m.Patience.ReadyPoll, func(ctx context.Context, _ *step.Pulse) (_ step.Outcome, err error) {
			if c, err = m.Decide(ctx, m.ordinal); err != nil {
				return step.Outcome{}, err
			}
			v := c.Get(m.ordinal)
			switch {
			case runsWith(v, t.ToKey):
				return step.Done(), nil
			case t.FromCluster == t.ToCluster && c.Halted(): // the key has never left, and no new block can show its silence
				return step.Done(), nil
			case !admission.Silent(ctx, m.s, c, t.ToKey, plan.Silence) && !control.Disabled("move-silence"):
				return step.Waitingf("the key of %s to be silent for %d blocks", c.Title(m.ordinal), plan.Silence), nil
			}
			if refusal := plan.RefuseRelay(c, *v); refusal != nil {
				return step.Waiting(step.Quote(ctx, refusal)), nil // the cause may be temporary
			}
			return step.Done(), nil
		})
	if fault.Is(err, fault.TimedOut) && c != nil && ctx.Err() == nil {
		return nil, m.stall(ctx, err, remedy.StopSigner.As("stop any other process that signs with the key").Advice())
	}
	return c, err
}

// runsWith reports whether a validator's node has responded with this consensus address.
func runsWith(v *census.Validator, address string) bool {
	return v.Node != nil && v.Node.Address == address
}
