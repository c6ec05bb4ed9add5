package gate

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file has the stops and starts that change the replicas of a workload.

func admit(ctx context.Context, s *step.Session, purpose admission.Purpose, action admission.Action, ordinal int) error {
	return admission.Refuse(ctx, admission.Subject{Session: s, Ordinal: ordinal, Purpose: purpose, Action: action})
}

// Scale starts and stops validator pods so that exactly the given ordinals run. If a stop is refused, nothing
// changes. If a start is refused, the pods that do not depend on it still start, because their validators may be
// missing blocks.
func Scale(ctx context.Context, s *step.Session, u *workload.Units, pods roster.Ordinals) (changed bool, err error) {
	for _, o := range u.Asked().Without(pods) {
		if err := admit(ctx, s, admission.Scaling, admission.Stop, o); err != nil {
			return false, err
		}
	}
	var refusal error
	for _, o := range pods.Without(u.Asked()) {
		start := admission.Subject{Session: s, Ordinal: o, Purpose: admission.Scaling, Action: admission.Start, Units: u}
		if err := admission.Refuse(ctx, start); err != nil {
			refusal = cmp.Or(refusal, err)
			pods = slices.DeleteFunc(slices.Clone(pods), func(other int) bool { return other == o || other > o && u.Set != nil })
		}
	}
	change := s.Change()
	change.CopyImage = u.CopyImage
	changed, err = s.Workload.Run(ctx, pods, change)
	return changed, cmp.Or(err, refusal)
}

// StartNode starts a node whose own workload is scaled to zero.
func StartNode(ctx context.Context, s *step.Session, purpose admission.Purpose, ordinal int) error {
	if refusal := admit(ctx, s, purpose, admission.Start, ordinal); refusal != nil {
		if u, err := s.Workload.List(ctx); err != nil || !u.Each[ordinal].Asked {
			return refusal
		}
		return nil // it runs already
	}
	return s.Workload.SetRunning(ctx, ordinal, true, s.Change())
}

// Fence stops a node in the cluster that its key was moved out of, and keeps its StatefulSet from starting another
// pod.
func Fence(ctx context.Context, s *step.Session, ordinal int, cluster string) error {
	if err := admit(ctx, s, admission.Move, admission.Stop, ordinal); err != nil {
		return err
	}
	return workload.Fence(ctx, s.Clients.In(cluster), s.Order.StatefulSet(ordinal), s.Change())
}

// DeleteSurplus deletes the pods that a scale-down is about to remove, if the chain could not tolerate the same
// number of evictions. After a scale-down, a PodDisruptionBudget expects fewer pods, but counts a removed pod as
// healthy until it terminates. Each such pod would therefore allow the eviction of another validator.
func DeleteSurplus(ctx context.Context, s *step.Session, c *census.Census, surplus roster.Ordinals) error {
	if len(surplus) == 0 || plan.AffordsSurplus(s.Network, c, surplus) || control.Disabled("surplus-pods") {
		return nil
	}
	var orders []Order
	for _, o := range surplus {
		// The pod is recreated if the run ends before the scale-down. Pods of a Deployment are skipped, because the
		// replacement would start while the old pod still runs.
		pod, e := c.Units.Each[o].Pod, network.Entry(s.Network, o)
		if workload.Ready(pod) && workload.OwnerOf(pod).Kind == roster.StatefulSet &&
			e != nil && e.Transition == nil {
			orders = append(orders, Order{Ordinal: o, Pod: pod})
		}
	}
	err := New(s, readiness.Patience{}).Stop(ctx, Request{Purpose: admission.Surplus, Orders: orders, Units: c.Units})
	if RefusalsIn(err) != nil { // the scale-down stops those pods anyway
		return nil
	}
	if fault.Is(err, fault.Config) { // the Role may allow scaling, but not the deletion of pods
		s.Log.Warn("a node drain can evict a validator until the removed pods terminate", "error", err)
		return nil
	}
	return err
}
