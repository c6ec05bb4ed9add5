package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// DeleteSurplus precedes a scale-down, and deletes the pods that it removes if the chain could not afford as many
// evictions. Kubernetes subtracts a surplus pod from those that a PodDisruptionBudget expects, but counts it as
// healthy until it terminates, so each one would allow the eviction of another validator.
func DeleteSurplus(ctx context.Context, s *step.Session, c *census.Census, surplus roster.Ordinals) error {
	if len(surplus) == 0 || plan.AffordsSurplus(s.Network, c, surplus) || control.Disabled("surplus-pods") {
		return nil
	}
	var pods []workload.Replacement
	for _, o := range surplus {
		if mayReturn(ctx, s, c.Units, o) {
			pods = append(pods, workload.Replacement{Pod: c.Units.Each[o].Pod, Surplus: true})
		}
	}
	err := s.Workload.Recreate(ctx, pods, s.Change())
	if fault.Is(err, fault.Config) { // a Role that only scales
		s.Log.Warn("a node drain can evict a validator until the removed pods terminate", "error", err)
		return nil
	}
	return err
}

// mayReturn reports whether a ready pod is safe to recreate, as it is if the run ends before the scale-down.
// A Deployment would start the successor beside it.
func mayReturn(ctx context.Context, s *step.Session, u *workload.Units, ordinal int) bool {
	pod, e := u.Each[ordinal].Pod, network.Entry(s.Network, ordinal)
	return workload.Ready(pod) && workload.OwnerOf(pod).Kind == roster.StatefulSet && e != nil && e.Transition == nil &&
		RefuseSecondSigner(ctx, s, ordinal) == nil && IntendRecordedKey(ctx, s, u, ordinal, &v1alpha1.Transition{}) == nil
}
