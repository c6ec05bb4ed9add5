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

// pullImages makes the Kubernetes nodes pull the images of the whole roll, so that no validator misses blocks during
// a download. It does so once, before the first batch that stops a working node, and refuses the roll if a pull
// fails. If waited is true, the caller must choose the batch again.
func (r *roller) pullImages(ctx context.Context, batch map[int]*v1alpha1.Transition) (waited bool, _ error) {
	c := r.gate.Last
	works := func(o int) bool { return gate.Works(c, c.Units, o) }
	if r.pulled || !slices.ContainsFunc(slices.Collect(maps.Keys(batch)), works) {
		return false, nil
	}
	r.pulled = true
	facts := rollout.Of(r.s.Network, c.Units)
	var restarts []restartcheck.Restart
	for _, o := range r.Left(c) {
		target := facts.Target(o, rollout.Request{Fresh: r.Fresh, NoRollback: r.NoRollback})
		t := &v1alpha1.Transition{
			Kind: v1alpha1.TransitionRestart, FromRevision: target.From, ToRevision: target.Run, NoRollback: target.NoRollback,
		}
		restarts = append(restarts, gate.RestartOf(o, t))
	}
	result, err := r.gate.PullImages(ctx, c.Units, restarts, imagepull.AllImages, r.gate.Patience.ReadyTimeout)
	failure := result.Failure
	if err != nil || failure == nil {
		return result.Waited, err
	}
	if failure.OfTemplate { // reconcile must not roll it out again
		template := c.Units.Each[failure.Ordinal].Template
		if err := r.gate.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.FailRollout(n, template) }); err != nil {
			return false, err
		}
	}
	return false, failure.Refusal(c.Units)
}
