package gate

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// This file refuses to stop a working node if its replacement pod could not pull its images.

// pullLimit bounds the pull of an image with the policy Always, which is usually cached.
const pullLimit = 2 * time.Minute

// replacement identifies a pod and the revision of the pod that replaces it.
type replacement struct {
	pod      types.UID
	revision string
}

// Works reports whether a node is ready and signs blocks or, as a non-validator, serves the chain. c is a snapshot
// of the chain. If it is nil or lacks the node, only the pod's readiness counts.
func Works(c *census.Census, u *workload.Units, ordinal int) bool {
	if !workload.Ready(u.Each[ordinal].Pod) {
		return false
	}
	if c == nil || c.Get(ordinal) == nil {
		return true
	}
	v := *c.Get(ordinal)
	return c.Signs(v) || v.Follower() && c.Serves(v)
}

// PlanImages refuses planned restarts if a working node cannot pull an image with the pull policy Always. It
// returns, and logs, warnings about pulls whose result is unknown.
func PlanImages(ctx context.Context, s *step.Session, c *census.Census, restarts ...restartcheck.Restart) ([]remedy.Advice, error) {
	working := slices.DeleteFunc(slices.Clone(restarts), func(r restartcheck.Restart) bool { return !Works(c, c.Units, r.Ordinal) })
	result, err := imagepull.Pull(ctx, s, c.Units, working, imagepull.AlwaysPulled, pullLimit)
	if err == nil && result.Failure != nil {
		err = result.Failure.Refusal(c.Units)
	}
	return result.Unchecked, err
}

// PullImages calls imagepull.Pull for the working nodes. After a success, Stop skips its own pull for DecisionLife.
func (g *Gate) PullImages(
	ctx context.Context, u *workload.Units, restarts []restartcheck.Restart, scope imagepull.Scope, limit time.Duration,
) (imagepull.Result, error) {
	working := slices.DeleteFunc(slices.Clone(restarts), func(r restartcheck.Restart) bool { return !Works(g.Last, u, r.Ordinal) })
	result, err := imagepull.Pull(ctx, g.s, u, working, scope, limit)
	if err == nil && result.Failure == nil {
		for _, r := range working {
			g.pulled[replacement{u.Each[r.Ordinal].Pod.UID, r.Revision}] = time.Now()
		}
	}
	return result, err
}

// filterByImages returns the nodes that pass the image check, and adds the others to refused. A registry can fail in
// the middle of a run, so this check precedes each stop.
func (g *Gate) filterByImages(ctx context.Context, r Request, u *workload.Units, nodes roster.Ordinals, refused Refusals) (roster.Ordinals, error) {
	if !admission.Images.Requires(r.Purpose) {
		return nodes, nil
	}
	result, err := g.PullImages(ctx, u, g.unchecked(r, u, nodes), imagepull.AlwaysPulled, pullLimit)
	if err != nil || result.Failure == nil {
		return nodes, err
	}
	// The first failure has canceled the other pulls, so only nodes that are already down may stop.
	down := slices.DeleteFunc(slices.Clone(nodes), func(o int) bool { return Works(g.Last, u, o) })
	refused.Add(nodes.Without(down), result.Failure.Refusal(u))
	return down, nil
}

// unchecked returns the restarts of a request whose images were not checked recently.
func (g *Gate) unchecked(r Request, u *workload.Units, nodes roster.Ordinals) (restarts []restartcheck.Restart) {
	orders := r.Orders
	if orders == nil {
		orders = deletion{g: g, units: u}.dueOrders(nodes)
	}
	for _, order := range orders {
		o := order.Ordinal
		recent := time.Since(g.pulled[replacement{order.Pod.UID, order.Revision}]) < DecisionLife
		failedTrial := r.Purpose == admission.Rollback && NeverSigned(g.Last, o)
		if !nodes.Has(o) || recent || failedTrial {
			continue
		}
		restart := restartcheck.Restart{Ordinal: o, Revision: order.Revision}
		if t := g.Pending(o); t != nil && r.Purpose == admission.Restart {
			restart.Fallback = RestartOf(o, t).Fallback
		}
		restarts = append(restarts, restart)
	}
	return restarts
}
