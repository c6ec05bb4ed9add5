package gate

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file deletes the pods of chain nodes, or scales their workloads to zero, after the last safety checks.

// PodDeletion requests the deletion of one pod, and specifies the StatefulSet revision of the replacement pod.
type PodDeletion struct {
	Ordinal  int
	Pod      *corev1.Pod
	Revision string
}

// NeedsPodReplacement reports whether a transition still has to replace the node's pod. That is true while the old
// pod exists. In the recovery of a halted chain, it is also true for a pod that a Deployment has recreated in the
// meantime, because that pod still has the old image.
func NeedsPodReplacement(node workload.NodeState, restart *v1alpha1.Transition) bool {
	lacksNewTemplate := workload.DeploymentOf(node.Pod) != "" && node.NextPodRevision != node.TemplateRevision
	return OldPodStillExists(node, restart) || lacksNewTemplate &&
		restart.Kind == v1alpha1.TransitionRecover && restart.ToRevision == node.TemplateRevision
}

// deleter stops nodes after the caller has checked that the chain keeps its quorum without them.
type deleter struct {
	gate       *Gate
	nodeStates *workload.NodeStates
	purpose    precondition.Purpose
	// deadline is when the checks that permit the deletion expire. The zero value means never.
	deadline time.Time
	recheck  func(context.Context) error // repeats the caller's checks right before a deletion; may be nil
}

// pendingDeletions returns the pod deletions that the nodes' transitions still require.
func (d deleter) pendingDeletions(nodes roster.Ordinals) (deletions []PodDeletion) {
	for _, ordinal := range nodes {
		restart, node := d.gate.PendingTransition(ordinal), d.nodeStates.ByOrdinal[ordinal]
		if !NeedsPodReplacement(node, restart) {
			continue
		}
		revision := restart.ToRevision
		// Suppose that the transition was recorded before a chain upgrade, so that its revision has the old binary.
		// Since the upgrade, the StatefulSet has the update strategy OnDelete (it is "pinned"), and creates pods with
		// the new binary. To create this pod from the old revision, Rollcall would have to lift that strategy for a
		// moment. Any other pod that is evicted in that moment would get the old binary too.
		undoesUpgrade := d.nodeStates.WouldSuspendPin(ordinal, revision) && rollout.UpgradeThatOutdatesPod(d.gate.session.Network, node) != nil
		if !transition.TraitsOf(restart).IsRollingRestart && (!node.CanCreateRevision(revision) || undoesUpgrade) {
			revision = node.NextPodRevision // the recorded revision is unusable, so use the revision that Kubernetes would choose
		}
		deletions = append(deletions, PodDeletion{Ordinal: ordinal, Pod: node.Pod, Revision: revision})
	}
	return deletions
}

// replacement converts a deletion into a workload.Replacement. The node's transition determines the grace period. It
// also determines whether the StatefulSet keeps the update strategy OnDelete afterwards (KeepPinned), so that an
// evicted pod is not recreated with the old revision.
//
// A deletion for a chain upgrade ignores the node's transition, because such a transition describes an unrelated,
// unfinished restart.
func (d deleter) replacement(target PodDeletion) workload.Replacement {
	result := workload.Replacement{
		Pod: target.Pod, Revision: target.Revision,
		Deadline: d.deadline, Recheck: d.recheck, ScaleDownFollows: d.purpose == precondition.SurplusPodRemoval,
	}
	if restart := d.gate.PendingTransition(target.Ordinal); restart != nil &&
		restart.Pod == string(target.Pod.UID) && d.purpose != precondition.Upgrade {
		result.KeepPinned, result.GraceSeconds = network.MightMigrateData(restart), d.gate.graceSeconds(target.Pod, restart)
	}
	return result
}

