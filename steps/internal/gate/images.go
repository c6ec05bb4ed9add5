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
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// This file prevents the stop of a working chain node if its replacement pod could not pull its images.

// pullTimeout bounds the pull of an image with the policy Always, which is usually cached.
const pullTimeout = 2 * time.Minute

// replacementKey identifies a pod and the revision of the pod that replaces it.
type replacementKey struct {
	pod      types.UID
	revision string
}

// IsWorking reports whether a node's pod is ready, and the node signs blocks or, if it is not a validator, is synced.
// If the census is nil or lacks the node, only the pod's readiness counts.
func IsWorking(observed *census.Census, nodeStates *workload.NodeStates, ordinal int) bool {
	if !workload.IsReady(nodeStates.ByOrdinal[ordinal].Pod) {
		return false
	}
	if observed == nil || observed.Get(ordinal) == nil {
		return true
	}
	validator := *observed.Get(ordinal)
	return observed.IsSigning(validator) || validator.IsFollower() && observed.IsReadyAndSynced(validator)
}

// CheckImagePulls returns an error if the planned restart of a working node could not pull an image with the pull
// policy Always. If the result of a pull is unknown, it logs a warning and also returns that warning.
func CheckImagePulls(
	ctx context.Context, session *step.Session, observed *census.Census, restarts ...restartcheck.Restart,
) ([]remedy.Advice, error) {
	working := slices.DeleteFunc(slices.Clone(restarts), func(r restartcheck.Restart) bool {
		return !IsWorking(observed, observed.NodeStates, r.Ordinal)
	})
	result, err := imagepull.Pull(ctx, session, observed.NodeStates, working, imagepull.AlwaysPulled, pullTimeout)
	if err == nil && result.Failure != nil {
		err = result.Failure.RestartError(observed.NodeStates)
	}
	return result.Warnings, err
}

// PullImages tests the image pulls for the restarts of working nodes. After a success, Gate.Stop skips its own test of
// the same pulls until MaxCheckAge has passed.
func (g *Gate) PullImages(
	ctx context.Context, nodeStates *workload.NodeStates, restarts []restartcheck.Restart, scope imagepull.Scope, limit time.Duration,
) (imagepull.Result, error) {
	working := slices.DeleteFunc(slices.Clone(restarts), func(r restartcheck.Restart) bool { return !IsWorking(g.LastCensus, nodeStates, r.Ordinal) })
	result, err := imagepull.Pull(ctx, g.session, nodeStates, working, scope, limit)
	if err == nil && result.Failure == nil {
		for _, r := range working {
			g.imagesCheckedAt[replacementKey{nodeStates.ByOrdinal[r.Ordinal].Pod.UID, r.Revision}] = time.Now()
		}
	}
	return result, err
}

// filterByImages returns the nodes that pass the image check, and adds the others to refused. A registry can fail in
// the middle of a run, so this check precedes each stop.
func (g *Gate) filterByImages(
	ctx context.Context, request StopRequest, nodeStates *workload.NodeStates, nodes roster.Ordinals, refused Refusals,
) (roster.Ordinals, error) {
	if !precondition.ImagePullWaivers.IsRequiredFor(request.Purpose) {
		return nodes, nil
	}
	result, err := g.PullImages(ctx, nodeStates, g.restartsNeedingImageCheck(request, nodeStates, nodes), imagepull.AlwaysPulled, pullTimeout)
	if err != nil || result.Failure == nil {
		return nodes, err
	}
	// The first failure has canceled the other pulls, so no image is known to be pullable. Only the nodes that are
	// already down pass, because stopping them loses nothing.
	down := slices.DeleteFunc(slices.Clone(nodes), func(ordinal int) bool { return IsWorking(g.LastCensus, nodeStates, ordinal) })
	refused.Add(nodes.Without(down), result.Failure.RestartError(nodeStates))
	return down, nil
}

// restartsNeedingImageCheck returns the restarts of a request whose images were not checked recently.
func (g *Gate) restartsNeedingImageCheck(request StopRequest, nodeStates *workload.NodeStates, nodes roster.Ordinals) (restarts []restartcheck.Restart) {
	deletions := request.Deletions
	if deletions == nil {
		deletions = deleter{gate: g, nodeStates: nodeStates}.pendingDeletions(nodes)
	}
	for _, target := range deletions {
		ordinal := target.Ordinal
		checkedRecently := time.Since(g.imagesCheckedAt[replacementKey{target.Pod.UID, target.Revision}]) < MaxCheckAge
		// A pod that has never signed is rolled back without this check, because keeping it has no benefit.
		rollsBackBrokenPod := request.Purpose == precondition.Rollback && HasNotSignedSinceStart(g.LastCensus, ordinal)
		if !nodes.Has(ordinal) || checkedRecently || rollsBackBrokenPod {
			continue
		}
		restart := restartcheck.Restart{Ordinal: ordinal, Revision: target.Revision}
		if pending := g.PendingTransition(ordinal); pending != nil && request.Purpose == precondition.Restart {
			restart.RollbackRevision = RestartCheckInput(ordinal, pending).RollbackRevision
		}
		restarts = append(restarts, restart)
	}
	return restarts
}
