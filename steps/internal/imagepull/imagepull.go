// Package imagepull pulls the images of a chain node's next pod on its Kubernetes node, before the current pod stops. A
// validator then misses no blocks during a download, and does not stay down if the image registry is unavailable. The
// pull is done by a short-lived helper pod.
package imagepull

import (
	"cmp"
	"context"
	"strings"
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
	// AllImages also selects the images that the Kubernetes node may not have cached. A dry run does not pull those
	// images. If it did, the Kubernetes node would cache the tag, and the real run would not notice a newer image that
	// was pushed to the same tag in between.
	AllImages
)

// Result is what Pull has found.
type Result struct {
	// Waited is true if Pull waited for a helper pod. The caller's earlier checks of the chain might then be outdated.
	Waited bool
	// Failure is nil unless there is evidence that an image cannot be pulled.
	Failure *Failure
	// Warnings describe the pulls whose result is unknown. They are also logged.
	Warnings []remedy.Advice
}

// Failure is a pull that has failed on the Kubernetes node of a chain node.
type Failure struct {
	Ordinal      int
	Image, Cause string
	// CausedByTemplate is true if the new pod template has introduced the image, or has changed the credentials for
	// pulling it.
	CausedByTemplate bool
	// OnlyForRollback is true if only a rollback would need the pull.
	OnlyForRollback bool
}

// RestartError returns the error that refuses the restart.
func (f *Failure) RestartError(nodeStates *workload.NodeStates) error {
	node, displayName := nodeStates.ByOrdinal[f.Ordinal].Pod.Spec.NodeName, nodeStates.Layout.DisplayName(f.Ordinal)
	if f.OnlyForRollback {
		return fault.New(fault.Refused, "%s is not restarted, because Kubernetes node %s cannot pull image %s for a rollback", displayName, node,
			f.Image).
			Because("%s", f.Cause).
			WithAdvice("%s, then %s; to deploy the pod template without a rollback, run: %s",
				remedy.FixNode.WithText("make sure that registry %s responds, has the image and accepts the previous pull secret",
					workload.Registry(f.Image)),
				remedy.RunCommandAgain, remedy.RollOutdated().WithParameter(operation.ParamNoRollback, true))
	}
	advice := workload.PullFailureAdvice(f.Image)
	if strings.Contains(f.Cause, "ErrImageNeverPull") {
		advice = remedy.New("%s, or %s", remedy.FixNode.WithText("load the image onto that Kubernetes node"),
			remedy.FixTemplate.WithText("change imagePullPolicy in the pod template"))
	}
	return fault.New(fault.Refused, "%s is not restarted, because Kubernetes node %s cannot pull image %s", displayName, node, f.Image).
		Because("%s", f.Cause).WithAdvice("%s; then %s", advice, remedy.RunCommandAgain)
}

// Pull pulls the images that the restarts need, and then the images that their rollbacks would need. Each of these two
// phases waits at most timeout. Pull creates no pod if there is nothing to pull, and does not need the network's lock.
func Pull(
	ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, restarts []restartcheck.Restart, scope Scope, timeout time.Duration,
) (Result, error) {
	if session.Common.DryRun {
		scope = AlwaysPulled
	}
	p := &puller{session: session, nodeStates: nodeStates, timeout: timeout, startedKeys: map[string]bool{}}
	if err := p.pullAndWait(ctx, restarts, scope); err != nil || p.Failure != nil {
		return p.Result, err
	}
	var rollbacks []restartcheck.Restart
	for _, restart := range restarts {
		if restart.RollbackRevision != "" {
			rollbacks = append(rollbacks, restartcheck.Restart{Ordinal: restart.Ordinal, Revision: restart.RollbackRevision})
		}
	}
	err := p.pullAndWait(ctx, rollbacks, AlwaysPulled)
	if p.Failure != nil {
		p.Failure.OnlyForRollback = true
	}
	return p.Result, err
}

// PullForHaltedRestart calls Pull for the pods that an upgrade or a recovery restarts on a halted chain. The new pods
// will run the given image. If image is empty, they will run the images of their current pod templates. It returns a
// fault.Config only on evidence that an image cannot be pulled.
func PullForHaltedRestart(
	ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, ordinals roster.Ordinals, image string, timeout time.Duration,
) error {
	planner := rollout.NewPlanner(session.Network, nodeStates)
	var restarts []restartcheck.Restart
	for _, o := range ordinals {
		restarts = append(restarts, restartcheck.Restart{Ordinal: o, Revision: cmp.Or(planner.BaseForImage(o, image), nodeStates.ByOrdinal[o].TemplateRevision),
			Image: image})
	}
	result, err := Pull(ctx, session, nodeStates, restarts, AllImages, timeout)
	failure := result.Failure
	if err != nil || failure == nil {
		return err
	}
	return fault.New(fault.Config, "Kubernetes node %s cannot pull image %s for %s", nodeStates.ByOrdinal[failure.Ordinal].Pod.Spec.NodeName,
		failure.Image, nodeStates.Layout.DisplayName(failure.Ordinal)).
		Because("%s", failure.Cause).WithAdvice("%s; then %s", workload.PullFailureAdvice(failure.Image), remedy.RunCommandAgain)
}
