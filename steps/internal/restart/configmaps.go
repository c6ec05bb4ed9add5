package restart

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file restores the edited ConfigMaps with which a node has failed, and reports that.

// addConfigMapEvidence finds the edits that a failed pod has loaded. It returns why some of them cannot be undone.
func (r *Runner) addConfigMapEvidence(
	ctx context.Context, keeper *configmaps.Keeper, node workload.NodeState, record *v1alpha1.Transition, evidence *transition.Evidence,
) (obstacles []string, _ error) {
	for _, name := range configmaps.CopiedNames(node.Pod) {
		// The pod of a rollback may be the first that starts with an edit, if the new revision could not start at all. A key change
		// cannot wait for the trial of an edit once the key is released or registered.
		isTried, kind := slices.Contains(record.ConfigMaps, name), transition.TraitsOf(record)
		mayBeAtFault := isTried || kind.IsRollback || kind.ChangesKey && hasExitedByItself(node.Pod)
		if evidence.Result != transition.Failed || record.NoRollback || !mayBeAtFault {
			continue
		}
		switch edit, err := keeper.ReadEdit(ctx, node.Cluster, name); {
		case err != nil:
			return nil, err
		case r.keepsUndoneEdit(node, name, edit) && !kind.IsRollback,
			edit.CanRestore() && r.loadedDigest(node, name) == edit.Digest:
			evidence.RestorableConfigMaps = append(evidence.RestorableConfigMaps, name)
		case isTried && !edit.IsUndone:
			obstacles = append(obstacles, notRestored(name, edit))
		}
	}
	return obstacles, nil
}

// hasExitedByItself reports whether a node has exited for another reason than the lack of its remote signer.
func hasExitedByItself(pod *corev1.Pod) bool {
	exit := workload.LastExit(pod)
	return exit != nil && nodelog.LastMessage(exit.Message, nodelog.SignerMissing).Kind == nodelog.Unrecognized
}

// hasRestorableEdit reports whether a failed pod has loaded an edit that can be undone. An edit that cannot be read counts as none.
func (r *Runner) hasRestorableEdit(ctx context.Context, nodeStates *workload.NodeStates, ordinal int) bool {
	evidence := transition.Evidence{Result: transition.Failed}
	keeper := configmaps.NewKeeper(r.session.Clients, r.session.Network, nodeStates)
	_, err := r.addConfigMapEvidence(ctx, keeper, nodeStates.ByOrdinal[ordinal], r.PendingTransition(ordinal), &evidence)
	return err == nil && len(evidence.RestorableConfigMaps) > 0
}

// endTrialOfEdits records that the edits of stalled restarts have had their trial, unless the pod has yet to start; see
// plan.CanResumeTransition. nodeStates is nil if no pod has failed.
func (r *Runner) endTrialOfEdits(ctx context.Context, nodeStates *workload.NodeStates, stalled roster.Ordinals) error {
	tried := slices.DeleteFunc(slices.Clone(stalled), func(ordinal int) bool {
		record := r.PendingTransition(ordinal)
		return !transition.TriesEdits(record) || nodeStates != nil && !hasStartedSince(nodeStates.ByOrdinal[ordinal], record)
	})
	if len(tried) == 0 {
		return nil
	}
	return r.EditTransitions(ctx, tried, func(record *v1alpha1.Transition) { record.ConfigMaps = nil })
}

func (r *Runner) loadedDigest(node workload.NodeState, name string) string {
	return configmaps.RecordedContents(r.session.Network, node.Cluster, name).LoadedBy(node.Pod)
}

// keepsUndoneEdit reports whether a pod has loaded an edit that was undone since, as by the rollback of another node.
func (r *Runner) keepsUndoneEdit(node workload.NodeState, name string, edit configmaps.Edit) bool {
	loaded := r.loadedDigest(node, name)
	return edit.IsUndone && loaded != "" && loaded != edit.Digest
}

func notRestored(name string, edit configmaps.Edit) string {
	if edit.Obstacle == "" {
		edit.Obstacle = "it was edited again"
	}
	return "ConfigMap " + name + " is not restored, because " + edit.Obstacle
}

// restoreConfigMaps undoes the edits that the nodes' rollbacks name, and records the content that their next pods load.
func (r *Runner) restoreConfigMaps(ctx context.Context, ordinals roster.Ordinals) error {
	ordinals = slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { return len(r.PendingTransition(ordinal).ConfigMaps) == 0 })
	if len(ordinals) == 0 {
		return nil
	}
	nodeStates, err := r.ListNodeStates(ctx)
	if err != nil {
		return err
	}
	keeper, restoredOf := configmaps.NewKeeper(r.session.Clients, r.session.Network, nodeStates), map[int][]string{}
	for _, ordinal := range ordinals {
		for _, name := range r.PendingTransition(ordinal).ConfigMaps {
			if isRestored, err := r.restoreConfigMap(ctx, keeper, r.session.Layout.Cluster(ordinal), name); err != nil {
				return err
			} else if isRestored {
				restoredOf[ordinal] = append(restoredOf[ordinal], name)
			}
		}
	}
	records, err := configmaps.Observe(ctx, r.session.Clients, r.session.Network, nodeStates, nodeStates.ExpectedNodes())
	if err != nil {
		return err
	}
	// One write does both. If the rollback still named a ConfigMap that was edited again, the new record would make that edit count as tried.
	return r.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		vnet.Status.ConfigMaps = records
		for _, ordinal := range ordinals {
			record := network.TransitionOf(vnet, ordinal)
			record.ConfigMaps = restoredOf[ordinal]
			network.SetTransition(vnet, ordinal, record)
		}
	})
}

// restoreConfigMap reports whether this rollback has restored a ConfigMap, now or in an earlier attempt.
func (r *Runner) restoreConfigMap(ctx context.Context, keeper *configmaps.Keeper, cluster, name string) (bool, error) {
	edit, err := keeper.ReadEdit(ctx, cluster, name)
	if err != nil {
		return false, err
	}
	// The status is silent about a rollback that release c3cdd378 has begun.
	contents := configmaps.RecordedContents(r.session.Network, cluster, name)
	switch {
	case edit.IsUndone && !edit.WasRestored(ctx): // a user was faster
		return false, nil
	case edit.IsUndone:
	case edit.Obstacle != "" || len(contents) > 0 && contents[0].Digest != edit.Digest:
		r.session.Warn(remedy.Text(notRestored(name, edit)))
		return false, nil
	default:
		if err := r.session.LockHold.Check(ctx); err != nil {
			return false, err
		}
		if err := edit.Restore(ctx); apierrors.IsForbidden(err) { // the previous pod template may be enough
			r.session.Warn(remedy.New("ConfigMap %s is not restored, because the network's Role does not name it: %s", name, remedy.ApplyRBAC()))
			return false, nil
		} else if err != nil {
			return false, err
		}
	}
	if notice := remedy.New("the rollback has restored ConfigMap %s, and saved the rejected content in ConfigMap %s; to apply that again: %s",
		name, configmaps.RejectedName(name), configmaps.ReapplyCommand(r.session.Clients.Namespace, cluster, name)); r.restored[cluster+"/"+name] != notice {
		r.restored[cluster+"/"+name] = notice
		r.session.Warn(notice)
	}
	return true, nil
}

// withRestoredConfigMaps adds to an error which ConfigMaps the run has restored, and how to apply their edits again.
func (r *Runner) withRestoredConfigMaps(err error) error {
	if err == nil { // the run's warnings have that
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(r.restored)) {
		err = fault.New(fault.CodeOf(err), "%w", err).WithAdvice("%s", r.restored[key])
	}
	return err
}
