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
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// This file checks and plans the move of a validator to another of the network's Kubernetes clusters. A move is
// recorded in the status as a Transition, from which a later run can continue. If the validator's pod has the private
// key, that pod, in the source cluster, must first release the key: the pod stops signing, and the key is seen not to
// vote for a number of blocks.

// planClusterMove checks the request, prints the plan, and records the plan and the Transition. A dry run, which holds
// no lock, records nothing.
func planClusterMove(ctx context.Context, s *step.Session, request Request, ordinal int) (step.Result, error) {
	if err := checkMoveRequest(s, request, ordinal); err != nil {
		return step.Result{}, err
	}
	observed, err := planning.TakeCensus(ctx, s) // fails if the source cluster cannot be read
	if err != nil {
		return step.Result{}, err
	}
	if s.Layout.Cluster(ordinal) == request.To && network.ClusterMoveOf(s.Network, ordinal) == nil {
		if s.LockHold != nil {
			if err := writeClusterToSpec(ctx, s, ordinal); err != nil {
				return step.Result{}, err
			}
		}
		return planning.RecordEmptyPlan(ctx, s, observed.DisplayName(ordinal)+" is in cluster "+request.To)
	}
	movePlan, next, err := checkAndPlanMove(ctx, s, observed, ordinal, request.To)
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.PrintPlan(s, movePlan)
	if err != nil || s.LockHold == nil {
		return res, err
	}
	if err := planning.RecordPlan(ctx, s, movePlan); err != nil {
		return step.Result{}, err
	}
	recorder := clusterMove{Handover: New(s, restart.New(s, readiness.Timeouts{})), ordinal: ordinal}
	if err := recorder.recordTransition(ctx, next); err != nil {
		return step.Result{}, err
	}
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventPlanned, res.Message)
	return res, nil
}

// checkMoveRequest makes the checks that need only the ValidatorNetwork.
func checkMoveRequest(s *step.Session, request Request, ordinal int) error {
	const maxClusterNameLength = 63
	displayName, name, clusters := s.Layout.DisplayName(ordinal), s.Layout.Name(ordinal), s.Network.Spec.Clusters
	rpcURL, err := url.Parse(string(census.Endpoint(s.Network, ordinal)))
	switch pending := network.TransitionOf(s.Network, ordinal); {
	case s.Common.Side != "" || request.Floor != 0 || request.OldIsStopped:
		return fault.New(fault.Config, "a move to a member cluster takes none of --in, --out, --floor and --old-is-stopped").
			WithAdvice("run: %s", moveCommand(s, ordinal, request.To))
	case !s.Layout.IsMultiCluster() || clusters == nil:
		return fault.New(fault.Config, "the network does not assign its validators to member clusters").
			WithAdvice("set spec.clusters.default (docs/guides/multi-cluster.md), or move the validator to another network with --in and --out")
	case !slices.Contains(clusters.Names, request.To):
		return fault.New(fault.Config, "cluster %q is not in spec.clusters.names", fault.Truncate(request.To, maxClusterNameLength)).
			WithAdvice("name one of: %s", strings.Join(clusters.Names, ", "))
	case !s.Layout.HasNamedValidators():
		return fault.New(fault.Config, "%s shares its StatefulSet with the other validators, so it cannot move alone", displayName).
			WithAdvice("move it to another network with --in and --out")
	case err != nil || !kube.IsClusterInternalURL(rpcURL, s.Clients.Namespace):
		return fault.New(fault.Config, "the RPC URL of %s names no Service, so it would not lead to its node in cluster %s", displayName, request.To).
			WithAdvice("for the move, set rpc in its entry of spec.workload.nodes to a Service that both clusters have")
	case pending != nil && pending.ToCluster == "" && transition.TraitsOf(pending).ChangesKey:
		return fault.New(fault.Refused, "the %s of %s is unfinished", transition.TraitsOf(pending).Noun, displayName).
			WithAdvice("run: %s", remedy.On(transition.TraitsOf(pending).FinishingOperation, name))
	}
	return s.Clients.CheckCredentials(request.To)
}

