package handover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// signingState returns CometBFT's priv_validator_state.json for a key whose last signature is a precommit at the
// height.
func signingState(height int64) string {
	return fmt.Sprintf(`{"height":"%d","round":0,"step":3}`, height)
}

// releaseKey stops the previous signer of a pending handover, waits until the key has stopped voting, and records
// the minimum signing height for the new signer. updateStatus makes further changes in the same write. In a handover
// between two networks, this completes the source's part.
func (h *Handover) releaseKey(
	ctx context.Context, ordinal int, limit step.Limit, updateStatus func(n *v1alpha1.ValidatorNetwork, height int64),
) (height int64, err error) {
	t, title, nodes := h.Pending(ordinal), h.s.Order.Title(ordinal), roster.Ordinals{ordinal}
	if t.Pod != "" {
		if err := h.restartKeyless(ctx, ordinal); err != nil {
			return 0, err
		}
	}
	height, err = h.awaitRelease(ctx, ordinal, limit)
	if err == nil && t.Pod != "" {
		err = refuseRestored(ctx, h.s, ordinal)
	}
	t = h.Pending(ordinal)
	switch {
	case fault.Is(err, fault.Refused) && t.Pod == "": // nothing has changed
		return 0, errors.Join(err, h.Drop(ctx, ordinal))
	case fault.Is(err, fault.Refused):
		return 0, h.Stall(ctx, nodes, err)
	case err != nil:
		return 0, err
	}
	t.MinSigningHeight, t.JailHeight = height, 0 // no jail deadline: the user decides when the new signer starts
	message := fmt.Sprintf("the previous signer of %s stopped below height %d: give the new signer the key and the signing state %s, and start it",
		title, height, signingState(height))
	if t.Side == plan.Out {
		t, message = nil, releasedMessage(title, height).String()
	}
	err = h.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		network.NoteSigners(n, map[int]bool{ordinal: true})
		network.SetTransition(n, ordinal, t)
		if t == nil {
			network.SendAway(n, ordinal)
		}
		updateStatus(n, height)
	})
	if err == nil {
		h.s.Event(ctx, network.Normal, "KeyReleased", message)
	}
	return height, err
}

// restartKeyless replaces the pod that has the private key. It cancels the handover if the chain needs that pod for
// its quorum.
func (h *Handover) restartKeyless(ctx context.Context, ordinal int) error {
	nodes := roster.Ordinals{ordinal}
	h.s.Log.Info("restarting " + h.Names(nodes) + " without its private key")
	err := h.Stop(ctx, gate.Request{Purpose: admission.KeyChange, Nodes: nodes})
	if fault.Is(err, fault.Refused) { // the validator still signs
		_, dropped := h.DropUntouched(ctx, nodes)
		err = errors.Join(err, dropped)
	}
	return err
}

// awaitRelease calls awaitSilence, and rolls back a pod template that was edited meanwhile. A pod without a key
// cannot test that template before the validator is about to be jailed.
func (h *Handover) awaitRelease(ctx context.Context, ordinal int, limit step.Limit) (height int64, err error) {
	height, err = h.awaitSilence(ctx, ordinal, limit)
	if !errors.Is(err, restart.ErrStrayed) {
		return height, err
	}
	if err := h.RestoreRevision(ctx, ordinal); fault.Is(err, fault.Refused) { // the cause may be temporary, so let a later run retry
		return 0, fault.New(fault.TimedOut, "%w", err)
	} else if err != nil {
		return 0, err
	}
	return h.awaitSilence(ctx, ordinal, limit)
}

// releasedMessage is the result of a handover in the source network.
func releasedMessage(title string, height int64) remedy.Advice {
	return remedy.New("%s released its key at height %d: put the key into the destination network's Secret, then run in that network: %s",
		title, height, remedy.Handover("NAME").With(operation.ParamSide, "in").With(operation.ParamFloor, height).Elsewhere())
}

// releaseCommand returns the command that repeats a validator's pending handover.
func releaseCommand(s *step.Session, ordinal int) remedy.Command {
	return remedy.Handover(s.Order.Name(ordinal)).With(operation.ParamSide, network.Transition(s.Network, ordinal).Side)
}

