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

// This file checks and plans the move of a validator to another of the network's Kubernetes clusters. A move is
// recorded in the status as a Transition, from which a later run can continue. If the validator's pod has the private
// key, the source must first release the key, which means that it provably stops signing with it.

// planClusterMove checks the request, prints the plan, and records the plan and the Transition. A dry run, which holds
// no lock, records nothing.
func planMove(ctx context.Context, s *step.Session, request Request, ordinal int) (step.Result, error) {
	if err := refuseMoveRequest(s, request, ordinal); err != nil {
		return step.Result{}, err
	}
	observed, err := planning.Census(ctx, s) // fails if the source cluster cannot be read
	if err != nil {
		return step.Result{}, err
	}
	if s.Order.Cluster(ordinal) == request.To && network.Move(s.Network, ordinal) == nil {
		if s.Held != nil {
			if err := writeClusterToSpec(ctx, s, ordinal); err != nil {
				return step.Result{}, err
			}
		}
		return planning.NothingToDo(ctx, s, observed.Title(ordinal)+" is in cluster "+request.To)
	}
	movePlan, next, err := admitMove(ctx, s, observed, ordinal, request.To)
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.Show(s, movePlan)
	if err != nil || s.Held == nil {
		return res, err
	}
	if err := planning.Record(ctx, s, movePlan); err != nil {
		return step.Result{}, err
	}
	recorder := move{Handover: New(s, restart.New(s, readiness.Patience{})), ordinal: ordinal}
	if err := recorder.record(ctx, next); err != nil {
		return step.Result{}, err
	}
	s.Event(ctx, network.Normal, v1alpha1.EventPlanned, res.Message)
	return res, nil
}

// checkMoveRequest makes the checks that need only the ValidatorNetwork.
func refuseMoveRequest(s *step.Session, request Request, ordinal int) error {
	const maxClusterNameLength = 63
	title, name, clusters := s.Order.Title(ordinal), s.Order.Name(ordinal), s.Network.Spec.Clusters
	rpcURL, err := url.Parse(string(census.Endpoint(s.Network, ordinal)))
	switch pending := network.Transition(s.Network, ordinal); {
	case s.Common.Side != "" || request.Floor != 0 || request.OldIsStopped:
		return fault.New(fault.Config, "a move to a member cluster takes none of --in, --out, --floor and --old-is-stopped").
			Hint("run: %s", moveCommand(s, ordinal, request.To))
	case !s.Order.Spread() || clusters == nil:
		return fault.New(fault.Config, "the network does not assign its validators to member clusters").
			Hint("set spec.clusters.default (docs/guides/multi-cluster.md), or move the validator to another network with --in and --out")
	case !slices.Contains(clusters.Names, request.To):
		return fault.New(fault.Config, "cluster %q is not in spec.clusters.names", fault.Clip(request.To, maxClusterNameLength)).
			Hint("name one of: %s", strings.Join(clusters.Names, ", "))
	case !s.Order.Named():
		return fault.New(fault.Config, "%s shares its StatefulSet with the other validators, so it cannot move alone", title).
			Hint("move it to another network with --in and --out")
	case err != nil || !kube.Internal(rpcURL, s.Clients.Namespace):
		return fault.New(fault.Config, "the RPC URL of %s names no Service, so it would not lead to its node in cluster %s", title, request.To).
			Hint("for the move, set rpc in its entry of spec.workload.nodes to a Service that both clusters have")
	case pending != nil && pending.ToCluster == "" && transition.Of(pending).ChangesKey:
		return fault.New(fault.Refused, "the %s of %s is unfinished", transition.Of(pending).Noun, title).
			Hint("run: %s", remedy.On(transition.Of(pending).Finisher, name))
	}
	return s.Clients.Knows(request.To)
}