// checkAndPlanMove checks a move, and returns its plan and its Transition. The request may start a move, or repeat,
// redirect or cancel a pending move.
func checkAndPlanMove(
	ctx context.Context, s *step.Session, observed *census.Census, ordinal int, toCluster string,
) (*plan.Plan, *v1alpha1.Transition, error) {
	validator, entry, pending := observed.Get(ordinal), network.RosterEntryOf(s.Network, ordinal), network.ClusterMoveOf(s.Network, ordinal)
	if validator == nil || entry == nil || (validator.SetEntry == nil && pending == nil) {
		return nil, nil, fault.New(fault.Refused, "%s is not in consensus, so no signature could prove its move",
			observed.DisplayName(ordinal)).
			WithAdvice("if it is jailed, run %s; if it has no stake, stop its pod and change its cluster in spec.workload.nodes",
				remedy.Unjail(s.Layout.Name(ordinal)))
	}
	next := transitionForRequest(observed, validator, entry.RemoteSigner, pending, toCluster)
	blocksUntilJail, err := gate.JailBudget(ctx, s, observed, validator)
	if err != nil {
		return nil, nil, err
	}
	previousSigner := plan.PreviousSigner{IsRemote: next.RemoteSigner, MissableBlocks: blocksUntilJail}
	movePlan, err := plan.MakeMove(s.Network, observed, plan.KeyHandover{Ordinal: ordinal, ToCluster: toCluster}, previousSigner)
	if err != nil || s.Layout.Cluster(ordinal) == toCluster {
		return movePlan, next, err
	}
	destinationWorkload, err := workloadInCluster(ctx, s, ordinal, toCluster)
	// The destination is not checked in two cases:
	//   - A pending move has already stopped the validator, so a bad destination cannot make things worse.
	//   - The move is being cancelled. The destination is then the original chain node, which cannot run until it has
	//     the key again.
	cancels := next.FromCluster == toCluster
	stillSigns := pending == nil || next.RemoteSigner || observed.OutageWouldCostSignatures(*validator)
	if err == nil && !cancels && stillSigns {
		err = checkDestination(ctx, s, observed, ordinal, next)
	}
	if next.RemoteSigner {
		next = moveTransition(*next, destinationWorkload)
	}
	if err == nil {
		err = checkSource(ctx, s, observed, ordinal, next)
	}
	return movePlan, next, err
}

// transitionForRequest returns the Transition that moves a validator from its cluster in status.roster to toCluster.
// pending is the validator's unfinished move, or nil.
func transitionForRequest(
	observed *census.Census, validator *census.Validator, usesRemoteSigner bool, pending *v1alpha1.Transition, toCluster string,
) *v1alpha1.Transition {
	fromCluster, current := observed.NodeStates.Layout.Cluster(validator.Ordinal), observed.NodeStates.ByOrdinal[validator.Ordinal]
	requested := v1alpha1.Transition{
		Height: observed.Height, ToKey: validator.Identity.Address, RemoteSigner: usesRemoteSigner, FromCluster: fromCluster, ToCluster: toCluster,
	}
	switch {
	case pending == nil: // a new move
	case pending.ToCluster == toCluster && pending.Stalled == "": // a repeated request for a move that does not need the user's help
		return pending
	case pending.ToCluster == toCluster && fromCluster == toCluster:
		// The move has stopped for the user's help after the key was released. Check the key and restart the pod once
		// more.
		return moveTransition(*pending, current)
	case pending.RemoteSigner && pending.FromCluster == toCluster: // a move with a remote signer is cancelled
		requested.FromCluster, requested.RemoteSigner = toCluster, true
	default:
		requested.RemoteSigner = pending.RemoteSigner
	}
	next := moveTransition(requested, current)
	if requested.RemoteSigner || fromCluster == toCluster { // no key has to be released
		next.MinSigningHeight = observed.Height
	} else if workload.IsReady(validator.Pod) && (pending == nil || runsWithKey(validator, requested.ToKey)) {
		next.Pod = string(validator.Pod.UID)
	}
	return next
}

// checkSource returns an error if the pod in the source cluster could keep the key, or if no chain node could observe
// that the source has stopped signing.
func checkSource(ctx context.Context, s *step.Session, observed *census.Census, ordinal int, next *v1alpha1.Transition) error {
	source := observed.NodeStates.ByOrdinal[ordinal]
	if next.FromCluster == next.ToCluster {
		return nil
	}
	if source.Controller != "" { // a Kubernetes operator owns the StatefulSet, and would undo the move's scaling to zero
		return workload.OperatorOwnedError(observed.NodeStates.Layout.StatefulSetName(ordinal), source.Controller)
	}
	if err := restartcheck.CheckDeletionCanFinish(source.Pod, s.Now()); err != nil {
		return fault.New(fault.Refused, "%w", err)
	}
	if err := observed.RequireOtherObserver(ordinal, observed.DisplayName(ordinal)+" has stopped in cluster "+next.FromCluster); err != nil {
		return err
	}
	if err := gate.CheckPlannedScaling(ctx, s, observed.NodeStates, precondition.Move, precondition.Stop, roster.Ordinals{ordinal}); err != nil {
		return err
	}
	if gate.OldPodStillExists(source, next) { // the pod has yet to be restarted
		if err := upgradeguard.CheckKeyRestart(ctx, s, observed, ordinal); err != nil {
			return err
		}
	}
	if !next.RemoteSigner && network.ClusterMoveOf(s.Network, ordinal) == nil {
		if err := checkKeyWillStayRemoved(ctx, s, ordinal); err != nil {
			return err
		}
	}
	if s.LockHold == nil { // in a dry run, the user has not removed the key from the Secret yet
		return nil
	}
	if source.Pod != nil {
		if err := s.Workload.DryRunRestart(ctx, source.Pod); err != nil {
			return err
		}
	}
	return checkKeyRemovedFromSource(ctx, s, ordinal)
}
