package gate

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file deletes the pods of chain nodes, or scales their workloads to zero, after the last safety checks. A
// transition is the record of an unfinished restart in the ValidatorNetwork's status. A node is identified by its
// ordinal, its number in the network.

// PodDeletion requests the deletion of one pod, and specifies the StatefulSet revision of the replacement pod.
type Order struct {
	Ordinal  int
	Pod      *corev1.Pod
	Revision string
}

// NeedsPodReplacement reports whether a transition still has to replace the node's pod. That is true while the old
// pod exists. In the recovery of a halted chain, it is also true for a pod that a Deployment has recreated in the
// meantime, because that pod still has the old image.
func Due(node workload.Unit, restart *v1alpha1.Transition) bool {
	lacksNewTemplate := workload.DeploymentOf(node.Pod) != "" && node.Next != node.Template
	return Untouched(node, restart) || lacksNewTemplate &&
		restart.Kind == v1alpha1.TransitionRecover && restart.ToRevision == node.Template
}

// deleter stops nodes after the caller has checked that the chain keeps its quorum without them.
type deletion struct {
	g       *Gate
	units   *workload.Units
	purpose admission.Purpose
	// deadline is when the checks that permit the deletion expire. The zero value means never.
	deadline time.Time
	recheck  func(context.Context) error // may be nil
}

// pendingDeletions returns the pod deletions that the nodes' transitions still require.
func (d deletion) dueOrders(nodes roster.Ordinals) (deletions []Order) {
	for _, ordinal := range nodes {
		restart, node := d.g.Pending(ordinal), d.units.Each[ordinal]
		if !Due(node, restart) {
			continue
		}
		revision := restart.ToRevision
		undoesUpgrade := d.units.Unpins(ordinal, revision) && rollout.PodPredates(d.g.s.Network, node) != nil
		if !transition.Of(restart).Trial && (!node.CanCreate(revision) || undoesUpgrade) {
			revision = node.Next // the recorded revision is unusable, so use the revision that Kubernetes would choose
		}
		deletions = append(deletions, Order{Ordinal: ordinal, Pod: node.Pod, Revision: revision})
	}
	return deletions
}

// replacement converts a deletion into a workload.Replacement. The node's transition determines the grace period, and
// whether the StatefulSet is pinned: set to OnDelete, so that a lost pod cannot return to the old revision. An
// upgrade ignores the transition, which stays pending.
func (d deletion) replacement(target Order) workload.Replacement {
	result := workload.Replacement{
		Pod: target.Pod, Revision: target.Revision,
		Deadline: d.deadline, Recheck: d.recheck, Surplus: d.purpose == admission.Surplus,
	}
	if restart := d.g.Pending(target.Ordinal); restart != nil &&
		restart.Pod == string(target.Pod.UID) && d.purpose != admission.Upgrade {
		result.Pin, result.GraceSeconds = network.Migrates(restart), d.g.graceSeconds(target.Pod, restart)
	}
	return result
}

// replacePods deletes the pods that pass the checks. If it is unknown whether the chain data of some nodes survives a
// restart, only one of those nodes is restarted first. The other nodes are checked again after that node has started.
func (d deletion) replace(ctx context.Context, deletions []Order, refused Refusals) error {
	for {
		ready, dataUnknown := d.admit(ctx, deletions, refused)
		var firstNode int
		if len(dataUnknown) > 0 {
			firstNode = d.g.Baselines.firstToRestart(d.units, dataUnknown)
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
		if err := d.g.s.Workload.Recreate(ctx, ready, d.g.s.Change()); err != nil || len(deletions) == 0 {
			return err
		}
		switch chainResumed, err := d.g.Baselines.awaitReturn(ctx, firstNode); {
		case err != nil:
			return err
		case d.deadline.IsZero(): // the checks never expire
		case chainResumed:
			return fault.New(fault.Transient, "the chain has continued since the restart of %s", d.units.Order.Name(firstNode)).
				Wrap(workload.ErrLate)
		default: // the checks stay valid while the chain is halted
			d.deadline = d.deadline.Add(time.Since(startedAt))
		}
	}
}

// checkDeletions runs the checks before a stop. It returns the pods that can be deleted now, and separately the pods
// whose data may not survive. It adds the nodes that fail a check to refused.
func (d deletion) admit(
	ctx context.Context, deletions []Order, refused Refusals,
) (ready []workload.Replacement, dataUnknown []Order) {
	for _, target := range deletions {
		ordinal := target.Ordinal
		subject := admission.Subject{Session: d.g.s, Ordinal: ordinal, Purpose: d.purpose,
			Action: admission.Replace, Units: d.units, Revision: target.Revision}
		if err := admission.Refuse(ctx, subject); err != nil {
			refused[ordinal] = err
			continue
		}
		podIsGone := d.units.Each[ordinal].Pod == nil || d.units.Each[ordinal].Pod.UID != target.Pod.UID
		dataResult, err := admission.CheckData(ctx, subject)
		survivalKnown := err == nil && dataResult.Verdict != restartcheck.Unknown
		if podIsGone || survivalKnown || control.Disabled("one-node-first") {
			ready = append(ready, d.replacement(target))
		} else {
			dataUnknown = append(dataUnknown, target)
		}
	}
	return ready, dataUnknown
}

// scaleToZero stops the workloads of the nodes that pass the checks.
func (d deletion) scaleToZero(ctx context.Context, nodes roster.Ordinals, refused Refusals) error {
	session := d.g.s
	for _, ordinal := range nodes {
		if !d.units.Each[ordinal].Asked {
			continue
		}
		// A scale-down gives a pod its whole grace period, during which the validator could be jailed. Such a pod is first
		// deleted with a shorter grace period.
		shortGrace := slices.DeleteFunc(d.dueOrders(roster.Ordinals{ordinal}), func(target Order) bool {
			return d.replacement(target).GraceSeconds == 0 || target.Revision != d.units.Each[ordinal].Next
		})
		if err := d.replace(ctx, shortGrace, refused); err != nil {
			return err
		}
		refused.Add(roster.Ordinals{ordinal}, admit(ctx, session, d.purpose, admission.Stop, ordinal))
		if refused[ordinal] != nil {
			continue
		}
		if !d.deadline.IsZero() && time.Now().After(d.deadline) {
			return workload.ErrLate
		}
		session.Log.Info("stopping " + Locate(session, ordinal))
		if err := session.Workload.SetRunning(ctx, ordinal, false, session.Change()); err != nil {
			return err
		}
	}
	return nil
}

// NameWithCluster names a node, with its cluster if the network has several.
func Locate(session *step.Session, ordinal int) string {
	if !session.Order.Spread() {
		return session.Order.Name(ordinal)
	}
	return session.Order.Name(ordinal) + " in cluster " + session.Order.Cluster(ordinal)
}
