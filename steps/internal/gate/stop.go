package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
)

// This file has Gate.Stop, which stops chain nodes after checking that this is safe.

// StopRequest specifies which nodes Stop stops, and how.
type StopRequest struct {
	// Purpose is the reason for the stop, and selects the checks that apply.
	Purpose precondition.Purpose
	// Nodes are the ordinals of the nodes to stop. Their transitions name the pods to delete.
	Nodes roster.Ordinals
	// Deletions is an alternative to Nodes. It names the pods and the revisions of their replacements explicitly.
	Deletions []PodDeletion
	// ScaleToZero stops the workloads of the Nodes, so that no new pod follows.
	ScaleToZero bool
	// NodeStates are the current workloads and pods. Their StatefulSets must already be configured so that a template
	// change restarts no pod. If the field is nil, Stop pauses the rollouts and lists the workloads itself.
	NodeStates *workload.NodeStates
	// QuorumCheckedAt is when the caller checked the quorum. It is zero if there was no check, or if the result stays
	// valid regardless of its age.
	QuorumCheckedAt time.Time
	// IsHaltEnding is set if the stop is permitted only because the chain is halted. It reports whether that halt is
	// ending.
	IsHaltEnding func(context.Context) bool
}

func (r StopRequest) nodes() roster.Ordinals {
	all := r.Nodes
	for _, target := range r.Deletions {
		all = all.Union(roster.Ordinals{target.Ordinal})
	}
	return all
}

// Stop stops the nodes that pass the safety checks of package precondition. Its error lists the nodes that were refused:
// see RefusalsIn.
//
// If the purpose requires the quorum check, Stop waits until the chain keeps its quorum without the nodes. Once it has
// stopped some of the nodes, it waits only for those remaining nodes that do not sign. The remaining nodes that sign
// are refused instead, so that the caller can go on to verify the restarts that have begun.
//
// For any other purpose, Stop returns workload.ErrChecksExpired if QuorumCheckedAt is too long ago (see MaxCheckAge),
// or if IsHaltEnding reports true.
func (g *Gate) Stop(ctx context.Context, request StopRequest) error {
	refused, remaining := Refusals{}, request.nodes()
	if !precondition.QuorumWaivers.IsRequiredFor(request.Purpose) {
		return cmp.Or(g.checkAndStop(ctx, request, remaining, refused), refused.Err())
	}
	for len(remaining) > 0 {
		decision, err := quorumDecision{checkedAt: request.QuorumCheckedAt}, error(nil)
		// Reuse the caller's quorum check only if most of its validity remains.
		if time.Since(request.QuorumCheckedAt) > MaxCheckAge/3 {
			decision, err = g.awaitQuorum(ctx, remaining, func(ctx context.Context, o int) bool { return g.isOutOfConsensus(ctx, request, o) })
		}
		refused.Add(remaining, err)
		if err != nil {
			break
		}
		request.QuorumCheckedAt = decision.checkedAt
		err = g.checkAndStop(ctx, request, remaining.Without(decision.refused.Nodes()), refused)
		request.QuorumCheckedAt = time.Time{}
		if errors.Is(err, workload.ErrChecksExpired) {
			g.session.Log.Info("checking again before the restart of " + g.JoinNames(remaining) + ", which was delayed")
			continue
		}
		if err != nil {
			return err
		}
		for _, o := range decision.signing {
			refused.Add(roster.Ordinals{o}, decision.refused[o])
		}
		remaining = decision.refused.Nodes().Without(decision.signing)
	}
	return refused.Err()
}

// CheckStop returns the error with which Stop would refuse to delete the pod of a node's transition, apart from the quorum check.
func (g *Gate) CheckStop(ctx context.Context, purpose precondition.Purpose, nodeStates *workload.NodeStates, ordinal int) error {
	refused, stopper := Refusals{}, deleter{gate: g, nodeStates: nodeStates, purpose: purpose}
	stopper.checkDeletions(ctx, stopper.pendingDeletions(roster.Ordinals{ordinal}), refused)
	return refused[ordinal]
}

// checkAndStop stops those of the nodes that pass the checks, and adds the others to refused.
func (g *Gate) checkAndStop(ctx context.Context, request StopRequest, nodes roster.Ordinals, refused Refusals) error {
	nodeStates, err := g.nodeStatesFor(ctx, request)
	if err != nil {
		return err
	}
	nodes, err = g.filterByImages(ctx, request, nodeStates, nodes, refused)
	if err != nil {
		return err
	}
	if err := g.session.ObserveConfigMaps(ctx, nodeStates, nodes); err != nil && request.Purpose == precondition.Restart {
		return err // the rollback needs that record; any other pod only counts as older than the edit without it
	}
	stopper := deleter{gate: g, nodeStates: nodeStates, purpose: request.Purpose, recheck: haltRecheckOf(request)}
	if !request.QuorumCheckedAt.IsZero() && !guardswitch.DisabledByTest("outdated-restart") {
		stopper.deadline = request.QuorumCheckedAt.Add(MaxCheckAge + g.deadlineExtension)
	}
	switch {
	case request.ScaleToZero:
		err = stopper.scaleToZero(ctx, nodes, refused)
	case request.Deletions != nil:
		err = stopper.replacePods(ctx, slices.DeleteFunc(slices.Clone(request.Deletions), func(o PodDeletion) bool {
			return !nodes.Has(o.Ordinal)
		}), refused)
	default:
		err = stopper.replacePods(ctx, stopper.pendingDeletions(nodes), refused)
	}
	g.deadlineExtension = extensionAfter(g.deadlineExtension, err)
	return err
}

// extensionAfter returns how much longer the checks stay valid in the attempt after one that has ended with err. If the API server is
// always so slow that the checks expire, no pod could restart without the extension.
func extensionAfter(previous time.Duration, err error) time.Duration {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, workload.ErrChecksExpired) && !errors.Is(err, errChainResuming):
		return MaxCheckAge
	}
	return previous
}

// nodeStatesFor returns the workloads and pods for a request. Where needed, it first pauses the StatefulSets' rollouts.
func (g *Gate) nodeStatesFor(ctx context.Context, request StopRequest) (*workload.NodeStates, error) {
	switch {
	case request.NodeStates != nil:
		return request.NodeStates, nil
	case request.Purpose == precondition.Restart && g.canReuseLastCensus():
		// Outdated data is safe here: the deletion rereads the StatefulSet, and names the pod's UID.
		return g.LastCensus.NodeStates, nil
	case request.Purpose == precondition.Move: // in a move between clusters, the old cluster's StatefulSet needs no change
		return g.session.Workload.List(ctx)
	}
	return g.PauseRollouts(ctx)
}
