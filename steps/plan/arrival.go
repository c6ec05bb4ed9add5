package plan

import (
	"context"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// planArrival plans what the new network does in a handover between two. Without a floor the
// old one has the key still, and the node here is to run with one of its own.
func planArrival(ctx context.Context, s *step.Session, k keys.Validator, floor int64) (step.Result, error) {
	var err error
	if k.OperatorAddress == "" && floor == 0 { // the chain cannot identify the operator by a temporary key
		if k, err = staking.Signer(ctx, s, k); err != nil {
			return step.Result{}, err
		}
	}
	id, err := s.Adapter.Identity(k)
	if err != nil {
		return step.Result{}, err
	}
	m := plan.Moving{Ordinal: k.Ordinal, Side: plan.In, Floor: floor}
	if floor > 0 {
		if m, err = mayTakeIn(ctx, s, k, id, m); err == nil && m.Pod != "" {
			err = s.RefuseStaleKey(ctx, k.Ordinal)
		}
	} else {
		err = mayRunWithout(ctx, s, k, id)
	}
	if err != nil {
		return step.Result{}, err
	}
	u, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	p := plan.MakeArrival(s.Order, m, id, len(s.Wanted), len(u.Asked()))
	res, err := show(s, p)
	if err != nil || s.Held == nil {
		return res, err
	}
	if err := s.Workload.MayRun(ctx, u.After(s.Wanted).And(u.Asked())); err != nil {
		return step.Result{}, err
	}
	// Before the members are recorded: a desired validator without the mark would be staked.
	s.Network, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		network.Enroll(n, map[int]chain.Identity{m.Ordinal: id})
		network.NoteSigners(n, map[int]bool{m.Ordinal: k.Remote})
		if floor > 0 {
			network.TakeIn(n, m.Ordinal)
			t := transition.Start(v1alpha1.TransitionHandover, floor, u.Each[m.Ordinal])
			t.Pod, t.ToKey, t.RemoteSigner, t.Side, t.MinSigningHeight = m.Pod, id.Address, k.Remote, plan.In, floor
			network.SetTransition(n, m.Ordinal, t)
		} else {
			network.SendAway(n, m.Ordinal)
		}
		return true
	})
	if err == nil {
		err = recordMembers(ctx, s)
	}
	if err == nil {
		err = recordPlan(ctx, s, p)
	}
	if err != nil {
		return step.Result{}, err
	}
	s.Event(ctx, network.Normal, "Planned", res.Message)
	return res, nil
}

// mayRunWithout refuses a node that would sign beside the old network, or can't run.
func mayRunWithout(ctx context.Context, s *step.Session, k keys.Validator, id chain.Identity) error {
	title := s.Order.Title(k.Ordinal)
	if k.Remote {
		return fault.New(fault.Config, "%s holds only a public key: the node of %s cannot run without its signer", k.Source, title).
			Hint("put a temporary key in the Secret until the source network has released the key")
	}
	r, err := s.Adapter.Record(ctx, id)
	if fault.Is(err, fault.Transient) {
		if u, listed := s.Workload.List(ctx); listed == nil && u.Each[k.Ordinal].Asked {
			return nil // it may be the first node here; the step handover asks it when it has caught up
		}
	}
	if err != nil {
		return err
	}
	return MayArrive(s, k.Ordinal, id, r)
}

// MayArrive refuses a validator whose stake isn't elsewhere, by what the chain says of its
// operator. id has the key that its node here is to run with meanwhile.
func MayArrive(s *step.Session, ordinal int, id chain.Identity, r chain.Record) error {
	switch r.Status {
	case chain.Bonded, chain.Waiting, chain.Jailed:
	default:
		return fault.New(fault.Config, "the operator of %s, %s, has no stake that could move to this network", s.Order.Title(ordinal), id.Operator).
			Hint("put the moving validator's operator key in the Secret; to add a new validator, use kubectl rollcall scale")
	}
	if !r.Foreign && (r.Address == "" || strings.EqualFold(r.Address, id.Address)) {
		return fault.New(fault.Refused, "the Secret of %s holds the key %s, which is staked: its pod would sign in addition to the source network", s.Order.Title(ordinal), id.Address).
			Hint("put a temporary key in the Secret until the source network has released the key and printed the minimum signing height")
	}
	return nil
}

