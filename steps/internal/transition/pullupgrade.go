package transition

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// PullBefore makes the validators' Kubernetes nodes pull the image of an upgrade or a recovery or,
// without an image, those of the pod templates. It waits for at most limit, needs no lock, and
// returns a Config error only on evidence that an image cannot be pulled.
func (g *Gate) PullBefore(ctx context.Context, u *workload.Units, ordinals roster.Ordinals, image string, limit time.Duration) error {
	failed, cause, _, err := g.pull(ctx, u, ordinals, limit, func(unit workload.Unit) []string {
		if image != "" && image != unit.Image {
			return []string{image}
		}
		return slices.Clone(unit.Images)
	})
	if err != nil || cause == "" {
		return err
	}
	return fault.New(fault.Config, "Kubernetes node %s cannot pull the new image of %s", u.Each[failed].Pod.Spec.NodeName, u.Order.Title(failed)).
		Because("%s", cause).Hint("fix the image or its pull secret, then run the command again")
}
