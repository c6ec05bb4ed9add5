package haltrestart

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file decides what happens to a pod template that was edited, but not deployed, before the chain halted. An
// upgrade or a recovery restarts all nodes at once and cannot roll back, so it normally reverts such an untested
// ("pending") edit.

// Phase is the stage that an upgrade or a recovery has reached.
type Phase int

// The phases.
const (
	BeforeHalt Phase = iota // the chain has not halted yet
	AtHalt                  // the chain has halted, and no pod was replaced yet
	AfterStart              // the upgrade is recorded in status.upgrades, and pods may have been replaced
)

// BaseRevisions finds the pending pod templates that an upgrade or a recovery must not deploy. It maps the StatefulSet
// revision of each template to its base: the last revision that worked. The new image is applied to the base instead.
//
// If the error is a fault.Config, the map is still valid, but lacks the templates that could not be read.
func BaseRevisions(
	ctx context.Context, session *step.Session, states *workload.NodeStates, ordinals roster.Ordinals, image string, phase Phase,
) (_ map[string]string, unreadableErr error) {
	planner, bases, seen := rollout.NewPlanner(session.Network, states), map[string]string{}, map[string]bool{}
	haltTime := sync.OnceValue(func() time.Time { return estimateHaltTime(ctx, session, states).Truncate(time.Second) })
	for _, ordinal := range ordinals {
		template, base := states.ByOrdinal[ordinal].TemplateRevision, planner.BaseForImage(ordinal, image)
		if base == "" || seen[template] {
			continue
		}
		if phase == AfterStart && !planner.IsTemplateUnusable(ordinal) { // an edit after the upgrade has started is the user's fix, and is deployed
			continue
		}
		seen[template] = true
		if phase == AtHalt && bothRevisionsPanic(ctx, session, states, template, base) {
			continue
		}
		templateCreated, templateErr := workload.RevisionCreated(ctx, session.ClientsOf(ordinal), template)
		baseCreated, baseErr := workload.RevisionCreated(ctx, session.ClientsOf(ordinal), base)
		baseUnusable, err := false, cmp.Or(templateErr, baseErr)
		if apierrors.IsNotFound(baseErr) && phase != BeforeHalt { // Kubernetes has pruned the revision
			baseUnusable, err = true, templateErr
		} else if err == nil && phase != BeforeHalt {
			baseUnusable, err = refersToMissingObject(ctx, session, states, ordinal, base)
		}
		switch {
		case fault.HasCode(err, fault.Config):
			unreadableErr = err
		case err != nil:
			return nil, err
		case baseUnusable:
			session.Warn(remedy.New("the pending pod template of %s is deployed, because the proven revision, or an object that it needs, is gone",
				states.Layout.Workload(ordinal)))
		// A template that has already failed is always reverted. Any other template is reverted, with two exceptions: a
		// fix that was written during the halt, and a return to an earlier revision, such as the removal of a halt
		// height.
		case planner.IsTemplateUnusable(ordinal), !templateCreated.Before(baseCreated) && (phase == BeforeHalt || templateCreated.Before(haltTime())):
			bases[template] = base
		}
	}
	return bases, unreadableErr
}

// BaseRevisionsForUpgrade is BaseRevisions with one exception: a pod template is not reverted if an unfinished rolling
// restart has already given it to a working node, and a validator has signed with it. Such a template has been tested,
// and the previous revision may be unable to open that node's data. A recovery makes no such exception, because the
// template may have caused the halt that it repairs.
func BaseRevisionsForUpgrade(
	ctx context.Context, session *step.Session, states *workload.NodeStates, ordinals roster.Ordinals, image string, phase Phase,
) (map[string]string, error) {
	bases, err := BaseRevisions(ctx, session, states, ordinals, image, phase)
	planner := rollout.NewPlanner(session.Network, states)
	for _, ordinal := range ordinals {
		if planner.RunsProvenTemplate(ordinal) {
			delete(bases, states.ByOrdinal[ordinal].TemplateRevision)
		}
	}
	return bases, err
}

