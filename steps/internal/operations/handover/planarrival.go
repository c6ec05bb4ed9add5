package handover

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// planArrival plans the destination network's part of a handover. floor is the minimum signing height that the
// source network prints when it releases the key. If floor is 0, the source still has the key, and the node here
// runs with a temporary key.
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
		m, err = admitStakedKey(ctx, s, k, id, m)
	} else {
		err = admitTemporaryKey(ctx, s, k, id)
	}
	if err != nil {
		return step.Result{}, err
	}
	u, err := s.Workload.List(ctx)
	if err == nil && floor == 0 {
		err = plan.RefuseUntriedArrival(s.Network, u, k.Ordinal)
	}
	if err == nil { // checked in both stages, so that a failure shows while the source still signs
		err = admitArrivalRestart(ctx, s, u, k.Ordinal)
	}
	if err != nil {
		return step.Result{}, err
	}
	p := plan.MakeArrival(s.Order, m, id, len(s.Wanted), len(u.Asked()))
	res, err := planning.Show(s, p)
	if err != nil || s.Held == nil {
		return res, err
	}
	if err := recordArrival(ctx, s, u, m, id, k.Remote); err != nil {
		return step.Result{}, err
	}
	if err := planning.Record(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	s.Event(ctx, network.Normal, "Planned", res.Message)
	return res, nil
}

// admitArrivalRestart checks the restart that gives the node its key.
func admitArrivalRestart(ctx context.Context, s *step.Session, u *workload.Units, ordinal int) error {
	t := gate.Start(v1alpha1.TransitionHandover, 0, u.Each[ordinal])
	return admission.Refuse(ctx, admission.Subject{
		Session: s, Ordinal: ordinal, Purpose: admission.KeyChange, Action: admission.Replace, Units: u, Revision: t.ToRevision, Intended: t,
		Plan: &admission.Plan{Restart: gate.RestartOf(ordinal, t, restartcheck.Scheduling), OwnRevision: true},
	})
}

// recordArrival adds the arriving validator to status.roster. In the second stage it also records the pending
// restart with the staked key.
func recordArrival(ctx context.Context, s *step.Session, u *workload.Units, m plan.Moving, id chain.Identity, remote bool) error {
	if err := s.Workload.MayRun(ctx, u.After(s.Wanted).And(u.Asked())); err != nil {
		return err
	}
	u, err := unfenceArrival(ctx, s, u, m.Ordinal, m.Floor == 0)
	if err != nil {
		return err
	}
	// This write precedes RecordMembers. A desired validator that is not marked as arriving would be staked as a new
	// validator.
	s.Network, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		network.Enroll(n, map[int]chain.Identity{m.Ordinal: id})
		network.NoteSigners(n, map[int]bool{m.Ordinal: remote})
		if m.Floor > 0 {
			network.TakeIn(n, m.Ordinal)
			t := gate.Start(v1alpha1.TransitionHandover, m.Floor, u.Each[m.Ordinal])
			t.Pod, t.ToKey, t.RemoteSigner, t.Side, t.MinSigningHeight = m.Pod, id.Address, remote, plan.In, m.Floor
			if unit := u.Each[m.Ordinal]; s.Order.Named() && !unit.Asked && unit.Pod == nil {
				t.Pod, t.FromRevision, t.ToRevision = "", unit.Next, unit.Next
			}
			network.SetTransition(n, m.Ordinal, t)
		} else {
			network.SendAway(n, m.Ordinal)
		}
		return true
	})
	if err != nil {
		return err
	}
	return membership.RecordMembers(ctx, s, len(u.Asked()))
}