// replacePods deletes the pods that pass the checks. If it is unknown whether the chain data of some nodes survives a
// restart, only one of those nodes is restarted first. The other nodes are checked again after that node has started.
func (d deleter) replacePods(ctx context.Context, deletions []PodDeletion, refused Refusals) error {
	for {
		ready, dataUnknown := d.checkDeletions(ctx, deletions, refused)
		var firstNode int
		if len(dataUnknown) > 0 {
			firstNode = d.gate.Baselines.firstToRestart(d.nodeStates, dataUnknown)
		}
		deletions = nil
		for _, target := range dataUnknown {
			if target.Ordinal == firstNode {
				ready = append(ready, d.replacement(target))
			} else {
				deletions = append(deletions, target)
			}
		}
		startedAt := time.Now()
		if err := d.gate.session.Workload.Recreate(ctx, ready, d.gate.session.WorkloadWriteAuth()); err != nil || len(deletions) == 0 {
			return err
		}
		switch chainResumed, err := d.gate.Baselines.awaitFirstNode(ctx, firstNode); {
		case err != nil:
			return err
		case d.deadline.IsZero(): // the checks never expire
		case chainResumed:
			return fault.New(fault.Transient, "%w since the restart of %s", errChainResuming, d.nodeStates.Layout.Name(firstNode)).
				Wrap(workload.ErrChecksExpired)
		default: // the checks stay valid while the chain is halted
			d.deadline = d.deadline.Add(time.Since(startedAt))
		}
	}
}

// checkDeletions runs the checks before a stop. It returns the pods that can be deleted now, and separately the pods
// whose data might not survive. It adds the nodes that fail a check to refused.
func (d deleter) checkDeletions(
	ctx context.Context, deletions []PodDeletion, refused Refusals,
) (ready []workload.Replacement, dataUnknown []PodDeletion) {
	for _, target := range deletions {
		ordinal := target.Ordinal
		subject := precondition.Subject{Session: d.gate.session, Ordinal: ordinal, Purpose: d.purpose,
			Action: precondition.Replace, NodeStates: d.nodeStates, Revision: target.Revision}
		if err := precondition.CheckAll(ctx, subject); err != nil {
			refused[ordinal] = err
			continue
		}
		podIsGone := d.nodeStates.ByOrdinal[ordinal].Pod == nil || d.nodeStates.ByOrdinal[ordinal].Pod.UID != target.Pod.UID
		dataResult, err := precondition.CheckDataSurvives(ctx, subject)
		survivalKnown := err == nil && dataResult.Severity != diag.Unknown
		// Tests can disable the safety check "one-node-first", to show that all nodes could then lose their data at once.
		if podIsGone || survivalKnown || guardswitch.DisabledByTest("one-node-first") {
			ready = append(ready, d.replacement(target))
		} else {
			dataUnknown = append(dataUnknown, target)
		}
	}
	return ready, dataUnknown
}

// scaleToZero stops the workloads of the nodes that pass the checks.
func (d deleter) scaleToZero(ctx context.Context, nodes roster.Ordinals, refused Refusals) error {
	session := d.gate.session
	for _, ordinal := range nodes {
		if !d.nodeStates.ByOrdinal[ordinal].ExpectsPod {
			continue
		}
		// Scaling to zero gives a pod its whole termination grace period, which can be long enough to get the validator
		// jailed. If the transition calls for a shorter grace period, the pod is therefore deleted directly first.
		shortGrace := slices.DeleteFunc(d.pendingDeletions(roster.Ordinals{ordinal}), func(target PodDeletion) bool {
			return d.replacement(target).GraceSeconds == 0 || target.Revision != d.nodeStates.ByOrdinal[ordinal].NextPodRevision
		})
		if err := d.replacePods(ctx, shortGrace, refused); err != nil {
			return err
		}
		refused.Add(roster.Ordinals{ordinal}, checkStops(ctx, session, d.nodeStates, d.purpose, roster.Ordinals{ordinal}))
		if refused[ordinal] != nil {
			continue
		}
		if !d.deadline.IsZero() && time.Now().After(d.deadline) {
			return workload.ErrChecksExpired
		}
		session.Log.Info("stopping " + NameWithCluster(session, ordinal))
		if err := session.Workload.SetRunning(ctx, ordinal, false, session.WorkloadWriteAuth()); err != nil {
			return err
		}
	}
	return nil
}

// NameWithCluster names a node, with its cluster if the network has several.
func NameWithCluster(session *step.Session, ordinal int) string {
	if !session.Layout.IsMultiCluster() {
		return session.Layout.Name(ordinal)
	}
	return session.Layout.Name(ordinal) + " in cluster " + session.Layout.Cluster(ordinal)
}
