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

// This file keeps the pod of a working node whose successor could not get its images.

// pullLimit bounds the pull of an image with the policy Always, which is usually cached.
const pullLimit = 2 * time.Minute

// replacement identifies a pod and the revision of its successor.
type replacement struct {
	pod      types.UID
	revision string
}

// Works reports whether a node has something to lose by a restart. Without a census, its pod's readiness decides.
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

// PlanImages refuses planned restarts if a working node cannot pull an image that the kubelet pulls at each start.
// It returns the warnings about pulls without a result, which are also in the log.
func PlanImages(ctx context.Context, s *step.Session, c *census.Census, restarts ...restartcheck.Restart) ([]remedy.Advice, error) {
	working := slices.DeleteFunc(slices.Clone(restarts), func(r restartcheck.Restart) bool { return !Works(c, c.Units, r.Ordinal) })
	result, err := imagepull.Pull(ctx, s, c.Units, working, imagepull.AlwaysPulled, pullLimit)
	if err == nil && result.Failure != nil {
		err = result.Failure.Refusal(c.Units)
	}
	return result.Unchecked, err
}

// PullImages is imagepull.Pull for the nodes that work. Stop relies on its success for DecisionLife.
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

// withImages returns the nodes of a request that may stop as far as their images are concerned, and adds the others
// to refused. A registry can fail in the middle of a run, so this check precedes each stop.
func (g *Gate) withImages(ctx context.Context, r Request, u *workload.Units, nodes roster.Ordinals, refused Refusals) (roster.Ordinals, error) {
	if !admission.Images.Requires(r.Purpose) {
		return nodes, nil
	}
	result, err := g.PullImages(ctx, u, g.unchecked(r, u, nodes), imagepull.AlwaysPulled, pullLimit)
	if err != nil || result.Failure == nil {
		return nodes, err
	}
	// The first failure has ended the other pulls.
	down := slices.DeleteFunc(slices.Clone(nodes), func(o int) bool { return Works(g.Last, u, o) })
	refused.Add(nodes.Without(down), result.Failure.Refusal(u))
	return down, nil
}

// unchecked returns the replacements of a request whose images have no recent check.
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
