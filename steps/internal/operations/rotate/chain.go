package rotate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// changeOnChain registers the new key of a pending rotation with the chain, and returns once the old key has signed
// its last block. limit bounds the wait for that block. With a remote signer it also waits until a user has swapped
// the signers.
func (rot *rotation) changeOnChain(ctx context.Context, ordinal int, limit step.Limit) (message string, err error) {
	t, title := rot.Pending(ordinal), rot.s.Order.Title(ordinal)
	message = fmt.Sprintf("the chain has consensus key %s for %s", t.ToKey, title)
	if err := staking.AwaitTx(ctx, rot.s, ordinal); err != nil {
		return "", err
	}
	if !rot.rotated(ctx, ordinal) {
		r, err := rot.send(ctx, ordinal)
		if err != nil || rot.Pending(ordinal) == nil {
			return "", err
		}
		if r.Sent {
			message = fmt.Sprintf("%s signs with key %s from height %d", title, t.ToKey, r.Effective)
			rot.s.Event(ctx, network.Normal, "KeyRotated",
				fmt.Sprintf("%s: the chain uses consensus key %s from height %d (transaction %s)", title, t.ToKey, r.Effective, r.Hash))
			if err := rot.awaitHeight(ctx, "the old key's last block", r.Effective-1, limit); err != nil {
				return "", err
			}
		}
	}
	if err := rot.noteRotated(ctx, ordinal); err != nil {
		return "", err
	}
	// A node with a local key does not listen for a remote signer until it is restarted.
	if t.RemoteSigner && network.Entry(rot.s.Network, ordinal).RemoteSigner {
		err = rot.awaitSwap(ctx, ordinal)
	}
	return message, err
}

// noteRotated records that the chain has the new key. The validator starts to miss blocks only now, however long the
// run has waited, so the height at which it would be jailed is computed again.
func (rot *rotation) noteRotated(ctx context.Context, ordinal int) error {
	t := rot.Pending(ordinal)
	if t.JailHeight > 0 {
		if height, blocks, err := rot.jailWindow(ctx, ordinal); err != nil {
			rot.s.Log.Warn("the jail deadline from before the rotation stays", "validator", rot.s.ID(ordinal), "error", err)
		} else if height > t.Height {
			t.Height, t.JailHeight = height, height+blocks
		}
	}
	return rot.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		network.Ensure(n, ordinal).Address = t.ToKey
		network.SetTransition(n, ordinal, t)
	})
}

// jailWindow returns a height, and how many blocks the validator of a rotation may miss after it.
// The chain may count the missed blocks under either key.
func (rot *rotation) jailWindow(ctx context.Context, ordinal int) (height, blocks int64, err error) {
	jailer, ok := rot.s.Adapter.(chain.Jailer)
	if !ok {
		return 0, 0, nil
	}
	t, operator := rot.Pending(ordinal), network.Entry(rot.s.Network, ordinal).Operator
	id := chain.Identity{Operator: operator, Address: t.ToKey}
	r, errRecord := rot.s.Adapter.Record(ctx, id)
	withNew, errNew := jailer.MayMiss(ctx, id)
	withOld, errOld := jailer.MayMiss(ctx, chain.Identity{Operator: operator, Address: t.FromKey})
	if withNew < 0 { // the chain does not count missed blocks
		return 0, 0, nil
	}
	return r.Height, min(withNew, withOld), errors.Join(errRecord, errNew, errOld)
}

// rotated reports whether the chain is known to have the rotation's new key.
func (rot *rotation) rotated(ctx context.Context, ordinal int) bool {
	e, t := network.Entry(rot.s.Network, ordinal), rot.Pending(ordinal)
	if e.Address == t.ToKey {
		return true
	}
	r, err := rot.s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address})
	return err == nil && r.Address == t.ToKey
}

// runsNewKey reports whether a new pod has loaded the new key already. The validator then signs nothing until
// the chain has that key, and needs no further restart.
func (rot *rotation) runsNewKey(ctx context.Context, ordinal int) bool {
	t := rot.Pending(ordinal)
	u, err := rot.s.Workload.List(ctx)
	if err != nil || t.RemoteSigner {
		return false
	}
	if gate.Untouched(u.Each[ordinal], t) || control.Disabled("rotation-after-a-lost-pod") {
		return false
	}
	node, responds := rot.NodesOf(ctx, nil, roster.Ordinals{ordinal})[ordinal]
	return responds && node.Address == t.ToKey
}

// unrecordedTxBlocks is the number of blocks to wait for a transaction that an earlier release of Rollcall may have sent
// without recording it.
const unrecordedTxBlocks = 10

