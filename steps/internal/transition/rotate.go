package transition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// RotateOnChain has the chain take the new key of a Rotate transition, and returns once the old
// key has signed its last block. limit bounds the wait for that block. With a remote signer it
// also waits until a user has swapped the signers.
func (g *Gate) RotateOnChain(ctx context.Context, ordinal int, limit step.Limit) (message string, err error) {
	t, title := g.pending(ordinal), g.s.Order.Title(ordinal)
	message = fmt.Sprintf("the chain has consensus key %s for %s", t.ToKey, title)
	if err := staking.AwaitTx(ctx, g.s, ordinal); err != nil {
		return "", err
	}
	if !g.rotated(ctx, ordinal) {
		r, err := g.sendRotation(ctx, ordinal)
		if err != nil || g.pending(ordinal) == nil {
			return "", err
		}
		if r.Sent {
			message = fmt.Sprintf("%s signs with key %s from height %d", title, t.ToKey, r.Effective)
			g.s.Event(ctx, network.Normal, "KeyRotated", fmt.Sprintf("%s: the chain uses consensus key %s from height %d (transaction %s)", title, t.ToKey, r.Effective, r.Hash))
			if err := g.awaitHeight(ctx, "the old key's last block", r.Effective-1, limit); err != nil {
				return "", err
			}
		}
	}
	if err := g.noteRotated(ctx, ordinal); err != nil {
		return "", err
	}
	// A node with a key of its own does not listen for a signer until it is restarted.
	if t.RemoteSigner && network.Entry(g.s.Network, ordinal).RemoteSigner {
		err = g.awaitSwap(ctx, ordinal)
	}
	return message, err
}

// noteRotated records that the chain has the new key. The validator's outage starts here, however
// long the run has waited before, so its deadline is computed again.
func (g *Gate) noteRotated(ctx context.Context, ordinal int) error {
	t := g.pending(ordinal)
	if t.JailHeight > 0 {
		if height, blocks, err := g.jailWindow(ctx, ordinal); err != nil {
			g.s.Log.Warn("the jail deadline from before the rotation stays", "validator", g.s.ID(ordinal), "error", step.Line(err))
		} else if height > t.Height {
			t.Height, t.JailHeight = height, height+blocks
		}
	}
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		network.Ensure(n, ordinal).Address = t.ToKey
		network.SetTransition(n, ordinal, t)
	})
}

// jailWindow returns a height, and how many blocks the validator of a rotation may miss after it.
// The chain may count the missed blocks under either key.
func (g *Gate) jailWindow(ctx context.Context, ordinal int) (height, blocks int64, err error) {
	jailer, ok := g.s.Adapter.(chain.Jailer)
	if !ok {
		return 0, 0, nil
	}
	t, operator := g.pending(ordinal), network.Entry(g.s.Network, ordinal).Operator
	id := chain.Identity{Operator: operator, Address: t.ToKey}
	r, errRecord := g.s.Adapter.Record(ctx, id)
	withNew, errNew := jailer.MayMiss(ctx, id)
	withOld, errOld := jailer.MayMiss(ctx, chain.Identity{Operator: operator, Address: t.FromKey})
	return r.Height, min(withNew, withOld), errors.Join(errRecord, errNew, errOld)
}

// rotated reports whether the chain is known to have the transition's new key.
func (g *Gate) rotated(ctx context.Context, ordinal int) bool {
	e, t := network.Entry(g.s.Network, ordinal), g.pending(ordinal)
	if e.Address == t.ToKey {
		return true
	}
	r, err := g.s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address})
	return err == nil && r.Address == t.ToKey
}

// inFlight is how many blocks a transaction that an earlier release has sent, and not recorded, may
// take to show in the record.
const inFlight = 10

// sendRotation sends the transaction. It drops the transition if the key stays as it is.
func (g *Gate) sendRotation(ctx context.Context, ordinal int) (chain.Receipt, error) {
	t := g.pending(ordinal)
	_, ok := g.s.Adapter.(chain.Rotator)
	key, remote, err := secretKey(ctx, g.s, ordinal)
	if err != nil {
		return chain.Receipt{}, err
	}
	if !ok || key != t.ToKey || remote != t.RemoteSigner || g.inherited && (t.RemoteSigner || g.s.Network.Spec.Keys.Offline) { // no user is there to swap the signers, or to sign
		return chain.Receipt{}, g.abandonRotation(ctx, ordinal)
	}
	if err := g.awaitSpare(ctx, ordinal, func(ctx context.Context) bool { return g.rotated(ctx, ordinal) }); err != nil {
		return chain.Receipt{}, err
	}
	r, err := SendRotation(ctx, g.s, ordinal)
	if fault.Is(err, fault.Chain) || fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) || fault.Is(err, fault.SignatureRequired) {
		if abandoned := g.abandonRotation(ctx, ordinal); abandoned != nil || g.pending(ordinal) == nil {
			return r, errors.Join(err, abandoned)
		}
		return r, nil // refused because an earlier transaction was effective
	}
	return r, err
}

// SendRotation registers the consensus key in a validator's Secret with a chain that can rotate keys.
func SendRotation(ctx context.Context, s *step.Session, ordinal int) (chain.Receipt, error) {
	rotator, ok := s.Adapter.(chain.Rotator)
	if !ok {
		return chain.Receipt{}, fault.New(fault.Config, "adapter %s does not support consensus key rotation", s.Network.Spec.Chain.Adapter)
	}
	ks, err := s.Keys(ctx, []int{ordinal})
	if err != nil {
		return chain.Receipt{}, err
	}
	k, err := staking.Signer(ctx, s, ks[ordinal])
	if err != nil {
		return chain.Receipt{}, err
	}
	x := staking.NewSender(s)
	r, err := x.Transact(ctx, k, v1alpha1.TxRotate, func(origin chain.Origin) (chain.Receipt, error) {
		return rotator.Rotate(ctx, chain.UnstakeRequest{Keys: k, Origin: origin})
	})
	// A transaction that stays in the roster is settled by the next run, and must not delay the restart.
	if err := x.Close(ctx, func(*v1alpha1.ValidatorNetwork) bool { return false }); err != nil {
		s.Log.Warn("cannot record the outcome of the transaction", "validator", s.ID(ordinal), "error", step.Line(err))
	}
	return r, err
}