// bothRevisionsPanic reports whether a new revision is evidently not the cause of the halt, and must be kept. It
// requires all of the following:
//   - The new revision cannot be rolled back.
//   - A node with the new revision has exited with a panic.
//   - A node with the previous revision has logged the same panic. Its log is searched instead of its exit message,
//     because a node whose consensus has failed keeps running.
func bothRevisionsPanic(ctx context.Context, session *step.Session, states *workload.NodeStates, revision, previous string) bool {
	var panicValue string
	for _, ordinal := range states.ExpectedNodes() {
		if exit := workload.LastExit(states.ByOrdinal[ordinal].Pod); exit != nil && states.ByOrdinal[ordinal].PodRevision == revision {
			panicValue = cmp.Or(panicValue, nodelog.PanicValue(exit.Message))
		}
	}
	return panicValue != "" && network.IsRevisionIrreversible(session.Network, revision) && slices.ContainsFunc(states.ExpectedNodes(), func(ordinal int) bool {
		if states.ByOrdinal[ordinal].PodRevision != previous {
			return false
		}
		log, err := workload.LogTail(ctx, session.Clients, states.ByOrdinal[ordinal].Pod)
		return err == nil && nodelog.ConsensusFailed(log) && strings.Contains(log, panicValue)
	})
}

// RevertedTemplateWarnings returns a warning for each pending template in bases, which is the result of BaseRevisions.
func RevertedTemplateWarnings(states *workload.NodeStates, bases map[string]string, image string) (warnings []remedy.Advice) {
	unreported := maps.Clone(bases)
	for _, o := range states.ExpectedNodes() {
		if template := states.ByOrdinal[o].TemplateRevision; unreported[template] != "" {
			delete(unreported, template)
			warnings = append(warnings, remedy.Text(rollout.RevertedChangeMessage(states, o, image)))
		}
	}
	return warnings
}

// estimateHaltTime estimates when the chain halted. It returns the later of two times: when the newest block that a
// node reports was made, and when a third of the voting power had failed. The second time matters if the nodes that
// still respond are lagging.
func estimateHaltTime(ctx context.Context, session *step.Session, states *workload.NodeStates) (haltTime time.Time) {
	pods, now := states.Pods(), session.Now()
	if len(pods) == 0 {
		return now
	}
	nodesWithPod := roster.Ordinals(slices.Sorted(maps.Keys(pods)))
	nodes, _ := session.QueryNodeStatus(ctx, nodesWithPod)
	unresponsive := nodesWithPod.Without(slices.Sorted(maps.Keys(nodes)))
	if len(nodes) > 0 {
		// A block's timestamp comes from the votes for the previous block, so one block interval is added.
		ordinal := slices.MaxFunc(slices.Sorted(maps.Keys(nodes)), func(a, b int) int { return nodes[a].BlockTime.Compare(nodes[b].BlockTime) })
		haltTime = nodes[ordinal].BlockTime.Add(chain.QueryBlockInterval(ctx, session.Adapter, census.Endpoint(session.Network, ordinal),
			nodes[ordinal].Height))
		// The time at which a third of the power had failed comes from the pods' Ready conditions. It is less reliable
		// than the block time, because a pod that was replaced during the halt no longer shows when its chain node
		// failed. So use it only if the unresponsive nodes have a third of the power, and the chain would have a quorum
		// without the responding nodes.
		if !plan.HaveThirdOfPower(session.Network, unresponsive, nodesWithPod) || lacksQuorumWithout(ctx, session, nodes, ordinal) {
			return haltTime
		}
	}
	slices.SortFunc(unresponsive, func(a, b int) int { return unreadySince(pods[a], now).Compare(unreadySince(pods[b], now)) })
	var failed roster.Ordinals
	for _, ordinal := range unresponsive {
		failed = failed.Union(roster.Ordinals{ordinal})
		if plan.HaveThirdOfPower(session.Network, failed, nodesWithPod) {
			return slices.MaxFunc([]time.Time{haltTime, unreadySince(pods[ordinal], now)}, time.Time.Compare)
		}
	}
	return haltTime
}

// lacksQuorumWithout reports whether the chain has no quorum without the validators of the given nodes. It reads the
// validator set from the node whose ordinal is queriedNode.
func lacksQuorumWithout(ctx context.Context, session *step.Session, nodes map[int]chain.Node, queriedNode int) bool {
	set, err := session.Adapter.Set(ctx, census.Endpoint(session.Network, queriedNode), nodes[queriedNode].Height)
	otherPower := quorum.Power{Total: set.TotalPower(), Live: set.TotalPower()}
	for _, member := range session.Network.Status.Roster {
		if node, responds := nodes[int(member.Ordinal)]; responds && !node.CatchingUp && plan.WasInConsensusSet(member) {
			validator, _ := set.Find(member.Address)
			otherPower.Live -= validator.Power
		}
	}
	return err == nil && !otherPower.HasQuorum()
}

// unreadySince returns when a pod became unready. For a pod that still counts as ready, it returns now.
func unreadySince(pod *corev1.Pod, now time.Time) time.Time {
	if condition := workload.ReadyCondition(pod); condition.Status == corev1.ConditionFalse || condition.Status == corev1.ConditionUnknown {
		return condition.LastTransitionTime.Time
	}
	return now
}