// send sends the rotation transaction. If the key is not going to change, it removes the pending rotation from the
// status.
func (rot *rotation) send(ctx context.Context, ordinal int) (chain.Receipt, error) {
	t := rot.Pending(ordinal)
	_, canRotate := rot.s.Adapter.(chain.Rotator)
	key, remote, err := admission.SecretKey(ctx, rot.s, ordinal)
	if err != nil {
		return chain.Receipt{}, err
	}
	secretChanged := key != t.ToKey || remote != t.RemoteSigner
	// No user attends a rotation that an earlier run has left, so nothing can be signed offline and no signer is
	// swapped.
	lacksUser := rot.Inherited && (t.RemoteSigner || rot.s.Network.Spec.Keys.Offline)
	if !canRotate || secretChanged || lacksUser {
		return chain.Receipt{}, rot.abandon(ctx, ordinal)
	}
	// The quorum check is pointless once the validator has stopped signing with the old key.
	moot := func(ctx context.Context) bool { return rot.rotated(ctx, ordinal) || rot.runsNewKey(ctx, ordinal) }
	if err := rot.AwaitSpare(ctx, ordinal, moot); err != nil {
		return chain.Receipt{}, err
	}
	r, err := transact(ctx, rot.s, ordinal)
	rejected := fault.Is(err, fault.Chain) || fault.Is(err, fault.Refused) ||
		fault.Is(err, fault.Config) || fault.Is(err, fault.SignatureRequired)
	if rejected {
		if abandonErr := rot.abandon(ctx, ordinal); abandonErr != nil || rot.Pending(ordinal) == nil {
			return r, errors.Join(err, abandonErr)
		}
		return r, nil // rejected because an earlier transaction has already rotated the key
	}
	return r, err
}

// transact registers the consensus key in a validator's Secret with a chain that can rotate keys.
func transact(ctx context.Context, s *step.Session, ordinal int) (chain.Receipt, error) {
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
	sender := staking.NewSender(s, ordinal)
	r, err := sender.Transact(ctx, k, v1alpha1.TxRotate, func(origin chain.Origin) (chain.Receipt, error) {
		return rotator.Rotate(ctx, chain.UnstakeRequest{Keys: k, Origin: origin})
	})
	// If the transaction stays recorded as pending, the next run settles it. That must not delay the restart.
	if err := sender.Close(ctx, func(*v1alpha1.ValidatorNetwork) bool { return false }); err != nil {
		s.Log.Warn("cannot record the outcome of the transaction", "validator", s.ID(ordinal), "error", err)
	}
	return r, err
}

// abandon removes the pending rotation from the status, unless a transaction of an interrupted run takes effect.
// While such a transaction is pending, the rotation is marked as stalled.
func (rot *rotation) abandon(ctx context.Context, ordinal int) error {
	if err := staking.AwaitTx(ctx, rot.s, ordinal); err != nil {
		return err
	}
	if tx := network.InFlight(rot.s.Network, ordinal); tx != nil && tx.Kind == v1alpha1.TxRotate {
		return rot.Stall(ctx, roster.Ordinals{ordinal}, staking.RefusePending(rot.s, ordinal))
	}
	var rotated bool
	limit := step.Limit{Blocks: 2 * unrecordedTxBlocks, Floor: time.Minute}
	err := rot.s.WaitBlocks(ctx, "a rotation that may have been sent",
		limit, rot.Patience.ReadyPoll, func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
			e, t := network.Entry(rot.s.Network, ordinal), rot.Pending(ordinal)
			r, err := rot.s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address})
			rotated = r.Address == t.ToKey
			done := err == nil &&
				(rotated || pulse.Blocks() >= unrecordedTxBlocks || pulse.Idle())
			return step.DoneIf(done, fmt.Sprintf("%d blocks without it", unrecordedTxBlocks)), err
		})
	if err != nil || rotated {
		return err
	}
	rot.s.Event(ctx, network.Warning, "RotationAbandoned",
		remedy.New("the chain still has the previous key of %s; restore that key in its Secret, or run: %s",
			rot.s.Order.Title(ordinal), remedy.Rotate(rot.s.Order.Name(ordinal))).String())
	return rot.Drop(ctx, ordinal)
}

// awaitHeight waits until a node has the block at a height.
func (rot *rotation) awaitHeight(ctx context.Context, what string, height int64, limit step.Limit) error {
	return rot.s.WaitBlocks(ctx, what, limit, time.Second, func(ctx context.Context, _ *step.Pulse) (step.Outcome, error) {
		nodes, _ := rot.s.Nodes(ctx, rot.s.Wanted)
		for _, n := range nodes {
			if n.Height >= height {
				return step.Done(), nil
			}
		}
		return step.Waitingf("block %d", height), nil
	})
}

// awaitSwap waits until a user has replaced the remote signer with the one that has the new key.
func (rot *rotation) awaitSwap(ctx context.Context, ordinal int) error {
	key, title := rot.Pending(ordinal).ToKey, rot.s.Order.Title(ordinal)
	rot.s.Event(ctx, network.Normal, "SwapSigners",
		fmt.Sprintf("%s: permanently stop the signer with the old key, and start the signer with key %s", title, key))
	action := fmt.Sprintf("%s to sign with key %s: permanently stop its old signer, and start the signer with this key", title, key)
	return rot.AwaitUser(ctx, ordinal, action, func(ctx context.Context, _ *gate.Effects) (step.Outcome, error) {
		c, err := rot.Census(ctx, ordinal)
		// The key of a jailed validator signs nothing; the restart shows which key the node has.
		return step.Outcome{Done: err == nil && (c.Streak(key) > 0 || c.Get(ordinal).Record.Status == chain.Jailed)}, err
	})
}
