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

// This file checks that a restarted node has the same data, block history and image as before its restart.

// Baselines records the state of each node before its restart (its baseline), and compares the new pod with it. The
// baseline is stored in the node's transition, which is the entry for an unfinished restart in the
// ValidatorNetwork's status.
type Baselines struct {
	g *Gate
	// anchor holds the height and hash of a block that the chain must still contain after this run's restarts.
	anchor v1alpha1.Baseline
	// keptData marks the new pods whose data check is complete, and sameHistory those whose history check is complete.
	keptData, sameHistory map[types.UID]bool
}

// ErrOtherHistory reports that a restarted node's chain has a different block at the recorded height.
var ErrOtherHistory = errors.New("is on another history of the chain")

// anchorDepth is how far the recorded block is below the head. A rollback of the last block, which
// is a remedy for a wrong app hash, does not change the history.
const anchorDepth = 3

// Anchor records the hash of a block shortly below head, unless this run has recorded a block already. Call it
// early: nodes that exit at a halt cannot be queried afterwards.
func (b *Baselines) Anchor(ctx context.Context, e chain.Endpoint, head int64) {
	historian, ok := b.g.s.Adapter.(chain.Historian)
	if !ok || b.anchor.BlockHash != "" || head <= anchorDepth+1 { // two histories share their first block
		return
	}
	if hash, _, err := historian.BlockHash(ctx, e, head-anchorDepth); err == nil { // otherwise the next node supplies it
		b.anchor = v1alpha1.Baseline{BlockHeight: head - anchorDepth, BlockHash: hash}
	}
}

// Take adds the baseline to a transition that has none. dataHeight is a height that the node is known to have
// reached, or 0 if that is unknown.
func (b *Baselines) Take(ordinal int, t *v1alpha1.Transition, pod *corev1.Pod, dataHeight int64) {
	if t.Before == nil && pod != nil {
		before := b.anchor
		before.DataHeight, before.PodCreated = dataHeight, new(pod.CreationTimestamp)
		before.Image, before.ImageID = workload.NodeContainer(pod).Image, workload.ImageID(pod)
		t.Before = &before
	}
	b.g.begun[ordinal] = t.DeepCopy()
}

// takeFromCensus calls Take with the data of the gate's latest census (its snapshot of the pods and the chain).
func (b *Baselines) takeFromCensus(ctx context.Context, ordinal int, t *v1alpha1.Transition) {
	c := b.g.Last
	otherData := !transition.Of(t).KeepsData() || t.ToCluster != ""
	if c == nil || t.Before != nil ||
		otherData || !Untouched(c.Units.Each[ordinal], t) {
		b.Take(ordinal, t, nil, 0)
		return
	}
	for _, source := range b.g.s.Sources(c) {
		b.Anchor(ctx, source.Endpoint, c.Height)
	}
	b.Take(ordinal, t, c.Units.Each[ordinal].Pod, b.g.NodesOf(ctx, c, roster.Ordinals{ordinal})[ordinal].Height)
}

// CompareChain returns an error unless the chain on which a restarted node signs has the block from
// before its restart. A pruned node may lack that block, so other nodes can supply it.
func (b *Baselines) CompareChain(ctx context.Context, c *census.Census, ordinal int) error {
	s, t, pod := b.g.s, b.g.Pending(ordinal), c.Units.Each[ordinal].Pod
	historian, ok := s.Adapter.(chain.Historian)
	if !ok || t == nil || t.Before == nil ||
		pod == nil || b.sameHistory[pod.UID] {
		return nil
	}
	unchecked := func(cause string) {
		b.sameHistory[pod.UID] = true
		s.Log.Warn("cannot check that " + c.Title(ordinal) + " continues the same history: " + cause)
	}
	if t.Before.BlockHash == "" {
		unchecked("no node reported a block before the restart")
		return nil
	}
	var endpoints []chain.Endpoint
	if v := c.Get(ordinal); v != nil && v.Node != nil {
		endpoints = append(endpoints, census.Endpoint(s.Network, ordinal))
	}
	for _, source := range s.Sources(c) {
		endpoints = append(endpoints, source.Endpoint)
	}
	var unknown error
	for _, e := range endpoints {
		switch hash, _, err := historian.BlockHash(ctx, e, t.Before.BlockHeight); {
		case errors.Is(err, chain.ErrPruned):
		case err != nil:
			unknown = fault.New(fault.Transient, "cannot compare block %d with the block from before the restart", t.Before.BlockHeight).Wrap(err)
		case hash != t.Before.BlockHash:
			return fault.New(fault.TimedOut, "%s %w: block %d had hash %.16s before the restart, and now has %.16s",
				c.Title(ordinal), ErrOtherHistory, t.Before.BlockHeight, t.Before.BlockHash, hash)
		default:
			b.sameHistory[pod.UID] = true
			return nil
		}
	}
	if unknown == nil {
		unchecked(fmt.Sprintf("no node still has block %d", t.Before.BlockHeight))
	}
	return unknown
}

// MovedTag describes a new pod whose image has the previous name and another digest; otherwise it is empty.
func MovedTag(t *v1alpha1.Transition, pod *corev1.Pod) string {
	if t.Before == nil || workload.NodeContainer(pod).Image != t.Before.Image ||
		!workload.OtherDigest(t.Before.ImageID, workload.ImageID(pod)) {
		return ""
	}
	return fmt.Sprintf("the tag of image %s has moved from %s to %s, unless the architecture or the runtime differs",

		t.Before.Image, workload.Digest(t.Before.ImageID), workload.Digest(workload.ImageID(pod)))
}

// OtherHistoryAdvice is the remedy for nodes that have started another history.
var OtherHistoryAdvice = remedy.New("stop the restarted nodes, because their keys sign a second history; restore their data and signing state from the volumes or a backup, and check their mounts: %s",
	remedy.Doctor())

// Remedy returns the hint for an error of a comparison with a baseline; empty for any other error.
func (b *Baselines) Remedy(err error) remedy.Advice {
	var data *dataError
	switch {
	case errors.Is(err, ErrOtherHistory):
		return OtherHistoryAdvice
	case errors.As(err, &data):
		return data.advice
	}
	return remedy.None
}

// Outcome converts the error of a baseline comparison into the result of a poll. A mismatch ends the wait.
func (b *Baselines) Outcome(err error) (step.Outcome, error) {
	if b.Remedy(err).Empty() {
		return step.Outcome{}, err
	}
	return step.Failed(err), nil
}
