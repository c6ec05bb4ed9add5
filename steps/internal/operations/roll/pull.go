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

// pullImages pulls the images of the whole rolling restart onto the Kubernetes nodes, so that no validator misses
// blocks during a download. It pulls once, before the first batch that stops a working chain node, and returns an error
// if a pull fails. If waited is true, the state may have changed during the pull, and the caller must choose the batch
// again.
func (r *roller) pullImages(ctx context.Context, batch map[int]*v1alpha1.Transition) (waited bool, _ error) {
	snapshot := r.runner.LastCensus
	isWorking := func(ordinal int) bool { return gate.IsWorking(snapshot, snapshot.NodeStates, ordinal) }
	if r.imagesPulled || !slices.ContainsFunc(slices.Collect(maps.Keys(batch)), isWorking) {
		return false, nil
	}
	r.imagesPulled = true
	planner := rollout.NewPlanner(r.session.Network, snapshot.NodeStates)
	var restarts []restartcheck.Restart
	for _, ordinal := range r.RemainingNodes(snapshot) {
		target := planner.RestartTarget(ordinal, rollout.RestartRequest{DeploysTemplate: r.DeploysTemplate, NoRollback: r.NoRollback})
		t := &v1alpha1.Transition{
			Kind: v1alpha1.TransitionRestart, FromRevision: target.FromRevision, ToRevision: target.ToRevision, NoRollback: target.NoRollback,
		}
		restarts = append(restarts, gate.RestartCheckInput(ordinal, t))
	}
	result, err := r.runner.PullImages(ctx, snapshot.NodeStates, restarts, imagepull.AllImages, r.runner.Timeouts.ReadyTimeout)
	failure := result.Failure
	if err != nil || failure == nil {
		return result.Waited, err
	}
	if failure.CausedByTemplate { // mark the template as failed, so that the periodic reconciliation does not roll it out again
		template := snapshot.NodeStates.ByOrdinal[failure.Ordinal].TemplateRevision
		if err := r.runner.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.FailRollout(vnet, template) }); err != nil {
			return false, err
		}
	}
	return false, failure.RestartError(snapshot.NodeStates)
}
