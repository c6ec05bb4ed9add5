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

// Request specifies which nodes Stop stops, and how.
type Request struct {
	// Purpose is the reason for the stop, and selects the checks that apply.
	Purpose admission.Purpose
	// Nodes are the nodes whose recorded restarts (transitions) name the pods to delete.
	Nodes roster.Ordinals
	// Orders is an alternative to Nodes. It names the pods and the revisions of their replacements explicitly.
	Orders []Order
	// ScaleToZero stops the workloads of the Nodes, so that no new pod follows.
	ScaleToZero bool
	// Units are the workloads, with their rollouts paused. If it is nil, Stop lists them.
	Units *workload.Units
	// Decided is when the caller checked the quorum. It is zero if there was no check, or if the check does not expire.
	Decided time.Time
	// Resumed is set if the stop is permitted only because the chain is halted. It reports whether that halt is ending.
	Resumed func(context.Context) bool
}

func (r Request) nodes() roster.Ordinals {
	all := r.Nodes
	for _, order := range r.Orders {
		all = all.And(roster.Ordinals{order.Ordinal})
	}
	return all
}

// Stop stops the nodes that pass the checks of package admission. Its error lists the others: see RefusalsIn.
//
// If the purpose requires the quorum check, Stop waits until the chain keeps its quorum without the nodes. Once it
// has stopped a node, it does not wait for nodes that still sign, so that the caller can verify the first restarts.
// For any other purpose it returns workload.ErrLate if the caller's checks have expired, or the halt is ending.
func (g *Gate) Stop(ctx context.Context, r Request) error {
	refused, left := Refusals{}, r.nodes()
	if !admission.Quorum.Requires(r.Purpose) {
		return cmp.Or(g.stopAdmitted(ctx, r, left, refused), refused.Err())
	}
	for len(left) > 0 {
		spare, err := quorumDecision{decided: r.Decided}, error(nil)
		if time.Since(r.Decided) > DecisionLife/3 {
			spare, err = g.awaitQuorum(ctx, left, func(ctx context.Context, o int) bool { return g.idle(ctx, r, o) })
		}
		refused.Add(left, err)
		if err != nil {
			break
		}
		r.Decided = spare.decided
		err = g.stopAdmitted(ctx, r, left.Without(spare.refused.Nodes()), refused)
		r.Decided = time.Time{}
		if errors.Is(err, workload.ErrLate) {
			g.s.Log.Info("checking again before the restart of " + g.Names(left) + ", which was delayed")
			continue
		}
		if err != nil {
			return err
		}
		for _, o := range spare.signing {
			refused.Add(roster.Ordinals{o}, spare.refused[o])
		}
		left = spare.refused.Nodes().Without(spare.signing)
	}
	return refused.Err()
}

// stopAdmitted stops those of the nodes that pass the checks, and adds the others to refused.
func (g *Gate) stopAdmitted(ctx context.Context, r Request, nodes roster.Ordinals, refused Refusals) error {
	u, err := g.unitsFor(ctx, r)
	if err != nil {
		return err
	}
	nodes, err = g.filterByImages(ctx, r, u, nodes, refused)
	if err != nil {
		return err
	}
	d := deletion{g: g, units: u, purpose: r.Purpose, recheck: recheckOf(r)}
	if !r.Decided.IsZero() && !control.Disabled("outdated-restart") {
		d.deadline = r.Decided.Add(DecisionLife + g.late)
	}
	switch {
	case r.ScaleToZero:
		err = d.scaleToZero(ctx, nodes, refused)
	case r.Orders != nil:
		err = d.replace(ctx, slices.DeleteFunc(slices.Clone(r.Orders), func(o Order) bool { return !nodes.Has(o.Ordinal) }), refused)
	default:
		err = d.replace(ctx, d.dueOrders(nodes), refused)
	}
	if errors.Is(err, workload.ErrLate) && !errors.Is(err, errResumed) { // a cluster that is always this slow must not prevent every restart
		g.late += DecisionLife
	}
	return err
}

func (g *Gate) unitsFor(ctx context.Context, r Request) (*workload.Units, error) {
	switch {
	case r.Units != nil:
		return r.Units, nil
	case r.Purpose == admission.Restart && g.mayReuseLast(): // the deletion reads the StatefulSet again, and applies only to the pod's UID
		return g.Last.Units, nil
	case r.Purpose == admission.Move: // the session may address the source cluster, whose rollout needs no pause
		return g.s.Workload.List(ctx)
	}
	return g.Pause(ctx)
}
