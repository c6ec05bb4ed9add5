package restartcheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks, before a chain node's pod is deleted, that the replacement pod references no missing ConfigMap,
// Secret or other object. It checks the same for the revision that a rollback would restore.

// checkReferences checks that no object is missing that the new pod needs in order to start.
func (in *checkInput) checkReferences(ctx context.Context) (diag.Finding, error) {
	missing, unreadable, err := in.findMissingReference(ctx, in.Revision)
	switch {
	case err != nil:
		return diag.Finding{}, err
	case missing != "" && in.Revision != "" && in.Revision != in.nodeState.TemplateRevision:
		advice := remedy.New("restore it, or deploy the pending pod template first: %s", remedy.Roll())
		// An operation that edits the workload may be an upgrade. The advice above is a rolling restart, but Rollcall
		// refuses rolling restarts when the chain is close to the upgrade height. So offer an alternative.
		if in.EditsWorkload {
			advice = remedy.New("%s; if the height is too near for that, put the new image into the pod template, and %s",
				advice, remedy.RunCommandAgain)
		}
		return diag.Finding{Severity: diag.Failed, Message: fmt.Sprintf("a new pod of revision %s cannot start, because %s", in.Revision, missing),
			Advice: advice}, nil
	case missing != "":
		return diag.Finding{Severity: diag.Failed, Message: "a new pod with the current template cannot start, because " + missing,
			Advice: remedy.New("restore it or %s, then %s", remedy.FixTemplate.WithText("correct the pod template"), remedy.RunCommandAgain)}, nil
	case len(unreadable) > 0:
		return diag.Finding{Severity: diag.Unknown, Message: "no permission to check that these objects exist: " + strings.Join(unreadable, ", "),
			Advice: remedy.New("an administrator of the namespace can check them with: %s", remedy.Doctor())}, nil
	}
	return diag.Finding{}, nil
}

// findMissingReference describes the first missing object or data key that a revision requires. It also lists the
// objects that it has no permission to read.
func (in *checkInput) findMissingReference(ctx context.Context, revision string) (missing string, unreadable []string, _ error) {
	pod, err := in.PodFromRevision(ctx, in.Ordinal, revision)
	if err != nil {
		return "", nil, err
	}
	for _, ref := range workload.References(in.withMountedVolumesOnly(pod.Spec)) {
		// A PersistentVolumeClaim of the running revision must exist, because Kubernetes keeps a claim while a pod
		// uses it.
		if ref.Optional || ref.Kind == workload.KindClaim && revision == in.nodeState.PodRevision {
			continue
		}
		info, err := in.referencedObject(ctx, in.Ordinal, ref)
		missingKeyIndex := slices.IndexFunc(ref.Keys, func(key string) bool { return !slices.Contains(info.keys, key) })
		switch {
		case err != nil:
			return "", nil, err
		case info.forbidden:
			unreadable = append(unreadable, ref.String())
		case info.missing:
			return ref.String() + " does not exist", nil, nil
		case missingKeyIndex >= 0:
			return ref.String() + " has no key " + ref.Keys[missingKeyIndex], nil, nil
		}
	}
	slices.Sort(unreadable)
	return "", slices.Compact(unreadable), nil
}

// withMountedVolumesOnly returns the pod spec without the volumes that the kubelet does not set up: volumes that no
// container mounts, and volumes that a StatefulSet's claim template replaces.
func (in *checkInput) withMountedVolumesOnly(pod corev1.PodSpec) *corev1.PodSpec {
	used := map[string]bool{}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, m := range c.VolumeMounts {
			used[m.Name] = !slices.Contains(in.nodeState.VolumeClaimNames, m.Name)
		}
	}
	pod.Volumes = slices.DeleteFunc(slices.Clone(pod.Volumes), func(v corev1.Volume) bool { return !used[v.Name] })
	return &pod
}

// checkRollback checks that the node could return to its previous revision if the new revision fails.
//
// Suppose that the previous revision needs a ConfigMap that was deleted. A rollback is then impossible, but the check
// only warns. A refusal would keep the node on a revision that cannot start again, and deploying the new revision
// repairs that.
func (in *checkInput) checkRollback(ctx context.Context) (diag.Finding, error) {
	mayNeedRollback := in.RollbackRevision != "" && in.RollbackRevision != in.Revision
	if in.nodeState.PrunesRevisions {
		result := diag.Finding{Severity: diag.Warning, Message: "with revisionHistoryLimit: 0, Kubernetes deletes the revision that a rollback needs",
			Advice: remedy.New("remove revisionHistoryLimit from the %s's manifest, or roll with --no-rollback",
				in.NodeStates.Layout.Workload(in.Ordinal).Kind)}
		if mayNeedRollback {
			result.Severity = diag.Failed
		}
		return result, nil
	}
	if !mayNeedRollback {
		return diag.Finding{}, nil
	}
	missing, _, err := in.findMissingReference(ctx, in.RollbackRevision)
	if missing == "" {
		return diag.Finding{}, err
	}
	return diag.Finding{Severity: diag.Warning, Message: "the running revision cannot be restored, because " + missing,
		Advice: remedy.Text("if the first node fails, revert the change with your deployment tool, and roll that node again")}, nil
}