// checkAndPlanMove checks a move, and returns its plan and its Transition. The request may start a move, or repeat,
// redirect or cancel a pending move.
func admitMove(
	ctx context.Context, s *step.Session, observed *census.Census, ordinal int, toCluster string,
) (*plan.Plan, *v1alpha1.Transition, error) {
	validator, entry, pending := observed.Get(ordinal), network.Entry(s.Network, ordinal), network.Move(s.Network, ordinal)
	if validator == nil || entry == nil || (validator.Member == nil && pending == nil) {
		return nil, nil, fault.New(fault.Refused, "%s is not in consensus, so no signature could prove its move",
			observed.Title(ordinal)).
			Hint("if it is jailed, run %s; if it has no stake, stop its pod and change its cluster in spec.workload.nodes",
				remedy.Unjail(s.Order.Name(ordinal)))
	}
	next := nextMove(observed, validator, entry.RemoteSigner, pending, toCluster)
	blocksUntilJail, err := gate.JailBudget(ctx, s, observed, validator)
	if err != nil {
		return nil, nil, err
	}
	previousSigner := plan.Old{Remote: next.RemoteSigner, MayMiss: blocksUntilJail}
	movePlan, err := plan.MakeMove(s.Network, observed, plan.Moving{Ordinal: ordinal, To: toCluster}, previousSigner)
	if err != nil || s.Order.Cluster(ordinal) == toCluster {
		return movePlan, next, err
	}
	destinationWorkload, err := installedIn(ctx, s, ordinal, toCluster)
	// The destination is not checked in two cases. If a pending move has already stopped the validator, a bad
	// destination cannot make things worse. If the move is being cancelled, the destination is the original chain node,
	// which cannot run until it has the key again.
	cancels := next.FromCluster == toCluster
	stillSigns := pending == nil || next.RemoteSigner || observed.Voting(*validator)
	if err == nil && !cancels && stillSigns {
		err = admitDestination(ctx, s, observed, ordinal, next)
	}
	if next.RemoteSigner {
		next = moveTransition(*next, destinationWorkload)
	}
	if err == nil {
		err = admitSource(ctx, s, observed, ordinal, next)
	}
	return movePlan, next, err
}

// transitionForRequest returns the Transition that moves a validator from its cluster in status.roster to toCluster.
// pending is the validator's unfinished move, or nil.
func nextMove(
	observed *census.Census, validator *census.Validator, usesRemoteSigner bool, pending *v1alpha1.Transition, toCluster string,
) *v1alpha1.Transition {
	fromCluster, current := observed.Units.Order.Cluster(validator.Ordinal), observed.Units.Each[validator.Ordinal]
	requested := v1alpha1.Transition{
		Height: observed.Height, ToKey: validator.Identity.Address, RemoteSigner: usesRemoteSigner, FromCluster: fromCluster, ToCluster: toCluster,
	}
	switch {
	case pending == nil: // a new move
	case pending.ToCluster == toCluster && pending.Stalled == "": // a repeated request
		return pending
	case pending.ToCluster == toCluster && fromCluster == toCluster: // a stalled move is retried: the key is checked, and the pod restarted, once more
		return moveTransition(*pending, current)
	case pending.RemoteSigner && pending.FromCluster == toCluster: // a move with a remote signer is cancelled
		requested.FromCluster, requested.RemoteSigner = toCluster, true
	default:
		requested.RemoteSigner = pending.RemoteSigner
	}
	next := moveTransition(requested, current)
	if requested.RemoteSigner || fromCluster == toCluster { // no key has to be released
		next.MinSigningHeight = observed.Height
	} else if workload.Ready(validator.Pod) && (pending == nil || runsWith(validator, requested.ToKey)) {
		next.Pod = string(validator.Pod.UID)
	}
	return next
}

// checkSource returns an error if the source could keep the key, or if no chain node could observe that the source has
// stopped signing.
func admitSource(ctx context.Context, s *step.Session, observed *census.Census, ordinal int, next *v1alpha1.Transition) error {
	source := observed.Units.Each[ordinal]
	if next.FromCluster == next.ToCluster {
		return nil
	}
	if source.Controller != "" { // the move must scale the source to zero, which a Kubernetes operator that owns it would undo
		return workload.RefuseEdit(observed.Units.Order.StatefulSet(ordinal), source.Controller)
	}
	if err := restartcheck.Unreachable(source.Pod, s.Now()); err != nil {
		return fault.New(fault.Refused, "%w", err)
	}
	if err := observed.RefuseUnobserved(ordinal, observed.Title(ordinal)+" has stopped in cluster "+next.FromCluster); err != nil {
		return err
	}
	if err := gate.AdmitPlanned(ctx, s, observed.Units, admission.Move, admission.Stop, roster.Ordinals{ordinal}); err != nil {
		return err
	}
	if gate.Untouched(source, next) { // the pod has yet to be restarted
		if err := upgrade.AdmitKeyRestart(ctx, s, observed, ordinal); err != nil {
			return err
		}
	}
	if !next.RemoteSigner && network.Move(s.Network, ordinal) == nil {
		if err := refuseRestorable(ctx, s, ordinal); err != nil {
			return err
		}
	}
	if s.Held == nil { // in a dry run, the user has not removed the key from the Secret yet
		return nil
	}
	if source.Pod != nil {
		if err := s.Workload.MayRestart(ctx, source.Pod); err != nil {
			return err
		}
	}
	return refuseKeyAtSource(ctx, s, ordinal)
}
