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
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file moves a validator to another of the network's Kubernetes clusters. The move is recorded in the validator's
// entry in status.roster, as a Transition of the kind Handover that has FromCluster and ToCluster. It has three stages,
// which a later run can recognize:
//
// First, the entry's cluster is still FromCluster. The source releases the private key: its pod stops signing, and the
// key is seen not to vote for a number of blocks. The height at that moment becomes MinSigningHeight.
//
// Second, the entry's cluster is ToCluster. The user puts the key into the destination's Secret. If the validator has a
// remote signer, the source's chain node is stopped instead.
//
// Third, the Transition's Side is "in". Rollcall has verified the key in the destination's Secret, and the
// destination's pod restarts with it.
//
// A cancelled move has the source as both ToCluster and FromCluster, and continues at the second stage.

// clusterMove moves one validator to another Kubernetes cluster.
type clusterMove struct {
	*Handover
	ordinal int
}

// runClusterMove continues the move that the plan step has recorded.
func (h *Handover) runClusterMove(ctx context.Context, planned plan.KeyHandover, releaseTimeout step.WaitLimit) (step.Result, error) {
	m, displayName := clusterMove{h, planned.Ordinal}, h.session.Layout.DisplayName(planned.Ordinal)
	if network.ClusterMoveOf(h.session.Network, m.ordinal) != nil { // otherwise an earlier attempt of the step has ended the move
		err := m.drive(ctx, releaseTimeout)
		if err != nil || h.session.Layout.Cluster(m.ordinal) == planned.ToCluster {
			return step.ResultWithAdvice(h.moveResult), err
		}
	}
	if h.session.Layout.Cluster(m.ordinal) != planned.ToCluster {
		return step.Result{}, fault.New(fault.Refused, "the move of %s was called off", displayName).
			WithAdvice("run: %s", moveCommand(h.session, m.ordinal, planned.ToCluster))
	}
	return step.Result{Message: displayName + " runs in cluster " + planned.ToCluster}, nil
}

// drive runs the remaining stages of a move that this run has checked.
func (m clusterMove) drive(ctx context.Context, releaseTimeout step.WaitLimit) error {
	defer m.session.RequireOnlyClustersOf(roster.Ordinals{m.ordinal})()
	handlers := m.handlers(releaseTimeout)
	handlers[transition.ReleaseKey] = restart.ForEach(func(ctx context.Context, _ int) error { return m.releaseSourceKey(ctx, releaseTimeout) })
	return m.Drive(ctx, roster.Ordinals{m.ordinal}, transition.Recorded, handlers)
}

// switchCluster stops the source's chain node, and lets the destination's node sign.
func (m clusterMove) switchCluster(ctx context.Context, releaseTimeout step.WaitLimit) (sourceStopped bool, _ error) {
	if err := writeClusterToSpec(ctx, m.session, m.ordinal); err != nil {
		return false, err
	}
	if m.PendingTransition(m.ordinal).RemoteSigner {
		return m.switchNodes(ctx)
	}
	return m.fenceKeylessSource(ctx), m.startDestinationWithKey(ctx, releaseTimeout)
}

// successMessage describes the finished move, and tells the user what remains to be done.
func (m clusterMove) successMessage(finished *v1alpha1.Transition, sourceStopped bool) remedy.Advice {
	displayName, statefulSet := m.session.Layout.DisplayName(m.ordinal), m.session.Layout.StatefulSetName(m.ordinal)
	message := remedy.New("%s now signs in cluster %s", displayName, finished.ToCluster)
	if m.LastCensus.Get(m.ordinal).SetEntry == nil {
		message = remedy.New("%s now runs in cluster %s, but is not in consensus (%s)",
			displayName, finished.ToCluster, remedy.Unjail(m.session.Layout.Name(m.ordinal)))
	}
	switch {
	case finished.FromCluster == finished.ToCluster:
		return message
	case sourceStopped:
		return remedy.New("%s; uninstall StatefulSet %s in cluster %s", message, statefulSet, finished.FromCluster)
	}
	return remedy.New("%s; its node in cluster %s has no private key, but could not be stopped: uninstall StatefulSet %s there",
		message, finished.FromCluster, statefulSet)
}

