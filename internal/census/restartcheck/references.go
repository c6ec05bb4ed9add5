package restartcheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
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
		advice := remedy.New("restore it, or deploy the pending pod template first: %s", remedy.RollOutdated())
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

// findMissingReference describes the first missing object or data key that a revision needs. It also lists the
// objects that it has no permission to read.
func (in *checkInput) findMissingReference(ctx context.Context, revision string) (missing string, unreadable []string, _ error) {
	needs, err := in.NeedsOf(ctx, in.Ordinal, revision)
	if err != nil {
		return "", nil, err
	}
	for _, ref := range needs.Objects {
		// A claim of the running pod exists, because Kubernetes keeps a claim while a pod uses it. See checkClaimDeletion.
		if ref.Optional || slices.ContainsFunc(runningClaims(in.nodeState), func(claim workload.Reference) bool { return claim.String() == ref.String() }) {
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
		case info.isTerminating:
			return ref.String() + " is being deleted", nil, nil
		case missingKeyIndex >= 0:
			return ref.String() + " has no key " + ref.Keys[missingKeyIndex], nil, nil
		}
	}
	slices.Sort(unreadable)
	return "", slices.Compact(unreadable), nil
}

// checkPeerServices checks that the new pod could dial a peer. A running node keeps its connections after their Services are gone.
func (in *checkInput) checkPeerServices(ctx context.Context) (diag.Finding, error) {
	needs, err := in.NeedsOf(ctx, in.Ordinal, in.Revision)
	if err != nil || needs.HasOtherPeers || len(needs.PeerServices) == 0 || len(in.NodeStates.Pods()) < 2 {
		return diag.Finding{}, err
	}
	var names []string
	for _, service := range needs.PeerServices {
		if info, err := in.referencedObject(ctx, in.Ordinal, service); err != nil || !info.missing {
			return diag.Finding{}, err
		}
		names = append(names, service.Name)
	}
	return diag.Finding{Severity: diag.Failed, Message: "a new pod could reach no peer, because Service " + fault.JoinNames(names) + " does not exist",
		Advice: remedy.New("restore it or %s, then %s", remedy.AddPeers.WithText("correct p2p.persistent_peers"), remedy.RunCommandAgain)}, nil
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
