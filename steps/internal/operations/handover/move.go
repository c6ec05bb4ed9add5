package handover

import (
	"cmp"
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file moves a validator to another of the network's Kubernetes clusters. The move is recorded in the status as
// one transition of the kind Handover, with ToCluster. The validator's entry in status.roster shows the stage:
//
//	the roster has FromCluster    the source releases the private key
//	the roster has ToCluster      the user supplies the key, or the old node of a remote signer stops
//	Side is "in"                  the key is accepted, and the destination restarts with it
//
// A cancelled move has the source as both ToCluster and FromCluster, and continues at the second stage.

// move executes the move of one validator.
type move struct {
	*Handover
	ordinal int
}

// runMove continues the move that the plan has recorded.
func (h *Handover) runMove(ctx context.Context, planned plan.Moving, release step.Limit) (step.Result, error) {
	m, title := move{h, planned.Ordinal}, h.s.Order.Title(planned.Ordinal)
	if network.Move(h.s.Network, m.ordinal) != nil { // otherwise an earlier attempt of the step has ended it
		message, err := m.runStages(ctx, release)
		if err != nil || h.s.Order.Cluster(m.ordinal) == planned.To {
			return step.Advising(message), err
		}
	}
	if h.s.Order.Cluster(m.ordinal) != planned.To {
		return step.Result{}, fault.New(fault.Refused, "the move of %s was called off", title).
			Hint("run: %s", moveCommand(h.s, m.ordinal, planned.To))
	}
	return step.Result{Message: title + " runs in cluster " + planned.To}, nil
}

// finish continues the move of an earlier run.
func (m move) finish(ctx context.Context, unit workload.Unit) error {
	if t := m.Pending(m.ordinal); t.MinSigningHeight == 0 && gate.Untouched(unit, t) {
		return m.Drop(ctx, m.ordinal) // the old pod still signs, and no user is present to supply the key
	}
	_, err := m.runStages(ctx, releaseLimit)
	return err
}

// runStages runs the remaining stages, and returns the result for the user.
func (m move) runStages(ctx context.Context, release step.Limit) (message remedy.Advice, err error) {
	defer m.s.Focus(roster.Ordinals{m.ordinal})()
	t := m.Pending(m.ordinal)
	if t.MinSigningHeight == 0 {
		err = m.release(ctx, release)
	}
	if err == nil {
		err = writeClusterToSpec(ctx, m.s, m.ordinal)
	}
	var stopped bool
	switch {
	case err != nil:
	case t.RemoteSigner:
		stopped, err = m.switchNodes(ctx)
	default:
		stopped = m.stopKeylessSource(ctx)
		err = m.takeKey(ctx, release)
	}
	if err == nil {
		err = m.prove(ctx)
	}
	if err != nil {
		return remedy.None, err
	}
	message = m.outcome(t, stopped)
	m.s.Event(ctx, network.Normal, v1alpha1.EventHandedOver, message.String())
	return message, nil
}

func (m move) outcome(t *v1alpha1.Transition, stopped bool) remedy.Advice {
	title, set := m.s.Order.Title(m.ordinal), m.s.Order.StatefulSet(m.ordinal)
	message := remedy.New("%s now signs in cluster %s", title, t.ToCluster)
	if m.Last.Get(m.ordinal).Member == nil {
		message = remedy.New("%s now runs in cluster %s, but is not in consensus (%s)",
			title, t.ToCluster, remedy.Unjail(m.s.Order.Name(m.ordinal)))
	}
	switch {
	case t.FromCluster == t.ToCluster:
		return message
	case stopped:
		return remedy.New("%s; uninstall StatefulSet %s in cluster %s", message, set, t.FromCluster)
	}
	return remedy.New("%s; its node in cluster %s has no private key, but could not be stopped: uninstall StatefulSet %s there",
		message, t.FromCluster, set)
}

// prove completes the transition once the validator signs. After a failure it replaces the hint for a restart with
// the hint for a move.
func (m move) prove(ctx context.Context) error {
	err := m.Conclude(ctx, roster.Ordinals{m.ordinal}, nil)
	if t := m.Pending(m.ordinal); err != nil && t != nil && t.Stalled != "" {
		return m.stall(ctx, err, remedy.New("if the chain data is damaged, run %s; otherwise %s",
			remedy.Resync(m.s.Order.Name(m.ordinal)), remedy.FixNode.As("fix its pod in cluster %s", t.ToCluster)))
	}
	return err
}

// stall records that the move cannot continue without a user. The hint explains how to continue, and how to cancel.
func (m move) stall(ctx context.Context, cause error, advice remedy.Advice) error {
	t := m.Pending(m.ordinal)
	hint := remedy.New("%s, then run: %s", advice, moveCommand(m.s, m.ordinal, t.ToCluster))
	if t.FromCluster != t.ToCluster {
		hint = remedy.New("%s; to go back, use --to %s", hint, t.FromCluster)
	}
	return m.Stall(ctx, roster.Ordinals{m.ordinal}, fault.New(fault.CodeOf(cause), "%s", withoutHint(cause)).Hint("%s", hint))
}

// withoutHint returns the text of an error whose advice does not apply to a move.
func withoutHint(err error) string {
	var f *fault.Error
	if errors.As(err, &f) {
		err = f.Err
	}
	return fault.Clip(step.Line(err), 500) // leaves room for the hint in Transition.Stalled
}

func moveCommand(s *step.Session, ordinal int, cluster string) remedy.Command {
	return remedy.Handover(s.Order.Name(ordinal)).With(operation.ParamTo, cluster)
}

// record writes the transition. If it has a minimum signing height, the same write assigns the validator to the
// destination cluster, and the session uses that cluster from then on.
func (m move) record(ctx context.Context, t *v1alpha1.Transition) error {
	err := m.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		network.SetTransition(n, m.ordinal, t)
		if t.MinSigningHeight > 0 {
			e := network.Entry(n, m.ordinal)
			// Until the destination has accepted the key, the entry is marked as having a remote signer. As with any
			// released key, no pod is then restarted with the private key.
			e.Cluster, e.RemoteSigner = t.ToCluster, t.RemoteSigner || t.Side != plan.In
		}
	})
	if err != nil || t.MinSigningHeight == 0 || m.s.Order.Cluster(m.ordinal) == t.ToCluster {
		return err
	}
	return useCluster(m.s, m.ordinal, t.ToCluster)
}