// verifySigning completes the move once the validator signs. If the validator does not sign, VerifyOrRollBack records
// advice that suits an ordinary restart. verifySigning then replaces it with advice for a move.
func (m clusterMove) verifySigning(ctx context.Context, sourceStopped bool) error {
	move := m.PendingTransition(m.ordinal)
	err := m.VerifyOrRollBack(ctx, roster.Ordinals{m.ordinal}, nil)
	if pending := m.PendingTransition(m.ordinal); err != nil && pending != nil && pending.Stalled != "" {
		return m.needsUser(err, remedy.New("if the chain data is damaged, run %s; otherwise %s",
			remedy.Resync(m.session.Layout.Name(m.ordinal)), remedy.FixNode.WithText("fix its pod in cluster %s", pending.ToCluster)))
	}
	if err == nil {
		m.moveResult = m.successMessage(move, sourceStopped)
		m.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventHandedOver, m.moveResult.String())
	}
	return err
}

// needsUser returns the error of a move that cannot continue without the user. It extends the advice with the commands
// that continue and cancel the move.
func (m clusterMove) needsUser(cause error, advice remedy.Advice) error {
	pending := m.PendingTransition(m.ordinal)
	fullAdvice := remedy.New("%s, then run: %s", advice, moveCommand(m.session, m.ordinal, pending.ToCluster))
	if pending.FromCluster != pending.ToCluster {
		fullAdvice = remedy.New("%s; to go back, use --to %s", fullAdvice, pending.FromCluster)
	}
	return step.NeedsUser(roster.Ordinals{m.ordinal}, fault.New(fault.CodeOf(cause), "%s", messageWithoutAdvice(cause)).WithAdvice("%s", fullAdvice))
}

// messageWithoutAdvice returns an error's text without the advice that is attached to it. It is used where that advice
// does not apply to a move.
func messageWithoutAdvice(err error) string {
	if faultErr, ok := errors.AsType[*fault.Error](err); ok {
		err = faultErr.Err
	}
	const maxLength = 500 // leaves room for the move's own advice in Transition.Stalled
	return fault.Truncate(step.ErrorLine(err), maxLength)
}

// moveCommand returns the command with which the user starts or continues a validator's move to a cluster.
func moveCommand(s *step.Session, ordinal int, cluster string) remedy.Command {
	return remedy.Handover(s.Layout.Name(ordinal)).WithParameter(operation.ParamTo, cluster)
}

// recordTransition writes the move's Transition to the status. If the Transition has a minimum signing height, the key
// has been released. The same write then assigns the validator to the destination cluster, and the session uses that
// cluster from then on.
func (m clusterMove) recordTransition(ctx context.Context, next *v1alpha1.Transition) error {
	err := m.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		network.SetTransition(vnet, m.ordinal, next)
		if next.MinSigningHeight > 0 {
			entry := network.RosterEntryOf(vnet, m.ordinal)
			// RemoteSigner has a second use: while the field is set, no run restarts the pod with a private key. A
			// released key needs that protection until Rollcall has verified the destination's Secret (Side "in"). So
			// until then, set the field even for a validator that has no remote signer.
			entry.Cluster = next.ToCluster
			entry.RemoteSigner = next.RemoteSigner || next.Side != plan.SideIn
		}
	})
	if err != nil || next.MinSigningHeight == 0 || m.session.Layout.Cluster(m.ordinal) == next.ToCluster {
		return err
	}
	return useCluster(m.session, m.ordinal, next.ToCluster)
}

// useCluster makes a session look for a validator's workload, Secret and chain node in the given cluster.
func useCluster(s *step.Session, ordinal int, cluster string) error {
	// s.UseNetwork rebuilds s.Layout from the ValidatorNetwork. The rebuilt layout would lack any validators that this
	// run is removing, because the ValidatorNetwork no longer lists them. So derive the new layout from the current
	// s.Layout, and overwrite the rebuilt layout with it.
	vnet, layout := s.Network.DeepCopy(), s.Layout.WithValidatorInCluster(ordinal, cluster)
	network.RosterEntryOf(vnet, ordinal).Cluster = cluster
	err := s.UseNetwork(vnet)
	s.Layout = layout
	return err
}