// admitTemporaryKey refuses a node that would sign in addition to the source network, or cannot run.
func admitTemporaryKey(ctx context.Context, s *step.Session, k keys.Validator, id chain.Identity) error {
	title := s.Order.Title(k.Ordinal)
	if k.Remote {
		hint := remedy.New("%s until the source network has released the key", remedy.UseTemporaryKey.As("put a temporary key in the Secret"))
		if slices.Contains(census.Elsewhere(s.Network), k.Ordinal) { // rollcall-node refuses another key on a volume that has signed
			hint = remedy.New("%s; its volume belongs to the key that has moved, so then %s: %s",
				hint, remedy.EmptyVolume.As("give the node an empty one"), remedy.Kubectl("delete pvc/CLAIM pod/%s", s.Order.Pod(k.Ordinal)))
		}
		return fault.New(fault.Config, "%s holds only a public key: the node of %s cannot run without its signer", k.Source, title).
			Hint("%s", hint)
	}
	r, err := s.Adapter.Record(ctx, id)
	if err == nil {
		err = admitArrival(ctx, s, k.Ordinal, id, r)
	}
	if fault.Is(err, fault.Transient) {
		if u, listErr := s.Workload.List(ctx); listErr == nil && u.Each[k.Ordinal].Asked {
			return nil // this may be the network's first node; the step handover checks again once it is synced
		}
	}
	return err
}

// admitArrival calls MayArrive, and adds the checks that would come too late once the source network has released
// the key.
func admitArrival(ctx context.Context, s *step.Session, ordinal int, id chain.Identity, r chain.Record) error {
	if err := cmp.Or(MayArrive(s, ordinal, id, r), s.RefuseStaleKey(ctx, ordinal)); err != nil {
		return err
	}
	_, jails := s.Adapter.(chain.Jailer)
	// Without spec.safety.restartSeconds, the source network's check of the jail risk is at least as strict.
	if !jails || r.Status != chain.Bonded || s.Network.Spec.Safety.RestartSeconds == 0 {
		return nil
	}
	c, err := censusWithNodeKey(ctx, s, ordinal)
	if err != nil {
		return err
	}
	mayMiss, err := gate.ArrivalBudget(ctx, s, c, ordinal, chain.Identity{Operator: id.Operator, Address: cmp.Or(r.Address, id.Address)})
	if err != nil || mayMiss < 0 {
		return err
	}
	return plan.RefuseSlowArrival(s.Network, c, ordinal, mayMiss)
}

// MayArrive checks that the operator is staked, and with another consensus key than the one in id. id holds the
// temporary key of the node in this network.
func MayArrive(s *step.Session, ordinal int, id chain.Identity, r chain.Record) error {
	if r.Stakeless && r.Status == chain.Unstaked { // no operator links the temporary key to the arriving key
		return nil
	}
	if !r.Status.Eligible() {
		return fault.New(fault.Config, "the operator of %s, %s, has no stake that could move to this network",
			s.Order.Title(ordinal), id.Operator).
			Hint("put the moving validator's operator key in the Secret; to add a new validator, use %s", remedy.ScaleN())
	}
	if !r.Foreign && (r.Address == "" || strings.EqualFold(r.Address, id.Address)) {
		return fault.New(fault.Refused, "the Secret of %s holds the key %s, which is staked: its pod would sign in addition to the source network",
			s.Order.Title(ordinal), id.Address).
			Hint("%s until the source network has released the key and printed the minimum signing height",
				remedy.UseTemporaryKey.As("put a temporary key in the Secret"))
	}
	return nil
}