// useCluster makes a session find a validator's workload, Secret and node in a cluster.
func useCluster(s *step.Session, ordinal int, cluster string) error {
	n, order := s.Network.DeepCopy(), s.Order.Placing(ordinal, cluster) // s.Order also holds the validators that this run removes
	network.Entry(n, ordinal).Cluster = cluster
	err := s.Use(n)
	s.Order = order
	return err
}

// sessionInCluster returns a copy of the session that finds a validator in another cluster. The copy must not write the status.
func sessionInCluster(s *step.Session, ordinal int, cluster string) (*step.Session, error) {
	view := *s
	return &view, useCluster(&view, ordinal, cluster)
}

// writeClusterToSpec copies the validator's cluster from status.roster into the spec.
func writeClusterToSpec(ctx context.Context, s *step.Session, ordinal int) error {
	_, err := s.Store.Replace(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.SpecifyCluster(n, s.Order.Name(ordinal), s.Order.Cluster(ordinal))
	})
	return err
}

// stop scales the validator's StatefulSet in the session's cluster to zero, once the chain keeps its quorum without
// it. It waits until the pod is gone.
func (m move) stop(ctx context.Context, s *step.Session) error {
	err := gate.New(s, m.Patience).Stop(ctx, gate.Request{Purpose: admission.Move, Nodes: roster.Ordinals{m.ordinal}, ScaleToZero: true})
	if err != nil {
		return err
	}
	return s.Wait(ctx, "the pod of "+gate.Locate(s, m.ordinal)+" to be gone",
		restartLimit, m.Patience.ReadyPoll, func(ctx context.Context) (step.Outcome, error) {
			u, err := s.Workload.List(ctx)
			if err != nil && m.Pending(m.ordinal).RemoteSigner {
				return step.Done(), nil // the validator may be missing blocks, so check its signatures now
			}
			return step.DoneIf(err == nil && u.Each[m.ordinal].Pod == nil && !u.Each[m.ordinal].Asked, "its termination"), err
		})
}

// moveTransition returns a copy of a move's transition that replaces no pod, and keeps the workload's revision.
func moveTransition(t v1alpha1.Transition, unit workload.Unit) *v1alpha1.Transition {
	revision := cmp.Or(unit.Revision, unit.Next)
	return &v1alpha1.Transition{
		Kind: v1alpha1.TransitionHandover, Height: t.Height, FromRevision: revision, ToRevision: revision, ToKey: t.ToKey,
		RemoteSigner: t.RemoteSigner,
		FromCluster:  t.FromCluster, ToCluster: t.ToCluster, MinSigningHeight: t.MinSigningHeight,
	}
}

// installedIn returns a validator's pod and workload in a cluster. It fails if that cluster has no StatefulSet for it.
func installedIn(ctx context.Context, s *step.Session, ordinal int, cluster string) (workload.Unit, error) {
	view, err := sessionInCluster(s, ordinal, cluster)
	if err != nil {
		return workload.Unit{}, err
	}
	defer view.Focus(roster.Ordinals{ordinal})()
	u, err := view.Workload.List(ctx)
	if errors.Is(err, workload.ErrUnknown) { // that error's message assumes that the validator runs there
		err = fault.New(fault.CodeOf(err), "cannot read cluster %s", cluster).Because("%s", fault.Describe(err).Cause).
			Hint("check it with %s, and %s", remedy.Doctor(), remedy.CommandAgain)
	}
	if err != nil {
		return workload.Unit{}, err
	}
	unit := u.Each[ordinal]
	if unit.Image == "" {
		return unit, fault.New(fault.Config, "cluster %s has no StatefulSet %s", cluster, s.Order.StatefulSet(ordinal)).
			Hint("install it there, with a temporary consensus key or a remote signer's public key in Secret %s, then run: %s",
				s.Order.Secret(ordinal), moveCommand(s, ordinal, cluster))
	}
	return unit, nil
}
