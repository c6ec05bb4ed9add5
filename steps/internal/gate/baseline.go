package gate

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that a restarted chain node has the same data, block history and image as before its restart.

// Baselines records the state of each node before its restart (its baseline), and compares the new pod with it. The
// baseline is stored in the node's transition, which is the entry for an unfinished restart in the
// ValidatorNetwork's status.
type Baselines struct {
	gate *Gate
	// referenceBlock holds the height and hash of a block that the chain must still contain after this run's restarts.
	referenceBlock v1alpha1.Baseline
	// dataChecked marks the new pods whose data check is complete, and historyChecked those whose history check is complete.
	dataChecked, historyChecked map[types.UID]bool
}

// ErrOtherHistory reports that a restarted node's chain has a different block at the recorded height.
var ErrOtherHistory = errors.New("is on another history of the chain")

// referenceBlockDepth is how far the reference block is below the chain's head. The head itself would be a poor
// reference. A user might roll back the last block to fix a wrong app hash. That block can then get a different hash,
// although the chain continues the same history.
const referenceBlockDepth = 3

// RecordReferenceBlock records the hash of a block shortly below headHeight, unless a block is already recorded. Call
// it while the chain is still running, because some nodes exit when the chain halts, and cannot be queried afterwards.
func (b *Baselines) RecordReferenceBlock(ctx context.Context, endpoint chain.Endpoint, headHeight int64) {
	hashReporter, ok := b.gate.session.Adapter.(chain.BlockHashReporter)
	// Block 1 is useless as a reference, because all histories with the same genesis share it.
	if !ok || b.referenceBlock.BlockHash != "" || headHeight <= referenceBlockDepth+1 {
		return
	}
	// An error is ignored, because the caller tries the next node.
	if hash, _, err := hashReporter.BlockHash(ctx, endpoint, headHeight-referenceBlockDepth); err == nil {
		b.referenceBlock = v1alpha1.Baseline{BlockHeight: headHeight - referenceBlockDepth, BlockHash: hash}
	}
}

// RecordBaseline stores the baseline in restart.Before, unless that is already set or pod is nil.
// dataHeight is a height that the node is known to have reached, or 0 if that is unknown.
func (b *Baselines) RecordBaseline(restart *v1alpha1.Transition, pod *corev1.Pod, dataHeight int64) {
	if restart.Before == nil && pod != nil {
		before := b.referenceBlock
		before.DataHeight, before.PodCreated = dataHeight, new(pod.CreationTimestamp)
		before.Image, before.ImageID = workload.NodeContainer(pod).Image, workload.ImageID(pod)
		restart.Before = &before
	}
}

// recordBaselineFromCensus calls RecordBaseline with the data of the gate's latest census. It records no baseline if
// the node is meant to get different data, or if the old pod is already gone.
func (b *Baselines) recordBaselineFromCensus(ctx context.Context, ordinal int, restart *v1alpha1.Transition) {
	observed := b.gate.LastCensus
	getsOtherData := !transition.TraitsOf(restart).KeepsData() || restart.ToCluster != ""
	if observed == nil || restart.Before != nil ||
		getsOtherData || !OldPodStillExists(observed.NodeStates.ByOrdinal[ordinal], restart) {
		return
	}
	for _, source := range b.gate.session.DataSources(observed) {
		b.RecordReferenceBlock(ctx, source.Endpoint, observed.Height)
	}
	b.RecordBaseline(restart, observed.NodeStates.ByOrdinal[ordinal].Pod,
		b.gate.NodeStatuses(ctx, observed, roster.Ordinals{ordinal})[ordinal].Height)
}

// CheckSameHistory returns an error unless the chain on which a restarted node signs still has the reference block
// from before the restart. A pruned node may lack that block, so other nodes are queried too.
func (b *Baselines) CheckSameHistory(ctx context.Context, observed *census.Census, ordinal int) error {
	session, restart, pod := b.gate.session, b.gate.PendingTransition(ordinal), observed.NodeStates.ByOrdinal[ordinal].Pod
	hashReporter, ok := session.Adapter.(chain.BlockHashReporter)
	if !ok || restart == nil || restart.Before == nil ||
		pod == nil || b.historyChecked[pod.UID] {
		return nil
	}
	skipCheck := func(cause string) {
		b.historyChecked[pod.UID] = true
		session.Log.Warn("cannot check that " + observed.DisplayName(ordinal) + " continues the same history: " + cause)
	}
	if restart.Before.BlockHash == "" {
		skipCheck("no node reported a block before the restart")
		return nil
	}
	var endpoints []chain.Endpoint
	if validator := observed.Get(ordinal); validator != nil && validator.Node != nil {
		endpoints = append(endpoints, census.Endpoint(session.Network, ordinal))
	}
	for _, source := range session.DataSources(observed) {
		endpoints = append(endpoints, source.Endpoint)
	}
	var queryErr error
	for _, endpoint := range endpoints {
		switch hash, _, err := hashReporter.BlockHash(ctx, endpoint, restart.Before.BlockHeight); {
		case errors.Is(err, chain.ErrPruned):
		case err != nil:
			queryErr = fault.New(fault.Transient, "cannot compare block %d with the block from before the restart", restart.Before.BlockHeight).Wrap(err)
		case hash != restart.Before.BlockHash:
			return fault.New(fault.TimedOut, "%s %w: block %d had hash %.16s before the restart, and now has %.16s",
				observed.DisplayName(ordinal), ErrOtherHistory, restart.Before.BlockHeight, restart.Before.BlockHash, hash)
		default:
			b.historyChecked[pod.UID] = true
			return nil
		}
	}
	if queryErr == nil {
		skipCheck(fmt.Sprintf("no node still has block %d", restart.Before.BlockHeight))
	}
	return queryErr
}

// DescribeMovedTag detects an image tag that was pushed again. It returns a message if a new pod has the same image
// name as the old pod, but a different digest. Otherwise it returns "".
func DescribeMovedTag(restart *v1alpha1.Transition, pod *corev1.Pod) string {
	if restart.Before == nil || workload.NodeContainer(pod).Image != restart.Before.Image ||
		!workload.DigestsDiffer(restart.Before.ImageID, workload.ImageID(pod)) {
		return ""
	}
	return fmt.Sprintf("the tag of image %s has moved from %s to %s, unless the architecture or the runtime differs",
		restart.Before.Image, workload.Digest(restart.Before.ImageID), workload.Digest(workload.ImageID(pod)))
}

// OtherHistoryAdvice is the advice for restarted nodes that have started a different history of the chain.
var OtherHistoryAdvice = remedy.New(
	"stop the restarted nodes, because their keys sign a second history; restore their data and signing state from the volumes or a backup, and check their mounts: %s",
	remedy.Doctor())

// AdviceFor returns the advice for an error from the comparison with a baseline; empty for any other error.
func (b *Baselines) AdviceFor(err error) remedy.Advice {
	var dataErr *dataError
	switch {
	case errors.Is(err, ErrOtherHistory):
		return OtherHistoryAdvice
	case errors.As(err, &dataErr):
		return dataErr.advice
	}
	return remedy.None
}

// PollOutcome converts the error of a baseline comparison into the result of a poll. A mismatch with the baseline
// ends the wait as a failure. Any other error is returned unchanged.
func (b *Baselines) PollOutcome(err error) (step.PollResult, error) {
	if b.AdviceFor(err).IsEmpty() {
		return step.PollResult{}, err
	}
	return step.Failed(err), nil
}