// sessionInCluster returns a copy of the session that looks for a validator in another cluster. The copy must not write
// the status.
func sessionInCluster(s *step.Session, ordinal int, cluster string) (*step.Session, error) {
	sessionCopy := *s
	return &sessionCopy, useCluster(&sessionCopy, ordinal, cluster)
}

// writeClusterToSpec copies the validator's cluster from status.roster into the spec.
func writeClusterToSpec(ctx context.Context, s *step.Session, ordinal int) error {
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	_, err := s.Store.Replace(ctx, s.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		return network.SpecifyCluster(vnet, s.Layout.Name(ordinal), s.Layout.Cluster(ordinal))
	})
	return err
}

// stopChainNode scales the validator's StatefulSet in the cluster of session s to zero, once the chain keeps its quorum
// without the validator. It waits until the pod is gone.
func (m clusterMove) stopChainNode(ctx context.Context, s *step.Session) error {
	err := gate.New(s, m.Timeouts).Stop(ctx, gate.StopRequest{Purpose: precondition.Move, Nodes: roster.Ordinals{m.ordinal}, ScaleToZero: true})
	if err != nil {
		return err
	}
	return s.Wait(ctx, "the pod of "+gate.NameWithCluster(s, m.ordinal)+" to be gone",
		restartTimeout, m.Timeouts.ReadyPoll, func(ctx context.Context) (step.PollResult, error) {
			workloads, err := s.Workload.List(ctx)
			if err != nil && m.PendingTransition(m.ordinal).RemoteSigner {
				// The cluster cannot be read, so it is unknown when the pod ends. Stop waiting. The remote signer
				// should now sign through the other cluster's node. If that fails, the validator is missing blocks, so
				// the caller must check its signatures without delay.
				return step.Done(), nil
			}
			isGone := err == nil && workloads.ByOrdinal[m.ordinal].Pod == nil && !workloads.ByOrdinal[m.ordinal].ExpectsPod
			return step.DoneIf(isGone, "its termination"), err
		})
}

// moveTransition returns a new Transition with the key, the clusters and the heights of original. The result names no
// pod to replace, and keeps the revision of the pod template that current has.
func moveTransition(original v1alpha1.Transition, current workload.NodeState) *v1alpha1.Transition {
	revision := cmp.Or(current.PodRevision, current.NextPodRevision)
	return &v1alpha1.Transition{
		Kind:             v1alpha1.TransitionHandover,
		Height:           original.Height,
		FromRevision:     revision,
		ToRevision:       revision,
		ToKey:            original.ToKey,
		RemoteSigner:     original.RemoteSigner,
		FromCluster:      original.FromCluster,
		ToCluster:        original.ToCluster,
		MinSigningHeight: original.MinSigningHeight,
	}
}

// workloadInCluster returns a validator's pod and workload in a cluster. It fails if that cluster has no StatefulSet
// for the validator.
func workloadInCluster(ctx context.Context, s *step.Session, ordinal int, cluster string) (workload.NodeState, error) {
	clusterSession, err := sessionInCluster(s, ordinal, cluster)
	if err != nil {
		return workload.NodeState{}, err
	}
	defer clusterSession.RequireOnlyClustersOf(roster.Ordinals{ordinal})()
	workloads, err := clusterSession.Workload.List(ctx)
	if errors.Is(err, workload.ErrClusterUnreadable) { // reword the error, whose message assumes that the validator already runs in that cluster
		err = fault.New(fault.CodeOf(err), "cannot read cluster %s", cluster).Because("%s", fault.Describe(err).Cause).
			WithAdvice("check it with %s, and %s", remedy.Doctor(), remedy.RunCommandAgain)
	}
	if err != nil {
		return workload.NodeState{}, err
	}
	found := workloads.ByOrdinal[ordinal]
	if found.TemplateImage == "" {
		return found, fault.New(fault.Config, "cluster %s has no StatefulSet %s", cluster, s.Layout.StatefulSetName(ordinal)).
			WithAdvice("install it there, with a temporary consensus key or a remote signer's public key in Secret %s, then run: %s",
				s.Layout.SecretName(ordinal), moveCommand(s, ordinal, cluster))
	}
	return found, nil
}