// admitStakedKey refuses a key that is not the staked key, or that still signs.
func admitStakedKey(ctx context.Context, s *step.Session, k keys.Validator, id chain.Identity, m plan.Moving) (plan.Moving, error) {
	title, name, entry := s.Order.Title(k.Ordinal), s.Order.Name(k.Ordinal), network.Entry(s.Network, k.Ordinal)
	started := entry != nil && entry.Address == id.Address // an earlier run has started the arrival
	if !started && (entry == nil || chain.Status(entry.State) != chain.Moved) {
		return m, fault.New(fault.Refused, "the node of %s has not yet synced with a temporary key", title).
			Hint("%s, and first run: %s", remedy.UseTemporaryKey.As("put a temporary key in its Secret"),
				remedy.Handover(name).With(operation.ParamSide, "in"))
	}
	c, err := arrivalCensus(ctx, s, k.Ordinal, started)
	if err != nil {
		return m, err
	}
	r, err := s.Adapter.Record(ctx, id)
	if err != nil {
		return m, err
	}
	if r.Foreign || r.Status == chain.Unstaked {
		return m, fault.New(fault.Config, "the Secret of %s holds the key %s, which is not the staked key", title, id.Address).
			Hint("%s", remedy.SupplyNewKey.As("put the key that the source network has released in the Secret"))
	}
	if m.Floor > c.Height {
		return m, fault.New(fault.Config, "the minimum signing height (floor) %d is above the chain's height %d", m.Floor, c.Height).
			Hint("use the height that handover --out printed in the source network")
	}
	v := c.Get(k.Ordinal)
	m.Pod, err = keylessPod(s, v, m, started)
	if v.Node != nil && v.Node.Address == id.Address {
		m.Pod = "" // it has the key
		return m, err
	}
	// A release waits for plan.Silence blocks without a vote, so a key that has voted more recently was not released.
	since := min(max(commitsAbove(c, m.Floor), plan.Silence), maxResumeBlocks)
	if !admission.Silent(ctx, s, c, id.Address, since) {
		return m, fault.New(fault.Refused, "the key of %s may have signed since block %d: starting it here could double-sign",
			title, max(1, min(m.Floor, c.Height-plan.Silence))).
			Hint("%s now, because a restart of the pod would load this key; %s, then get a new minimum signing height in the source network: %s",
				remedy.UseTemporaryKey.As("restore the temporary key in the Secret"),
				remedy.StopSigner.As("stop the process that signs"), remedy.Handover("NAME").With(operation.ParamSide, "out").Elsewhere())
	}
	s.ReadMesh(ctx, c)
	return m, cmp.Or(err, plan.RefuseRelay(c, *v))
}

// restartLimit bounds the wait for a node that this operation has stopped or restarted.
const restartLimit = 2 * time.Minute

// censusWithNodeKey takes a census (a snapshot of the pods, the nodes and the chain) that accepts whichever key the
// validator's node runs with. That node may be this network's only source for the chain's state.
func censusWithNodeKey(ctx context.Context, s *step.Session, ordinal int) (*census.Census, error) {
	taker := s.Taker
	taker.Network = s.Network.DeepCopy()
	network.SendAway(taker.Network, ordinal) // so that its key is not compared with the staked key
	nodes, _ := s.Nodes(ctx, []int{ordinal})
	if n, ok := nodes[ordinal]; ok && n.Address != "" {
		network.Ensure(taker.Network, ordinal).Address = n.Address
	}
	return taker.Take(ctx, census.Options{Wanted: s.Wanted})
}

// arrivalCensus is censusWithNodeKey, but waits for a node to respond if the run continues an earlier run.
func arrivalCensus(ctx context.Context, s *step.Session, ordinal int, continued bool) (*census.Census, error) {
	c, err := censusWithNodeKey(ctx, s, ordinal)
	if continued && fault.Is(err, fault.Transient) { // that run may just have restarted the only node here
		err = s.Wait(ctx, "a node that reports the chain's state",
			restartLimit, time.Second, func(ctx context.Context) (_ step.Outcome, err error) {
				c, err = censusWithNodeKey(ctx, s, ordinal)
				return step.Done(), err
			})
	}
	return c, err
}

// keylessPod returns the UID of the pod that must be replaced to get the key. An earlier run may have
// deleted that pod already.
func keylessPod(s *step.Session, v *census.Validator, m plan.Moving, continued bool) (uid string, err error) {
	if v.Pod != nil {
		uid = string(v.Pod.UID)
	}
	before, err := plan.Recorded(s.Network.Status.LastOperation)
	earlier := before.Moving
	resumes := err == nil && continued && sameMove(earlier, m)
	if resumes && earlier.Floor == m.Floor {
		uid = earlier.Pod
	}
	if t := network.Transition(s.Network, m.Ordinal); t != nil && t.Side == plan.In && t.Stalled == "" {
		uid = t.Pod
	}
	return uid, err
}
