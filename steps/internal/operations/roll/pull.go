package roll

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// pullImages makes the Kubernetes nodes pull the images of the whole rolling restart, so that no validator misses
// blocks during a download. It pulls once, before the first batch that stops a working chain node, and returns an error
// if a pull fails. If waited is true, the state may have changed during the pull, and the caller must choose the batch
// again.
func (r *roller) pullImages(ctx context.Context, batch map[int]*v1alpha1.Transition) (waited bool, _ error) {
	snapshot := r.gate.Last
	isWorking := func(ordinal int) bool { return gate.Works(snapshot, snapshot.Units, ordinal) }
	if r.pulled || !slices.ContainsFunc(slices.Collect(maps.Keys(batch)), isWorking) {
		return false, nil
	}
	r.pulled = true
	facts := rollout.Of(r.s.Network, snapshot.Units)
	var restarts []restartcheck.Restart
	for _, ordinal := range r.Left(snapshot) {
		target := facts.Target(ordinal, rollout.Request{Fresh: r.Fresh, NoRollback: r.NoRollback})
		t := &v1alpha1.Transition{
			Kind: v1alpha1.TransitionRestart, FromRevision: target.From, ToRevision: target.Run, NoRollback: target.NoRollback,
		}
		restarts = append(restarts, gate.RestartOf(ordinal, t))
	}
	result, err := r.gate.PullImages(ctx, snapshot.Units, restarts, imagepull.AllImages, r.gate.Patience.ReadyTimeout)
	failure := result.Failure
	if err != nil || failure == nil {
		return result.Waited, err
	}
	if failure.OfTemplate { // mark the template as failed, so that the periodic reconciliation does not roll it out again
		template := snapshot.Units.Each[failure.Ordinal].Template
		if err := r.gate.Record(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.FailRollout(vnet, template) }); err != nil {
			return false, err
		}
	}
	return false, failure.Refusal(snapshot.Units)
}
