// Package imagepull pulls the images of a chain node's next pod on its Kubernetes node, before the current pod
// stops. A validator then misses no blocks during a download, and does not stay down because of its registry. The
// pull is done by a short-lived helper pod.
package imagepull

import (
	"cmp"
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Scope selects which images of the next pod are pulled.
type Scope int

// The scopes.
const (
	// AlwaysPulled selects the images with the pull policy Always, which the kubelet pulls again at each start.
	AlwaysPulled Scope = iota
	// AllImages also selects the images that the Kubernetes node may not have cached. A dry run omits them, because a
	// cached tag would hide a later push.
	AllImages
)

// Result is what Pull has found.
type Result struct {
	// Waited is true if Pull waited for a helper pod, so that earlier checks of the chain may be outdated.
	Waited bool
	// Failure is nil unless there is evidence that an image cannot be pulled.
	Failure *Failure
	// Unchecked holds the warnings about pulls whose result is unknown. They are also logged.
	Unchecked []remedy.Advice
}

// Failure is a pull that has failed on the Kubernetes node of a chain node.
type Failure struct {
	Ordinal      int
	Image, Cause string
	// OfTemplate is true if the next revision has introduced the image, or its credentials.
	OfTemplate bool
	// OfFallback is true if only a rollback would need the pull.
	OfFallback bool
}

// Refusal returns the error that refuses the restart.
func (f *Failure) Refusal(u *workload.Units) error {
	node, title := u.Each[f.Ordinal].Pod.Spec.NodeName, u.Order.Title(f.Ordinal)
	if f.OfFallback {
		return fault.New(fault.Refused, "%s is not restarted, because Kubernetes node %s cannot pull image %s for a rollback", title, node, f.Image).
			Because("%s", f.Cause).
			Hint("%s, then %s; to deploy the pod template without a rollback, run: %s",
				remedy.FixNode.As("make sure that registry %s responds, has the image and accepts the previous pull secret", workload.Registry(f.Image)),
				remedy.CommandAgain, remedy.Roll().With(operation.ParamNoRollback, true))
	}
	return fault.New(fault.Refused, "%s is not restarted, because Kubernetes node %s cannot pull image %s", title, node, f.Image).
		Because("%s", f.Cause).Hint("%s; then %s", workload.PullRemedy(f.Image), remedy.CommandAgain)
}

// Pull pulls the images that the restarts need, and then those that their rollbacks need. It waits at most limit for
// each of the two. It creates no pod if there is nothing to pull, and does not need the network's lock.
func Pull(
	ctx context.Context, s *step.Session, u *workload.Units, restarts []restartcheck.Restart, scope Scope, limit time.Duration,
) (Result, error) {
	if s.Common.DryRun {
		scope = AlwaysPulled
	}
	p := &puller{s: s, units: u, limit: limit, seen: map[string]bool{}}
	if err := p.pull(ctx, restarts, scope); err != nil || p.Failure != nil {
		return p.Result, err
	}
	var rollbacks []restartcheck.Restart
	for _, r := range restarts {
		if r.Fallback != "" {
			rollbacks = append(rollbacks, restartcheck.Restart{Ordinal: r.Ordinal, Revision: r.Fallback})
		}
	}
	err := p.pull(ctx, rollbacks, AlwaysPulled)
	if p.Failure != nil {
		p.Failure.OfFallback = true
	}
	return p.Result, err
}

// BeforeHalt calls Pull for the pods of an upgrade or a recovery. The pods get image or, if that is empty, their
// current templates. It returns a fault.Config only on evidence that an image cannot be pulled.
func BeforeHalt(ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals, image string, limit time.Duration) error {
	facts := rollout.Of(s.Network, u)
	var restarts []restartcheck.Restart
	for _, o := range ordinals {
		restarts = append(restarts, restartcheck.Restart{Ordinal: o, Revision: cmp.Or(facts.Withheld(o, image), u.Each[o].Template), Image: image})
	}
	result, err := Pull(ctx, s, u, restarts, AllImages, limit)
	f := result.Failure
	if err != nil || f == nil {
		return err
	}
	return fault.New(fault.Config, "Kubernetes node %s cannot pull image %s for %s", u.Each[f.Ordinal].Pod.Spec.NodeName, f.Image, u.Order.Title(f.Ordinal)).
		Because("%s", f.Cause).Hint("%s; then %s", workload.PullRemedy(f.Image), remedy.CommandAgain)
}