// awaitSilence waits until the previous pod is gone, the new one has no private key, and the key
// has not voted for plan.Silence blocks. It returns the chain's height then.
func (h *Handover) awaitSilence(ctx context.Context, ordinal int, limit step.Limit) (height int64, err error) {
	t := h.Pending(ordinal)
	command := releaseCommand(h.s, ordinal)
	var tracker silence
	keyless := t.Pod == ""
	err = h.Await(ctx, "the previous signer to stop",
		limit, time.Second, func(ctx context.Context, pulse *step.Pulse, then *gate.Effects) (step.Outcome, error) {
			if h.UpgradeWaits(ctx, pulse) {
				return step.Failed(h.haltedForUpgrade(ordinal)), nil
			}
			c, err := h.Census(ctx, ordinal)
			if err != nil {
				return step.Outcome{}, err
			}
			then.HeldBack = c.Units
			v, title := c.Get(ordinal), c.Title(ordinal)
			if v.Pod != nil && string(v.Pod.UID) == t.Pod && !control.Disabled("handover-silence") {
				return step.Waiting("pod " + v.Pod.Name + " to be gone"), nil
			}
			if t.Pod != "" && h.Strayed(ordinal, c.Units.Each[ordinal]) {
				return step.Outcome{}, restart.ErrStrayed
			}
			if len(roster.WithoutFollowers(c.Observers())) == 0 && !control.Disabled("witness-lag") {
				tracker.discountLag(c.Commits, c.Height, h.s.Now())
			}
			tracker.observe(c.Commits, v.Identity.Address, c.Height)
			if !keyless {
				report := gate.KeyReport(ctx, h.s, v.Pod)
				if report == gate.HasKey {
					return step.Outcome{}, fault.New(fault.Refused,
						"the new pod of %s still has the private key: the kubelet serves a cached Secret, or the key was restored", title).
						Hint("do not start the new signer; %s, then run: %s", remedy.FixNode.As("check the Secret"), command)
				}
				keyless = report.Keyless()
			}
			if tracker.broken() && !control.Disabled("handover-silence") {
				return step.Outcome{}, fault.New(fault.Refused,
					"the key of %s signed block %d, although its previous signer was gone at block %d: a new signer would double-sign",
					title, tracker.voted, tracker.gone).
					Hint("do not start the new signer; %s, then run: %s", remedy.StopSigner.As("stop the process that signs"), command)
			}
			height = c.Height
			silent := tracker.blocks()
			if t.Pod != "" { // a standby signer may take over only once the pod is gone, even if that pod did not sign
				silent = min(silent, int(max(0, c.Height-t.Height)))
			}
			if left := plan.Silence - silent; left > 0 && !control.Disabled("handover-silence") {
				return step.Waitingf("the key of %s to be silent for %d blocks (%d so far)%s", title, plan.Silence, silent, c.Takes(left)), nil
			}
			if tracker.lagging() {
				return step.Waiting("a witness to report a block from after the previous signer stopped"), nil
			}
			return step.DoneIf(keyless, "the new pod of "+title+" to report that it has no private key"), nil
		})
	return height, err
}

// haltedForUpgrade returns the error with which a handover stops, so that an upgrade can take the lock.
func (h *Handover) haltedForUpgrade(ordinal int) error {
	return fault.New(fault.TimedOut, "the chain halted during the handover of %s, and an upgrade is pending", h.s.Order.Title(ordinal)).
		Hint("do not start the new signer yet; the handover continues once the chain runs; find the command that resumes it with: %s",
			remedy.Doctor())
}

// giveKey restarts the destination network's pod, which has run without the key.
func (h *Handover) giveKey(ctx context.Context, ordinal int) error {
	if h.Pending(ordinal).Pod == "" {
		return nil
	}
	h.s.Log.Info("restarting " + h.s.Order.Name(ordinal) + ", which gets the key")
	return h.Stop(ctx, gate.Request{Purpose: admission.KeyChange, Nodes: roster.Ordinals{ordinal}})
}

// proveSigner waits until the new signer signs, and completes the handover.
func (h *Handover) proveSigner(ctx context.Context, ordinal int) error {
	t, title, nodes := h.Pending(ordinal), h.s.Order.Title(ordinal), roster.Ordinals{ordinal}
	if t.RemoteSigner {
		action := fmt.Sprintf("%s to sign: give its new signer the key and the signing state %s, and start it",
			title, signingState(t.MinSigningHeight))
		var warned string
		err := h.AwaitUser(ctx, ordinal, action, func(ctx context.Context, then *gate.Effects) (step.Outcome, error) {
			c, err := h.Census(ctx, ordinal)
			if err != nil {
				return step.Outcome{}, err
			}
			v := c.Get(ordinal)
			replaced := v.Pod != nil && string(v.Pod.UID) != t.Pod
			if replaced && v.Node != nil && !v.Node.Runs(t.ToKey) {
				return step.Outcome{}, h.Stall(ctx, nodes, fault.New(fault.Refused, "the new signer of %s has a different key: %s instead of %s",
					title, v.Node.Address, t.ToKey).
					Hint("give the signer this validator's key, then run: %s", remedy.Handover(h.s.Order.Name(ordinal))))
			}
			synced, _ := c.Synced(v)
			if failure := h.Overtaken(ctx, c, ordinal); failure != nil {
				return step.Failed(failure), nil
			}
			if c.SignedSince(t.ToKey, t.MinSigningHeight) > 0 || v.Member == nil && synced {
				return step.Done(), nil
			}
			h.ResetBackOff(ctx, c, ordinal, then, func(note remedy.Advice) {
				if note.String() != warned {
					warned = note.String()
					h.s.Warn(note)
				}
			})
			return step.Outcome{}, nil
		})
		if err != nil {
			return err
		}
	}
	return h.Conclude(ctx, nodes, nil)
}
