package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// FinishCommand returns the command that finishes a node's transition: a restart, key change or data replacement
// that is recorded in the status until it is verified. The roll command needs no node name, and then continues
// with the other nodes.
func FinishCommand(kind v1alpha1.TransitionKind, name string) remedy.Command {
	if op := transition.OfKind(kind).Finisher; op != operation.Roll {
		return remedy.On(op, name)
	}
	return remedy.Roll()
}

// Obsolete reports whether a transition is the stalled restart or key change of a validator that a user has removed
// since. A shared StatefulSet keeps its pod, but nothing depends on that pod.
func Obsolete(c *census.Census, ordinal int, t *v1alpha1.Transition) bool {
	v, order := c.Get(ordinal), c.Units.Order
	// Other transitions are never obsolete: their key must still stop signing, or their request to the node must
	// be withdrawn.
	released := t.Kind == v1alpha1.TransitionHandover && t.ToCluster == "" && t.MinSigningHeight > 0
	unstaked := v != nil && v.Member == nil && !v.Staked()
	removed := unstaked && slices.Contains(order.RetiredNames(), order.Name(order.ValidatorOf(ordinal)))
	return (transition.Of(t).OnlyNeedsPod || released) &&
		t.Stalled != "" && removed
}

// Unblocked reports whether a stalled transition can continue, because its validator works again
// or is gone.
func Unblocked(c *census.Census, ordinal int, t *v1alpha1.Transition) bool {
	v, unit := c.Get(ordinal), c.Units.Each[ordinal]
	switch {
	case v == nil:
		return false
	case mayTakeKey(c, v):
		return true
	case !unit.Asked && unit.Pod == nil:
		return v.Member == nil && !v.Staked() || c.Redundant(*v)
	case Obsolete(c, ordinal, t):
		return true
	case t.AwaitsRelease():
		return false // the key signs although it must not
	case t.Kind == v1alpha1.TransitionRecover && !c.Halted() && c.Height > t.Height+1 &&
		(t.Height > 0 || c.Taken.Sub(c.BlockTime) < lagBlocks*c.Interval):
		return true // it has stalled for a halt that is over
	case t.Kind == v1alpha1.TransitionRotate && c.Streak(t.ToKey) > 0:
		return true
	case !workload.Ready(unit.Pod) || string(unit.Pod.UID) == t.Pod:
		return false
	case v.Member != nil:
		return c.Health(*v).State == census.Healthy
	}
	synced, _ := c.Synced(v)
	return synced
}

// KeyChanged reports whether a roster entry already has the key and the signer that a rotation or a handover was
// meant to set. It covers handovers to a remote signer or to this pod. Only the check that the node signs then
// remains.
func KeyChanged(e *v1alpha1.RosterEntry, t *v1alpha1.Transition) bool {
	endsHere := t.Side == In || t.Side == "" && t.ToCluster == ""
	released := t.Kind == v1alpha1.TransitionHandover && endsHere && t.MinSigningHeight > 0
	return (released || t.Kind == v1alpha1.TransitionRotate) &&
		e.Address == t.ToKey && e.RemoteSigner == t.RemoteSigner
}

// RequireUnjailed returns an error if a validator is jailed after its key has moved or changed. The earlier checks
// can miss that: outside the consensus set, they only verify that the node has the key and is synced.
func RequireUnjailed(c *census.Census, ordinal int, change string) error {
	if v := c.Get(ordinal); v == nil || v.Record.Status != chain.Jailed {
		return nil
	}
	return fault.New(fault.TimedOut, "the key of %s %s, but the chain has jailed the validator", c.Title(ordinal), change).
		Hint("do not start the previous signer again; run: %s", remedy.Unjail(c.Units.Order.Name(ordinal)))
}

// Arriving reports whether another network has a validator's key, and its node here has a temporary key.
func Arriving(n *v1alpha1.ValidatorNetwork, ordinal int) bool {
	e := network.Entry(n, ordinal)
	return e != nil && chain.Status(e.State) == chain.Moved && !e.RemoteSigner
}
