package handover

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// planMove plans the move of a validator to another of the network's Kubernetes clusters. It records the move in the
// status as a transition, from which a later run can continue.
func planMove(ctx context.Context, s *step.Session, r Request, ordinal int) (step.Result, error) {
	if err := refuseMoveRequest(s, r, ordinal); err != nil {
		return step.Result{}, err
	}
	c, err := planning.Census(ctx, s) // it fails if the source cannot be read
	if err != nil {
		return step.Result{}, err
	}
	if s.Order.Cluster(ordinal) == r.To && network.Move(s.Network, ordinal) == nil {
		if s.Held != nil {
			if err := writeClusterToSpec(ctx, s, ordinal); err != nil {
				return step.Result{}, err
			}
		}
		return planning.NothingToDo(ctx, s, c.Title(ordinal)+" is in cluster "+r.To)
	}
	p, t, err := admitMove(ctx, s, c, ordinal, r.To)
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.Show(s, p)
	if err != nil || s.Held == nil {
		return res, err
	}
	if err := planning.Record(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	if err := (move{New(s, restart.New(s, readiness.Patience{})), ordinal}).record(ctx, t); err != nil {
		return step.Result{}, err
	}
	s.Event(ctx, network.Normal, v1alpha1.EventPlanned, res.Message)
	return res, nil
}

// refuseMoveRequest makes the checks that need only the ValidatorNetwork.
func refuseMoveRequest(s *step.Session, r Request, ordinal int) error {
	title, name, clusters := s.Order.Title(ordinal), s.Order.Name(ordinal), s.Network.Spec.Clusters
	rpc, err := url.Parse(string(census.Endpoint(s.Network, ordinal)))
	switch t := network.Transition(s.Network, ordinal); {
	case s.Common.Side != "" || r.Floor != 0 || r.OldIsStopped:
		return fault.New(fault.Config, "a move to a member cluster takes none of --in, --out, --floor and --old-is-stopped").
			Hint("run: %s", moveCommand(s, ordinal, r.To))
	case !s.Order.Spread() || clusters == nil:
		return fault.New(fault.Config, "the network does not assign its validators to member clusters").
			Hint("set spec.clusters.default (docs/guides/multi-cluster.md), or move the validator to another network with --in and --out")
	case !slices.Contains(clusters.Names, r.To):
		return fault.New(fault.Config, "cluster %q is not in spec.clusters.names", fault.Clip(r.To, 63)).
			Hint("name one of: %s", strings.Join(clusters.Names, ", "))
	case !s.Order.Named():
		return fault.New(fault.Config, "%s shares its StatefulSet with the other validators, so it cannot move alone", title).
			Hint("move it to another network with --in and --out")
	case err != nil || !kube.Internal(rpc, s.Clients.Namespace):
		return fault.New(fault.Config, "the RPC URL of %s names no Service, so it would not lead to its node in cluster %s", title, r.To).
			Hint("for the move, set rpc in its entry of spec.workload.nodes to a Service that both clusters have")
	case t != nil && t.ToCluster == "" && transition.Of(t).ChangesKey:
		return fault.New(fault.Refused, "the %s of %s is unfinished", transition.Of(t).Noun, title).
			Hint("run: %s", remedy.On(transition.Of(t).Finisher, name))
	}
	return s.Clients.Knows(r.To)
}

// admitMove checks a move, and returns its plan and its transition. The request may start a move, or repeat,
// redirect or cancel a pending move.
func admitMove(ctx context.Context, s *step.Session, c *census.Census, ordinal int, to string) (*plan.Plan, *v1alpha1.Transition, error) {
	v, e, pending := c.Get(ordinal), network.Entry(s.Network, ordinal), network.Move(s.Network, ordinal)
	if v == nil || e == nil ||
		v.Member == nil && pending == nil {
		return nil, nil, fault.New(fault.Refused, "%s is not in consensus, so no signature could prove its move", c.Title(ordinal)).
			Hint("if it is jailed, run %s; if it has no stake, stop its pod and change its cluster in spec.workload.nodes",
				remedy.Unjail(s.Order.Name(ordinal)))
	}
	t := nextMove(c, v, e.RemoteSigner, pending, to)
	mayMiss, err := gate.JailBudget(ctx, s, c, v)
	if err != nil {
		return nil, nil, err
	}
	p, err := plan.MakeMove(s.Network, c, plan.Moving{Ordinal: ordinal, To: to}, plan.Old{Remote: t.RemoteSigner, MayMiss: mayMiss})
	if err != nil || s.Order.Cluster(ordinal) == to {
		return p, t, err
	}
	unit, err := installedIn(ctx, s, ordinal, to)
	// The destination is not checked in two cases. A validator that a pending move has already stopped loses
	// nothing. And the original node, to which a cancelled move returns, cannot run without the key.
	cancels := t.FromCluster == to
	stillSigns := pending == nil || t.RemoteSigner || c.Voting(*v)
	if err == nil && !cancels && stillSigns {
		err = admitDestination(ctx, s, c, ordinal, t)
	}
	if t.RemoteSigner {
		t = moveTransition(*t, unit)
	}
	if err == nil {
		err = admitSource(ctx, s, c, ordinal, t)
	}
	return p, t, err
}

// nextMove returns the transition that moves a validator from its cluster in status.roster to the cluster to.
func nextMove(c *census.Census, v *census.Validator, remote bool, pending *v1alpha1.Transition, to string) *v1alpha1.Transition {
	from, unit := c.Units.Order.Cluster(v.Ordinal), c.Units.Each[v.Ordinal]
	t := v1alpha1.Transition{Height: c.Height, ToKey: v.Identity.Address, RemoteSigner: remote, FromCluster: from, ToCluster: to}
	switch {
	case pending == nil:
	case pending.ToCluster == to && pending.Stalled == "":
		return pending
	case pending.ToCluster == to && from == to: // the key is checked, and the pod restarted, once more
		return moveTransition(*pending, unit)
	case pending.RemoteSigner && pending.FromCluster == to:
		t.FromCluster, t.RemoteSigner = to, true
	default:
		t.RemoteSigner = pending.RemoteSigner
	}
	next := moveTransition(t, unit)
	if t.RemoteSigner || from == to { // no key has to be released
		next.MinSigningHeight = c.Height
	} else if workload.Ready(v.Pod) && (pending == nil || runsWith(v, t.ToKey)) {
		next.Pod = string(v.Pod.UID)
	}
	return next
}

// admitSource refuses a move if the source could keep the key, or if no node could observe that it has stopped signing.
func admitSource(ctx context.Context, s *step.Session, c *census.Census, ordinal int, t *v1alpha1.Transition) error {
	unit := c.Units.Each[ordinal]
	if t.FromCluster == t.ToCluster {
		return nil
	}
	if unit.Controller != "" { // the move scales the source to zero
		return workload.RefuseEdit(c.Units.Order.StatefulSet(ordinal), unit.Controller)
	}
	if err := restartcheck.Unreachable(unit.Pod, s.Now()); err != nil {
		return fault.New(fault.Refused, "%w", err)
	}
	if err := c.RefuseUnobserved(ordinal, c.Title(ordinal)+" has stopped in cluster "+t.FromCluster); err != nil {
		return err
	}
	if err := gate.AdmitPlanned(ctx, s, c.Units, admission.Move, admission.Stop, roster.Ordinals{ordinal}); err != nil {
		return err
	}
	if gate.Untouched(unit, t) {
		if err := upgrade.AdmitKeyRestart(ctx, s, c, ordinal); err != nil {
			return err
		}
	}
	if !t.RemoteSigner && network.Move(s.Network, ordinal) == nil {
		if err := refuseRestorable(ctx, s, ordinal); err != nil {
			return err
		}
	}
	if s.Held == nil { // a dry run precedes the edit of the Secret
		return nil
	}
	if unit.Pod != nil {
		if err := s.Workload.MayRestart(ctx, unit.Pod); err != nil {
			return err
		}
	}
	return refuseKeyAtSource(ctx, s, ordinal)
}
