package roll

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// pullImages makes the Kubernetes nodes of a roll's validators pull the new images of their templates,
// so that no validator misses blocks during a pull. It does so once, before the first batch with a ready
// pod, and refuses the roll if a pull fails. If it has waited, the batch must be chosen again.
func (r *roller) pullImages(ctx context.Context, batch map[int]*v1alpha1.Transition) (waited bool, err error) {
	u := r.gate.Last.Units
	if r.pulled || !slices.ContainsFunc(slices.Collect(maps.Keys(batch)), func(o int) bool { return workload.Ready(u.Each[o].Pod) }) {
		return false, nil
	}
	r.pulled = true
	failed, cause, waited, err := imagepull.Pull(ctx, r.s, u, r.Ordinals, r.gate.Patience.ReadyTimeout, func(unit workload.Unit) []string {
		if !unit.Old || !workload.Ready(unit.Pod) {
			return nil
		}
		return slices.Clone(unit.Images)
	})
	if err == nil && cause != "" {
		err = r.refusePull(ctx, u, failed, cause)
	}
	return waited, err
}

// refusePull records the template as failed, so that reconcile does not roll it out again.
func (r *roller) refusePull(ctx context.Context, u *workload.Units, ordinal int, cause string) error {
	unit := u.Each[ordinal]
	if err := r.gate.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.FailRollout(n, unit.Template) }); err != nil {
		return err
	}
	return fault.New(fault.Refused, "Kubernetes node %s cannot pull a new image of %s, so no ready validator was restarted", unit.Pod.Spec.NodeName, u.Order.Title(ordinal)).
		Because("%s", cause).Hint("%s in %s, then run: %s", remedy.FixTemplate.As("fix the image or its pull secret"), u.Order.Workload(ordinal), remedy.Roll())
}
