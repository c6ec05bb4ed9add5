package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
)

// This file has Gate.Stop, which stops chain nodes after checking that this is safe. A transition is the record of an
// unfinished restart in the ValidatorNetwork's status, and names the pod to replace.

// StopRequest specifies which nodes Stop stops, and how.
type Request struct {
	// Purpose is the reason for the stop, and selects the checks that apply.
	Purpose admission.Purpose
	// Nodes are the ordinals (the numbers in the network) of the nodes to stop. Their transitions name the pods to
	// delete.
	Nodes roster.Ordinals
	// Deletions is an alternative to Nodes. It names the pods and the revisions of their replacements explicitly.
	Orders []Order
	// ScaleToZero stops the workloads of the Nodes, so that no new pod follows.
	ScaleToZero bool
	// NodeStates are the current workloads and pods. Their StatefulSets must already be configured so that a template
	// change restarts no pod. If the field is nil, Stop ensures that and lists them itself.
	Units *workload.Units
	// QuorumCheckedAt is when the caller checked the quorum. It is zero if there was no check, or if the check does
	// not expire.
	Decided time.Time
	// IsHaltEnding is set if the stop is permitted only because the chain is halted. It reports whether that halt is ending.
	Resumed func(context.Context) bool
}

func (r Request) nodes() roster.Ordinals {
	all := r.Nodes
	for _, target := range r.Orders {
		all = all.And(roster.Ordinals{target.Ordinal})
	}
	return all
}

// Stop stops the nodes that pass the safety checks of package admission. Its error lists the nodes that were refused:
// see RefusalsIn.
//
// If the purpose requires the quorum check, Stop waits until the chain keeps its quorum without the nodes. Once it
// has stopped a node, it does not wait for the nodes that still sign, so that the caller can verify the first
// restarts.
//
// For any other purpose, Stop returns workload.ErrLate if the caller's checks have expired, or if the halt is ending.
func (g *Gate) Stop(ctx context.Context, request Request) error {
	refused, remaining := Refusals{}, request.nodes()
	if !admission.Quorum.Requires(request.Purpose) {
		return cmp.Or(g.stopAdmitted(ctx, request, remaining, refused), refused.Err())
	}
	for len(remaining) > 0 {
		decision, err := quorumDecision{decided: request.Decided}, error(nil)
		// Reuse the caller's quorum check only if most of its validity remains.
		if time.Since(request.Decided) > DecisionLife/3 {
			decision, err = g.awaitQuorum(ctx, remaining, func(ctx context.Context, o int) bool { return g.idle(ctx, request, o) })
		}
		refused.Add(remaining, err)
		if err != nil {
			break
		}
		request.Decided = decision.decided
		err = g.stopAdmitted(ctx, request, remaining.Without(decision.refused.Nodes()), refused)
		request.Decided = time.Time{}
		if errors.Is(err, workload.ErrLate) {
			g.s.Log.Info("checking again before the restart of " + g.Names(remaining) + ", which was delayed")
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

// stopAdmitted stops those of the nodes that pass the checks, and adds the others to refused.
func (g *Gate) stopAdmitted(ctx context.Context, request Request, nodes roster.Ordinals, refused Refusals) error {
	nodeStates, err := g.unitsFor(ctx, request)
	if err != nil {
		return err
	}
	nodes, err = g.filterByImages(ctx, request, nodeStates, nodes, refused)
	if err != nil {
		return err
	}
	stopper := deletion{g: g, units: nodeStates, purpose: request.Purpose, recheck: recheckOf(request)}
	if !request.Decided.IsZero() && !control.Disabled("outdated-restart") {
		stopper.deadline = request.Decided.Add(DecisionLife + g.late)
	}
	switch {
	case request.ScaleToZero:
		err = stopper.scaleToZero(ctx, nodes, refused)
	case request.Orders != nil:
		err = stopper.replace(ctx, slices.DeleteFunc(slices.Clone(request.Orders), func(o Order) bool {
			return !nodes.Has(o.Ordinal)
		}), refused)
	default:
		err = stopper.replace(ctx, stopper.dueOrders(nodes), refused)
	}
	// The checks have expired because the API server was slow. Allow more time from now on, or a cluster that is
	// always this slow would prevent every restart.
	if errors.Is(err, workload.ErrLate) && !errors.Is(err, errResumed) {
		g.late += DecisionLife
	}
	return err
}

func (g *Gate) unitsFor(ctx context.Context, request Request) (*workload.Units, error) {
	switch {
	case request.Units != nil:
		return request.Units, nil
	case request.Purpose == admission.Restart && g.mayReuseLast():
		// Outdated data is safe here: the deletion rereads the StatefulSet, and names the pod's UID.
		return g.Last.Units, nil
	case request.Purpose == admission.Move: // in a move between clusters, the old cluster's StatefulSet needs no change
		return g.s.Workload.List(ctx)
	}
	return g.Pause(ctx)
}