// mayTakeIn refuses a key that isn't the staked one, or that signs still.
func mayTakeIn(ctx context.Context, s *step.Session, k keys.Validator, id chain.Identity, m plan.Moving) (plan.Moving, error) {
	title, name, known := s.Order.Title(k.Ordinal), s.Order.Name(k.Ordinal), network.Entry(s.Network, k.Ordinal)
	taken := known != nil && known.Address == id.Address // a run before this one has begun it
	if !taken && (known == nil || chain.Status(known.State) != chain.Moved) {
		return m, fault.New(fault.Refused, "the node of %s has not yet synced with a temporary key", title).
			Hint("put a temporary key in its Secret, and first run: kubectl rollcall handover %s --in", name)
	}
	c, err := lookAs(ctx, s, k.Ordinal)
	if taken && fault.Is(err, fault.Transient) { // that run may just have restarted the only node here
		err = s.Wait(ctx, "a node that reports the chain's state", restartLimit, time.Second, func(ctx context.Context) (_ bool, _ string, err error) {
			c, err = lookAs(ctx, s, k.Ordinal)
			return err == nil, "", err
		})
	}
	if err != nil {
		return m, err
	}
	r, err := s.Adapter.Record(ctx, id)
	if err != nil {
		return m, err
	}
	if r.Foreign || r.Status == chain.Unstaked {
		return m, fault.New(fault.Config, "the Secret of %s holds the key %s, which is not the staked key", title, id.Address).
			Hint("put the key that the source network has released in the Secret")
	}
	if m.Floor > c.Height {
		return m, fault.New(fault.Config, "the minimum signing height (floor) %d is above the chain's height %d", m.Floor, c.Height).Hint("use the height that handover --out printed in the source network")
	}
	v := c.Get(k.Ordinal)
	if v.Pod != nil {
		m.Pod = string(v.Pod.UID)
	}
	before, err := plan.Recorded(s.Network.Status.LastOperation)
	if b := before.Moving; err == nil && taken && b != nil && b.Ordinal == m.Ordinal && b.Side == m.Side && b.Floor == m.Floor {
		m.Pod = b.Pod
	}
	if t := network.Transition(s.Network, k.Ordinal); t != nil && t.Side == plan.In && t.Stalled == "" {
		m.Pod = t.Pod
	}
	if v.Node != nil && v.Node.Address == id.Address {
		m.Pod = "" // it has the key
		return m, err
	}
	if since := min(sinceFloor(c, m.Floor), freshBlocks); !transition.Silent(ctx, s, c, id.Address, since) {
		return m, fault.New(fault.Refused, "the key of %s may have signed since block %d: starting it here could double-sign", title, m.Floor).
			Hint("stop the process that signs, then get a new minimum signing height in the source network: kubectl rollcall handover NAME --out")
	}
	return m, err
}

// restartLimit is how long a node may take that this operation has restarted.
const restartLimit = 2 * time.Minute

// lookAs takes a census in which a validator has the key that its node runs with, be it the old
// or the new one: the node may be the only one here that tells of the chain.
func lookAs(ctx context.Context, s *step.Session, ordinal int) (*census.Census, error) {
	taker := s.Taker
	taker.Network = s.Network.DeepCopy()
	network.SendAway(taker.Network, ordinal) // so that it isn't compared with the chain's record
	nodes, _ := s.Nodes(ctx, []int{ordinal})
	if n, ok := nodes[ordinal]; ok && n.Address != "" {
		network.Ensure(taker.Network, ordinal).Address = n.Address
	}
	return taker.Take(ctx, census.Options{Wanted: s.Wanted})
}