// abandonRotation drops the transition unless a transaction of an interrupted run takes effect.
// The transition stalls while such a transaction is pending.
func (g *Gate) abandonRotation(ctx context.Context, ordinal int) error {
	if err := staking.AwaitTx(ctx, g.s, ordinal); err != nil {
		return err
	}
	if tx := network.InFlight(g.s.Network, ordinal); tx != nil && tx.Kind == v1alpha1.TxRotate {
		return g.Stall(ctx, roster.Ordinals{ordinal}, staking.RefusePending(g.s, ordinal))
	}
	var rotated bool
	limit := step.Limit{Blocks: 2 * inFlight, Floor: time.Minute}
	err := g.s.WaitBlocks(ctx, "a rotation that may have been sent", limit, g.patience.ReadyPoll, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		e, t := network.Entry(g.s.Network, ordinal), g.pending(ordinal)
		r, err := g.s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address})
		rotated = r.Address == t.ToKey
		done := err == nil && (rotated || pulse.Blocks() >= inFlight || pulse.Idle())
		return done, fmt.Sprintf("%d blocks without it", inFlight), err
	})
	if err != nil || rotated {
		return err
	}
	g.s.Event(ctx, network.Warning, "RotationAbandoned", fmt.Sprintf("the chain still has the previous key of %s; restore that key in its Secret, or run: kubectl rollcall rotate %s", g.s.Order.Title(ordinal), g.s.Order.Name(ordinal)))
	return g.drop(ctx, ordinal)
}

// awaitHeight waits until a node has the block at a height.
func (g *Gate) awaitHeight(ctx context.Context, what string, height int64, limit step.Limit) error {
	return g.s.WaitBlocks(ctx, what, limit, time.Second, func(ctx context.Context, _ *step.Pulse) (bool, string, error) {
		nodes, _ := g.s.Nodes(ctx, g.s.Wanted)
		for _, n := range nodes {
			if n.Height >= height {
				return true, "", nil
			}
		}
		return false, fmt.Sprintf("block %d", height), nil
	})
}

// awaitSwap waits until a user has replaced the remote signer with the one that has the new key.
func (g *Gate) awaitSwap(ctx context.Context, ordinal int) error {
	key, title := g.pending(ordinal).ToKey, g.s.Order.Title(ordinal)
	g.s.Event(ctx, network.Normal, "SwapSigners", fmt.Sprintf("%s: permanently stop the signer with the old key, and start the signer with key %s", title, key))
	action := fmt.Sprintf("%s to sign with key %s: permanently stop its old signer, and start the signer with this key", title, key)
	return g.awaitUser(ctx, ordinal, action, func(ctx context.Context) (bool, error) {
		c, err := g.Census(ctx, ordinal)
		// The key of a jailed validator signs nothing; the restart shows which key the node has.
		return err == nil && (c.Streak(key) > 0 || c.Get(ordinal).Record.Status == chain.Jailed), err
	})
}

// awaitUser waits until a user's action has had an effect, and stalls the transition if it has
// none in time. For an inherited transition it checks only once.
func (g *Gate) awaitUser(ctx context.Context, ordinal int, action string, acted func(context.Context) (bool, error)) error {
	limit := step.Limit{Blocks: 1, Floor: g.patience.ReadyTimeout}
	if g.inherited {
		limit = step.Limit{}
	}
	err := g.s.WaitBlocks(ctx, "the new signer", limit, g.patience.ReadyPoll, func(ctx context.Context, _ *step.Pulse) (bool, string, error) {
		done, err := acted(ctx)
		return done, action, err
	})
	if !fault.Is(err, fault.TimedOut) || ctx.Err() != nil {
		return err
	}
	return g.Stall(ctx, roster.Ordinals{ordinal}, g.s.AskForSigners(fault.New(fault.TimedOut, "waiting for %s", action).
		Hint("then follow it with: kubectl rollcall %s %s", plan.Finisher(g.pending(ordinal).Kind), g.s.Order.Name(ordinal)), []int{ordinal}))
}

// RotatePod restarts a validator whose new key the chain has, and waits until that key signs.
func (g *Gate) RotatePod(ctx context.Context, ordinal int) error {
	t, one := g.pending(ordinal), roster.Ordinals{ordinal}
	key, _, err := secretKey(ctx, g.s, ordinal)
	if err == nil && key != t.ToKey {
		err = fault.New(fault.Refused, "the chain has consensus key %s for %s, but its Secret holds %s", t.ToKey, g.s.Order.Title(ordinal), key).
			Hint("put the new key into the Secret, then run: kubectl rollcall rotate %s", g.s.Order.Name(ordinal))
	}
	if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
		return g.Stall(ctx, one, err)
	}
	if err == nil {
		err = g.awaitSpare(ctx, ordinal, g.notServing(ordinal))
	}
	if err != nil {
		return err
	}
	g.s.Log.Info("restarting "+g.names(one), "key", t.ToKey)
	if err := g.recreate(ctx, one); err != nil {
		return err
	}
	return g.conclude(ctx, one, nil)
}
