package upgrade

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
	phaseBeforeHalt Phase = iota // the chain has not halted yet
	PhaseAtHalt                  // the chain has halted, and no pod was replaced yet
	phaseAfterStart              // the upgrade is recorded in status.upgrades
)

// BaseRevisions finds the pending pod templates that an upgrade or a recovery must not deploy. It maps the StatefulSet
// revision of each template to its base: the last revision that worked. The new image is applied to the base instead.
//
// If the error is a fault.Config, the map is still valid, but lacks the templates that could not be read.
func BaseRevisions(
	ctx context.Context, session *step.Session, units *workload.NodeStates, ordinals roster.Ordinals, image string, phase Phase,
) (_ map[string]string, unreadableErr error) {
	facts, bases, seen := rollout.NewPlanner(session.Network, units), map[string]string{}, map[string]bool{}
	haltTime := sync.OnceValue(func() time.Time { return estimateHaltTime(ctx, session, units).Truncate(time.Second) })
	for _, ordinal := range ordinals {
		template, base := units.ByOrdinal[ordinal].TemplateRevision, facts.BaseForImage(ordinal, image)
		if base == "" || seen[template] {
			continue
		}
		if phase == phaseAfterStart && !facts.IsTemplateUnusable(ordinal) { // an edit after the upgrade has started is the user's fix, and is deployed
			continue
		}
		seen[template] = true
		if phase == PhaseAtHalt && bothRevisionsPanic(ctx, session, units, template, base) {
			continue
		}
		templateCreated, templateErr := workload.RevisionCreated(ctx, session.ClientsOf(ordinal), template)
		baseCreated, baseErr := workload.RevisionCreated(ctx, session.ClientsOf(ordinal), base)
		baseUnusable, err := false, cmp.Or(templateErr, baseErr)
		if apierrors.IsNotFound(baseErr) && phase != phaseBeforeHalt { // Kubernetes has pruned the revision
			baseUnusable, err = true, templateErr
		} else if err == nil && phase != phaseBeforeHalt {
			baseUnusable, err = refersToMissingObject(ctx, session, units, ordinal, base)
		}
		switch {
		case fault.HasCode(err, fault.Config):
			unreadableErr = err
		case err != nil:
			return nil, err
		case baseUnusable:
			session.Warn(remedy.New("the pending pod template of %s is deployed, because the proven revision, or an object that it needs, is gone",
				units.Layout.Workload(ordinal)))
		// A template that has already failed is always reverted. Any other template is reverted with two exceptions: a
		// fix that was written during the halt, and a return to an earlier revision, such as the removal of a halt
		// height.
		case facts.IsTemplateUnusable(ordinal), !templateCreated.Before(baseCreated) && (phase == phaseBeforeHalt || templateCreated.Before(haltTime())):
			bases[template] = base
		}
	}
	return bases, unreadableErr
}

// bothRevisionsPanic reports whether a node with a revision that cannot be rolled back has exited with a panic, and a
// node with the previous revision has logged the same panic. The newer revision is then not the cause. The second
// node's log is read because its pod stays ready until it restarts.
func bothRevisionsPanic(ctx context.Context, session *step.Session, units *workload.NodeStates, revision, previous string) bool {
	var panicValue string
	for _, ordinal := range units.ExpectedNodes() {
		if exit := workload.LastExit(units.ByOrdinal[ordinal].Pod); exit != nil && units.ByOrdinal[ordinal].PodRevision == revision {
			panicValue = cmp.Or(panicValue, nodelog.PanicValue(exit.Message))
		}
	}
	return panicValue != "" && network.IsRevisionIrreversible(session.Network, revision) && slices.ContainsFunc(units.ExpectedNodes(), func(ordinal int) bool {
		if units.ByOrdinal[ordinal].PodRevision != previous {
			return false
		}
		log, err := workload.LogTail(ctx, session.Clients, units.ByOrdinal[ordinal].Pod)
		return err == nil && nodelog.ConsensusFailed(log) && strings.Contains(log, panicValue)
	})
}

// RevertedTemplateWarnings returns a warning for each pending template in bases, which is the result of BaseRevisions.
func RevertedTemplateWarnings(units *workload.NodeStates, bases map[string]string, image string) (warnings []remedy.Advice) {
	unreported := maps.Clone(bases)
	for _, o := range units.ExpectedNodes() {
		if template := units.ByOrdinal[o].TemplateRevision; unreported[template] != "" {
			delete(unreported, template)
			warnings = append(warnings, remedy.Text(rollout.RevertedChangeMessage(units, o, image)))
		}
	}
	return warnings
}

// estimateHaltTime returns the later of two times: that of the last block that a node reports, and that at which a
// third of the voting power had failed. The second time matters if the nodes that still respond are lagging.
func estimateHaltTime(ctx context.Context, session *step.Session, units *workload.NodeStates) (haltTime time.Time) {
	pods, now := units.Pods(), session.Now()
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
		// Use the pods' readiness only if the failed nodes explain the halt. It is less reliable, because a pod that
		// was replaced during the halt no longer shows when its node failed.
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
// validator set from the node with the ordinal source.
func lacksQuorumWithout(ctx context.Context, session *step.Session, nodes map[int]chain.Node, source int) bool {
	set, err := session.Adapter.Set(ctx, census.Endpoint(session.Network, source), nodes[source].Height)
	otherPower := quorum.Power{Total: set.TotalPower(), Live: set.TotalPower()}
	for _, member := range session.Network.Status.Roster {
		if node, responds := nodes[int(member.Ordinal)]; responds && !node.CatchingUp && plan.WasInConsensusSet(member) {
			validator, _ := set.Find(member.Address)
			otherPower.Live -= validator.Power
		}
	}
	return err == nil && !otherPower.HasQuorum()
}

// unreadySince returns when a pod became unready; now for a pod that still counts as ready.
func unreadySince(pod *corev1.Pod, now time.Time) time.Time {
	if condition := workload.ReadyCondition(pod); condition.Status == corev1.ConditionFalse || condition.Status == corev1.ConditionUnknown {
		return condition.LastTransitionTime.Time
	}
	return now
}
